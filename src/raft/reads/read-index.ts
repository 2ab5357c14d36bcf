/**
 * @module
 * Linearizable reads without a log entry (dissertation §6.4), from any node.
 *
 * A leader binds a read to its commit index on arrival, and grants it when a quorum has responded to a heartbeat round
 * that started afterwards. All reads that are waiting when a round starts share it. Lease reads are granted at once
 * while the lease holds.
 *
 * A request can replace a heartbeat response. A voter that sends one in the leader's term has not voted in a later term
 * by then, which is after the read started. If it and the leader form a quorum, no other leader had been elected. So
 * the read only has to see what is committed when the request arrives.
 *
 * A read that stays unconfirmed returns to ingress after two election timeouts. Otherwise requests that are lost in one
 * direction would accumulate.
 */

import { assert } from "../assert.ts";
import type { ReadGrant } from "../effect.ts";
import { quorumReached, quorumVote } from "../members/quorum.ts";
import type { LeaseReadRequest, ReadIndexRequest, ReadIndexResponse } from "../message.ts";
import { send } from "../outbox.ts";
import { hasCommittedInTerm, progressOfMember } from "../replication/commit.ts";
import { expectCommit } from "../replication/commit-notice.ts";
import type { LeaderRead, LocalRead, RaftState } from "../state.ts";
import type { LogIndex, NodeId } from "../types.ts";
import { holdsLease } from "./lease.ts";

/** The number of election timeouts that a local read waits for a response. */
const giveUpTimeouts = 2;

/** Handles a local read. */
export function onReadIndex(state: RaftState, readId: number): void {
  startRead(state, readId, { byLease: false });
}

/** Handles a local lease read. Without a lease, it is confirmed like any other read. */
export function onLeaseRead(state: RaftState, readId: number): void {
  if (state.role !== "leader" || !holdsLease(state)) return startRead(state, readId, { byLease: true });
  emitGrant(state, { readId, readIndex: state.log.commitIndex });
}

function startRead(state: RaftState, readId: number, { byLease }: { readonly byLease: boolean }): void {
  const { reads } = state;
  if (isAtCapacity(state)) {
    state.outbox.readsRejected.push(readId);
    return;
  }
  const wireId = reads.nextWireId;
  reads.nextWireId += 1;
  const read = { readId, wireId, byLease, waitedTicks: 0 };
  reads.local.push(read);
  if (state.role === "leader") confirm(state, state.id, wireId);
  else sendReadRequest(state, read);
}

/** Handles another node's read. If this node cannot accept it, the sender retries. */
export function onReadIndexRequest(state: RaftState, request: ReadIndexRequest | LeaseReadRequest): void {
  if (state.role !== "leader") return;
  const { from, readId } = request;
  if (isConfirmedByRequest(state, from)) {
    return grant(state, { from, wireId: readId, readIndex: state.log.commitIndex, round: 0 });
  }
  if (isAtCapacity(state)) return;
  const known = state.reads.confirming.some((read) => read.from === from && read.wireId === readId);
  if (!known) confirm(state, from, readId);
}

/** Like `onReadIndexRequest`, but responds at once under a lease. */
export function onLeaseReadRequest(state: RaftState, request: LeaseReadRequest): void {
  if (state.role !== "leader" || !holdsLease(state)) return onReadIndexRequest(state, request);
  const { from, readId: wireId } = request;
  grant(state, { from, wireId, readIndex: state.log.commitIndex, round: 0 });
}

export function onReadIndexResponse(state: RaftState, response: ReadIndexResponse): void {
  grantLocal(state, response.readId, response.readIndex);
}

/**
 * Resends reads that no leader has granted, since the request or the response may be lost. Rejects reads that have
 * waited as long as an election may take, so that abandoned reads do not accumulate.
 */
export function tickReads(state: RaftState): void {
  const { reads, options } = state;
  const resendTicks = 2 * options.heartbeatTicks;
  const giveUpTicks = giveUpTimeouts * options.electionTimeoutTicks;
  let isAnyGivenUp = false;
  for (const read of reads.local) {
    read.waitedTicks += 1;
    if (read.waitedTicks >= giveUpTicks) isAnyGivenUp = true;
    else if (state.role !== "leader" && read.waitedTicks % resendTicks === 0) sendReadRequest(state, read);
  }
  if (isAnyGivenUp) giveUpReads(state, giveUpTicks);
}

/** Sends all local reads to the newly known leader. */
export function resendReadRequests(state: RaftState): void {
  for (const read of state.reads.local) sendReadRequest(state, read);
}

