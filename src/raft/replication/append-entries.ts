/**
 * @module
 * How a follower accepts a leader's entries (§5.3; Figure 2, AppendEntries RPC, receiver).
 */

import { assert, itemAt } from "../assert.ts";
import { shortenBootScan } from "../log/boot-scan.ts";
import { acceptableEntries, followsDeclined } from "../log/disk-full.ts";
import { appendToLog, isLeaveNoop, truncateLog } from "../log/log.ts";
import { lastEntryAtOrBelowTerm, termAt } from "../log/term-runs.ts";
import { uncoverPendingWrites } from "../log/writes.ts";
import type { AppendEntriesRequest, HeartbeatRequest } from "../message.ts";
import { note, send, sendAfterWrite } from "../outbox.ts";
import { holdVote } from "../reads/lease.ts";
import { becomeFollower, followLeader } from "../role.ts";
import { onRollbackDetected } from "../rollback/rollback-check.ts";
import type { RaftState } from "../state.ts";
import type { Entry, NodeId } from "../types.ts";
import { acknowledge, recordLeaderCommit } from "./acknowledge.ts";
import { followCommit } from "./commit.ts";

export function onAppendEntriesRequest(state: RaftState, request: AppendEntriesRequest): void {
  onLeaderContact(state, request.from);
  // The log must not change while a snapshot replaces it.
  if (state.installing !== null) return;
  const { log } = state;
  assertContiguous(request);
  recordLeaderCommit(state, request.leaderCommit);
  const trimmed = withoutCommitted(state, request);
  const { from, prevLogIndex, prevLogTerm, entries } = trimmed;
  if (prevLogIndex < log.commitIndex) return acknowledge(state, from, log.commitIndex);
  if (followsDeclined(state, trimmed)) return;
  if (termAt(log, prevLogIndex) !== prevLogTerm) return reject(state, trimmed);

  const accepted = acceptableEntries(state, entries);
  mergeEntries(state, accepted);
  const matchIndex = prevLogIndex + accepted.length;
  const isNotice = isCommitNotice(state, trimmed);
  followCommit(state, Math.min(request.leaderCommit, matchIndex));
  if (!isNotice) acknowledge(state, from, matchIndex);
}

/**
 * Whether the request only commits entries that this node has acknowledged. A response would repeat that, so none is
 * sent. If the acknowledgement was lost, the leader retries, and a request that commits nothing new gets a response.
 */
function isCommitNotice({ options, log, acknowledged }: RaftState, request: AppendEntriesRequest): boolean {
  const { entries, prevLogIndex, leaderCommit } = request;
  if (options.commitNotice === "eager" || entries.length > 0) return false;
  return prevLogIndex <= acknowledged.reportedIndex && Math.min(leaderCommit, prevLogIndex) > log.commitIndex;
}

/**
 * Removes the entries known to be committed here from the request, if others follow. A leader starts with such entries
 * while acknowledgements are withheld (`acknowledge.ts`), and would never advance if the rest were dropped.
 */
function withoutCommitted({ log }: RaftState, request: AppendEntriesRequest): AppendEntriesRequest {
  const { prevLogIndex, entries } = request;
  const known = log.commitIndex - prevLogIndex;
  if (known <= 0 || entries.length <= known) return request;
  const { index, term } = itemAt(entries, known - 1);
  return { ...request, prevLogIndex: index, prevLogTerm: term, entries: entries.slice(known) };
}

/** A heartbeat proves nothing about the log, so its commit index is one that the leader knows this follower to have. */
export function onHeartbeatRequest(state: RaftState, request: HeartbeatRequest): void {
  const { from, term, leaderCommit, readRound } = request;
  // `leaderCommit` never exceeds what this node has acknowledged, so the log must have lost entries.
  if (state.installing === null && leaderCommit > state.log.lastIndex) {
    return onRollbackDetected(state, from, { term, index: leaderCommit });
  }
  onLeaderContact(state, from);
  if (state.installing === null) followCommit(state, leaderCommit);
  send(state, { kind: "heartbeatResponse", from: state.id, to: from, term: state.currentTerm, readRound });
}

/** Handles any message that only the current term's leader sends. A candidate becomes its follower (§5.2). */
export function onLeaderContact(state: RaftState, leaderId: NodeId): void {
  assert(state.role !== "leader", "at most one leader is elected in a term (§5.2)");
  assert(state.leaderId === null || state.leaderId === leaderId, "at most one leader is elected in a term (§5.2)");
  if (state.role !== "follower") {
    note(state, `stops campaigning: ${leaderId} leads term ${state.currentTerm}`);
    becomeFollower(state, state.currentTerm, leaderId);
  } else if (state.leaderId === null) {
    followLeader(state, leaderId);
  }
  state.electionElapsedTicks = 0;
  holdVote(state);
  state.removalNoticeIndex = 0;
}

/**
 * Rejects with a hint of where the logs may match: the last entry at or below `prevLogIndex` whose term is not above
 * `prevLogTerm` (§5.3, the optimisation at its end).
 */
function reject(state: RaftState, { from, prevLogIndex, prevLogTerm }: AppendEntriesRequest): void {
  const { log } = state;
  const hint = lastEntryAtOrBelowTerm(log, Math.min(prevLogIndex, log.lastIndex), prevLogTerm);
  const { id, currentTerm: term } = state;
  sendAfterWrite(state, { kind: "appendEntriesRejected", from: id, to: from, term, prevLogIndex, hint });
}

/** Overwrites from the first conflicting entry on. Matching entries stay, because the request may be an old one. */
function mergeEntries(state: RaftState, entries: readonly Entry[]): void {
  const { log } = state;
  let position = 0;
  while (position < entries.length) {
    const { index, term } = itemAt(entries, position);
    if (index > log.lastIndex || termAt(log, index) !== term) break;
    position += 1;
  }
  if (position === entries.length) return;
  const { index } = itemAt(entries, position);
  if (index <= log.lastIndex) {
    uncoverPendingWrites(state, index);
    shortenBootScan(state, index);
    truncateLog(log, index);
    if (index <= state.leaveNoopIndex) state.leaveNoopIndex = 0;
  }
  for (; position < entries.length; position += 1) {
    const entry = itemAt(entries, position);
    if (isLeaveNoop(log, entry)) state.leaveNoopIndex = entry.index;
    appendToLog(log, entry);
  }
}

function assertContiguous({ prevLogIndex, entries }: AppendEntriesRequest): void {
  if (entries.length === 0) return;
  const isContiguous =
    itemAt(entries, 0).index === prevLogIndex + 1 &&
    itemAt(entries, entries.length - 1).index === prevLogIndex + entries.length;
  assert(isContiguous, "entries of a request follow its previous one without a gap");
}
