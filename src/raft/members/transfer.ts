/**
 * @module
 * Leadership transfer to another voter (dissertation §3.10).
 */

import type { TransferRequest } from "../message.ts";
import { send } from "../outbox.ts";
import { revokeReadLease } from "../reads/lease.ts";
import { progressOfMember } from "../replication/commit.ts";
import { makeDue, type Progress } from "../replication/progress.ts";
import { recordTimeAfter, unrecordedMsMax } from "../replication/time-record.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";

/** Handles a local request. A follower forwards it to its leader, once. */
export function onTransferLeadership(state: RaftState, transferee: NodeId): void {
  if (state.role === "leader") return beginTransfer(state, transferee);
  if (state.leaderId === null) return;
  const { id, leaderId, currentTerm: term } = state;
  send(state, { kind: "transferRequest", from: id, to: leaderId, term, transferee });
}

export function onTransferRequest(state: RaftState, request: TransferRequest): void {
  if (state.role === "leader") beginTransfer(state, request.transferee);
}

/**
 * Rejects proposals until the target leads or an election timeout has passed. Targets that cannot be elected are
 * ignored. A new target replaces the previous one.
 */
export function beginTransfer(state: RaftState, transferee: NodeId): void {
  if (transferee === state.id || transferee === state.leadership.transferee) return;
  if (!state.configuration.voters.includes(transferee)) return;
  const progress = progressOfMember(state, transferee);
  if (progress === undefined) return;
  recordTimeAfter(state, unrecordedMsMax.transfer);
  state.leadership.transferee = transferee;
  // The transfer has one election timeout from here.
  state.timers.electionElapsedTicks = 0;
  if (!completeTransfer(state, progress)) makeDue(progress, "always");
}

/** Tells the target to campaign once its log matches the leader's. Returns false if it lags or is not the target. */
export function completeTransfer(state: RaftState, progress: Progress): boolean {
  if (progress.id !== state.leadership.transferee || progress.matchIndex !== state.log.lastIndex) return false;
  revokeReadLease(state);
  send(state, { kind: "timeoutNowRequest", from: state.id, to: progress.id, term: state.currentTerm });
  return true;
}