/** Called on losing leadership. Local reads wait for the next leader, and other nodes resend theirs. */
export function dropConfirming(state: RaftState): void {
  state.reads.confirming = [];
}

/** Called on becoming leader: this node now confirms its local reads itself. */
export function takeOverReads(state: RaftState): void {
  state.reads.confirming = [];
  for (const read of state.reads.local) confirm(state, state.id, read.wireId);
}

/**
 * Starts one round for all waiting reads; the next heartbeats carry it. Called once per `collect`, and before a tick's
 * heartbeats, which can serve as the round.
 */
export function beginReadRound(state: RaftState): void {
  const { reads } = state;
  if (reads.confirming.at(-1)?.round !== 0 || !hasCommittedInTerm(state)) return;
  reads.round += 1;
  for (let position = reads.confirming.length - 1; position >= 0; position -= 1) {
    const read = reads.confirming[position];
    if (read === undefined || read.round !== 0) break;
    read.readIndex ??= state.log.commitIndex;
    read.round = reads.round;
  }
  const own = progressOfMember(state, state.id);
  if (own !== undefined) own.ackedRound = reads.round;
  grantConfirmed(state);
}

/** Grants all reads whose round a quorum, including this node, has acknowledged (dissertation §6.4, step 2). */
export function grantConfirmed(state: RaftState): void {
  const { confirming } = state.reads;
  if (confirming.length === 0) return;
  const round = quorumReached(state.configuration, (nodeId) => progressOfMember(state, nodeId)?.ackedRound);
  let granted = 0;
  for (const read of confirming) {
    if (read.round === 0 || read.round > round) break;
    grant(state, read);
    granted += 1;
  }
  if (granted === 0) return;
  confirming.splice(0, granted);
  for (const progress of state.progress) progress.isReadSpare = progress.ackedRound < round;
}

/** The request has the current term, since `checkTerm` filters out all others. */
function isConfirmedByRequest(state: RaftState, from: NodeId): boolean {
  const { options, configuration, id } = state;
  if (options.readConfirmation !== "requester" || !hasCommittedInTerm(state)) return false;
  const received = new Map([id, from].map((nodeId) => [nodeId, true]));
  return quorumVote(configuration, received) === "won";
}

function confirm(state: RaftState, from: NodeId, wireId: number): void {
  const readIndex = hasCommittedInTerm(state) ? state.log.commitIndex : null;
  state.reads.confirming.push({ from, wireId, readIndex, round: 0 });
}

function grant(state: RaftState, { from, wireId, readIndex }: LeaderRead): void {
  assert(readIndex !== null, "a round begins only for reads that are bound to an index");
  if (from === state.id) return grantLocal(state, wireId, readIndex);
  expectCommit(state, from, readIndex);
  send(state, {
    kind: "readIndexResponse",
    from: state.id,
    to: from,
    term: state.currentTerm,
    readId: wireId,
    readIndex,
  });
}

function grantLocal(state: RaftState, wireId: number, readIndex: LogIndex): void {
  const { local } = state.reads;
  const position = local.findIndex((read) => read.wireId === wireId);
  const read = local[position];
  if (read === undefined) return;
  local.splice(position, 1);
  emitGrant(state, { readId: read.readId, readIndex });
}

function emitGrant({ reads, outbox }: RaftState, granted: ReadGrant): void {
  reads.grantedIndex = Math.max(reads.grantedIndex, granted.readIndex);
  outbox.readsGranted.push(granted);
}

function giveUpReads(state: RaftState, giveUpTicks: number): void {
  const { reads, outbox } = state;
  const givenUp = new Set<number>();
  reads.local = reads.local.filter(({ readId, wireId, waitedTicks }) => {
    if (waitedTicks < giveUpTicks) return true;
    givenUp.add(wireId);
    outbox.readsRejected.push(readId);
    return false;
  });
  reads.confirming = reads.confirming.filter(({ from, wireId }) => from !== state.id || !givenUp.has(wireId));
}

function sendReadRequest(state: RaftState, { wireId, byLease }: LocalRead): void {
  if (state.leaderId === null) return;
  send(state, {
    kind: byLease ? "leaseReadRequest" : "readIndexRequest",
    from: state.id,
    to: state.leaderId,
    term: state.currentTerm,
    readId: wireId,
  });
}

function isAtCapacity(state: RaftState): boolean {
  const { local, confirming } = state.reads;
  return Math.max(local.length, confirming.length) >= state.options.pendingReadsMax;
}
