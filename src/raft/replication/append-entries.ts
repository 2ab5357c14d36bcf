/**
 * @module
 * How a follower takes a leader's entries (§5.3; Figure 2, AppendEntries RPC, receiver).
 */

import { assert, itemAt } from "../assert.ts";
import { shortenBootScan } from "../log/boot-scan.ts";
import { appendToLog, isFarewell, truncateLog } from "../log/log.ts";
import { followsDeclined, takenOf } from "../log/no-room.ts";
import { lastEntryAtOrBelowTerm, termAt } from "../log/term-runs.ts";
import { uncoverPendingWrites } from "../log/writes.ts";
import type { AppendEntriesRequest, HeartbeatRequest } from "../message.ts";
import { note, send, sendAfterWrite } from "../outbox.ts";
import { bindVote } from "../reads/lease.ts";
import { becomeFollower, followLeader } from "../role.ts";
import { noticeLoss } from "../rollback/inquiry.ts";
import type { RaftState } from "../state.ts";
import type { Entry, NodeId } from "../types.ts";
import { acknowledge, noteLeaderCommit } from "./acknowledge.ts";
import { followCommit } from "./commit.ts";

export function onAppendEntriesRequest(state: RaftState, request: AppendEntriesRequest): void {
  hearLeader(state, request.from);
  // The log is being replaced by a snapshot, and nothing may touch it before it is.
  if (state.installing !== null) return;
  const { log } = state;
  assertContiguous(request);
  noteLeaderCommit(state, request.leaderCommit);
  const open = beyondCommitted(state, request);
  const { from, prevLogIndex, prevLogTerm, entries } = open;
  if (prevLogIndex < log.commitIndex) return acknowledge(state, from, log.commitIndex);
  if (followsDeclined(state, open)) return;
  if (termAt(log, prevLogIndex) !== prevLogTerm) return reject(state, open);

  const taken = takenOf(state, entries);
  takeEntries(state, taken);
  const matchIndex = prevLogIndex + taken.length;
  followCommit(state, Math.min(request.leaderCommit, matchIndex));
  acknowledge(state, from, matchIndex);
}

/**
 * The request without the entries that are known to be committed here, if others follow. A leader begins with those as long as
 * it was told of less (`acknowledge.ts`): it would never get further if the others were not taken.
 */
function beyondCommitted({ log }: RaftState, request: AppendEntriesRequest): AppendEntriesRequest {
  const { prevLogIndex, entries } = request;
  const known = log.commitIndex - prevLogIndex;
  if (known <= 0 || entries.length <= known) return request;
  const { index, term } = itemAt(entries, known - 1);
  return { ...request, prevLogIndex: index, prevLogTerm: term, entries: entries.slice(known) };
}

/** Heartbeats prove nothing about the log, so that their commit index is one the leader knows to be there. */
export function onHeartbeatRequest(state: RaftState, request: HeartbeatRequest): void {
  const { from, term, leaderCommit, readRound } = request;
  // It is never told of more than it has acknowledged.
  if (state.installing === null && leaderCommit > state.log.lastIndex) {
    return noticeLoss(state, from, { term, index: leaderCommit });
  }
  hearLeader(state, from);
  if (state.installing === null) followCommit(state, leaderCommit);
  send(state, { kind: "heartbeatResponse", from: state.id, to: from, term: state.currentTerm, readRound });
}

/** A message that only the leader of this term sends has come (§5.2: candidates give way to it). */
export function hearLeader(state: RaftState, leaderId: NodeId): void {
  assert(state.role !== "leader", "at most one leader is elected in a term (§5.2)");
  assert(state.leaderId === null || state.leaderId === leaderId, "at most one leader is elected in a term (§5.2)");
  if (state.role !== "follower") {
    note(state, `campaigns no more: ${leaderId} leads term ${state.currentTerm}`);
    becomeFollower(state, state.currentTerm, leaderId);
  } else if (state.leaderId === null) {
    followLeader(state, leaderId);
  }
  state.electionElapsedTicks = 0;
  bindVote(state);
  state.removalNoticeIndex = 0;
}

/**
 * Says where the logs may still meet: the last entry at or below the leader's previous one whose term is not
 * above that one's (§5.3, the optimisation at its end).
 */
function reject(state: RaftState, { from, prevLogIndex, prevLogTerm }: AppendEntriesRequest): void {
  const { log } = state;
  const hint = lastEntryAtOrBelowTerm(log, Math.min(prevLogIndex, log.lastIndex), prevLogTerm);
  const { id, currentTerm: term } = state;
  sendAfterWrite(state, { kind: "appendEntriesRejected", from: id, to: from, term, prevLogIndex, hint });
}

/** Overwrites from the first entry that conflicts, and never what matches: the request may be an old one. */
function takeEntries(state: RaftState, entries: readonly Entry[]): void {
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
    if (index <= state.farewellIndex) state.farewellIndex = 0;
  }
  for (; position < entries.length; position += 1) {
    const entry = itemAt(entries, position);
    if (isFarewell(log, entry)) state.farewellIndex = entry.index;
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
