/**
 * @module
 * Detects that this node has committed entries that its cluster does not have.
 *
 * Raft rules that out (§5.4, Leader Completeness). It happens after an undetected rollback: either the old copy was the
 * only voter and continued alone, or it formed a quorum with nodes that had missed the same entries. Such a log can
 * never follow the cluster's again, and it may be the last copy of acknowledged writes. So its node stops, with the two
 * exceptions that `compareHistory` and `isOutvoted` explain.
 */

import { committedEntryId, type RaftLog } from "../log/log.ts";
import { termAt } from "../log/term-runs.ts";
import type { Message, PeerRecordsNotice } from "../message.ts";
import { isFromLeader } from "../message-traits.ts";
import type { RaftState } from "../state.ts";
import type { EntryId, NodeId } from "../types.ts";
import {
  addTerms,
  areExclusive,
  conflictsWith,
  hasHistory,
  historyField,
  leadsAsOnlyVoter,
  recordOwnTerm,
} from "./history.ts";
import { votersOf } from "./known-voters.ts";
import { savePeerRecords } from "./peer-records.ts";

/**
 * Sends a leader's history ahead of the other queued messages: to all members when its term first commits, and to each
 * member that has not acknowledged anything yet. So a follower compares histories before it accepts entries, a snapshot
 * or a read index.
 */
export function announceHistory(state: RaftState): void {
  if (!hasHistory(state)) return;
  const isNew = recordOwnTerm(state);
  if (isNew) savePeerRecords(state);
  const { id, currentTerm: term } = state;
  const { messages } = state.outbox;
  for (const { id: to, matchIndex } of state.progress) {
    if (to === id) continue;
    if (isNew || (matchIndex === 0 && messages.some((message) => message.to === to && isFromLeader(message))))
      messages.unshift({ kind: "peerRecordsNotice", from: id, to, term, durablePositions: [], ...historyField(state) });
  }
}

/**
 * Compares a leader's history with this log, and records it if they agree.
 *
 * A node that has another leader only ignores the sender. One of the two leaders has no quorum and will step down, so the
 * side that stops is the one without a quorum.
 */
export function compareHistory(state: RaftState, notice: PeerRecordsNotice): "agrees" | "ignored" | "contradicted" {
  const { from, term, history } = notice;
  if (history === undefined) return "agrees";
  if (history.isAlone) state.rollback.onlyVoterLeaderId = from;
  else if (state.rollback.onlyVoterLeaderId === from) state.rollback.onlyVoterLeaderId = null;
  if (!conflictsWith(state, history, term)) {
    if (addTerms(state, history.terms)) savePeerRecords(state);
    return "agrees";
  }
  const hasOtherLeader = state.leaderId !== null && state.leaderId !== from && !leadsAsOnlyVoter(state);
  if (!hasOtherLeader && !isOutvoted(state, from)) return "contradicted";
  state.rollback.ignoredLeader = { nodeId: from, term };
  return "ignored";
}

/** Whether the message comes from a leader that `compareHistory` ignores. */
export function isFromIgnoredLeader({ rollback: { ignoredLeader } }: RaftState, message: Message): boolean {
  return (
    ignoredLeader !== null &&
    ignoredLeader.nodeId === message.from &&
    ignoredLeader.term === message.term &&
    isFromLeader(message)
  );
}

/** Whether a leader's message contradicts the entries committed on this node. */
export function isContradicted(state: RaftState, message: Message): boolean {
  if (message.term < state.currentTerm || !isFromLeader(message)) return false;
  switch (message.kind) {
    case "heartbeatRequest":
      return leadsAsOnlyVoter(state);
    case "installSnapshotRequest": {
      const { lastIncludedIndex: index, lastIncludedTerm: term } = message.snapshot;
      const last = { term, index };
      return (
        leadsAsOnlyVoter(state) ||
        conflictsWithCommitted(state.log, last) ||
        areExclusive(committedEntryId(state.log), last)
      );
    }
    case "appendEntriesRequest": {
      const { prevLogIndex: index, prevLogTerm: term, entries } = message;
      const { commitIndex } = state.log;
      if (leadsAsOnlyVoter(state) || conflictsWithCommitted(state.log, { term, index })) return true;
      return index < commitIndex && entries.some((entry) => conflictsWithCommitted(state.log, entry));
    }
  }
}

/**
 * Whether a contradiction by this leader is ignored, because it leads as the only voter and the voters known here have
 * a quorum without it. Such a leader is an old copy from when this node was its learner. It stops when the real leader
 * reaches it.
 */
export function isOutvoted(state: RaftState, leaderId: NodeId): boolean {
  if (state.rollback.onlyVoterLeaderId !== leaderId || leadsAsOnlyVoter(state)) return false;
  const voters = votersOf(state);
  return voters.filter(({ nodeId }) => nodeId !== leaderId).length * 2 > voters.length;
}

function conflictsWithCommitted(log: RaftLog, { term, index }: EntryId): boolean {
  return index <= log.commitIndex && index >= log.startIndex && termAt(log, index) !== term;
}
