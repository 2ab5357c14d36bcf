/**
 * @module
 * The outcomes that clients receive for their writes (docs/architecture/requests.md). A write that may have
 * been executed is never reported as "not applied".
 */

import { errorKinds } from "../../../base/errors/codes.ts";
import { seeSymptom } from "../../../base/errors/symptoms.ts";
import type { Result, Rejection as ResultRefusal } from "../../../kv/result.ts";
import { isVersionRaised, notRaised } from "../admission/cluster-version-gate.ts";
import type { IngressContext } from "../context.ts";
import { type RequestOutcome, type RequestRejection, rejection, shuttingDown } from "../request.ts";
import type { PendingWrite } from "./batch.ts";

export const queueFull: RequestRejection = rejection("OVERLOADED", "too many bytes wait to be written at this node");
export const queuedTooLong: RequestRejection = rejection(
  "OVERLOADED",
  "too many bytes were ahead of the write at this node",
);
export const leaderFull: RequestRejection = rejection(
  "OVERLOADED",
  "the leader has reached its limit of uncommitted bytes",
);
export const overtaken: RequestRejection = rejection("LEADERSHIP_LOST", "a snapshot overtook the write");
export const removedBefore: RequestRejection = rejection(
  "NO_LEADER",
  "this node was removed from the cluster: ask a member",
);
export const removedMeanwhile: RequestRejection = rejection(
  "LEADERSHIP_LOST",
  "this node was removed from the cluster meanwhile",
);

const timedOut = rejection("TIMEOUT", "the write was proposed, and its time ran out before it was applied here");
const leaderless = rejection("NO_LEADER", `no leader accepted the write in time. ${seeSymptom.noLeader}`);
const behindOthers = rejection("OVERLOADED", "the write waited behind others until its time ran out");

/** Whether a rejection applies only to one copy of a write in the log. Another copy may have been executed before. */
const appliesToOneCopy: Readonly<Record<ResultRefusal["kind"], boolean> & Partial<Record<Result["kind"], boolean>>> = {
  sessionForgotten: true,
  sessionsFull: true,
  idempotencyMismatch: true,
  tokenRevoked: true,
  forbidden: true,
  conditionFailed: false,
  notAnInteger: false,
  leaseNotFound: false,
  leaseFull: false,
  leaseExists: false,
  alreadyCompacted: false,
  wrongRevision: false,
  keyNotFound: false,
  keyChangedTwice: false,
  tooLarge: false,
  metadataRejected: false,
};

/** The outcome of a write whose result has arrived. */
export function outcomeOf({ inDoubt }: PendingWrite, revision: number, result: Result): RequestOutcome {
  return inDoubt && appliesToOneCopy[result.kind] === true ? overtaken : { kind: "applied", revision, result };
}

/** Replaces a "not applied" error with LEADERSHIP_LOST if the write may have been executed. */
export function rejectionFor({ inDoubt }: PendingWrite, error: RequestRejection): RequestRejection {
  const isUncertain = inDoubt && errorKinds[error.code].outcome === "not-applied";
  return isUncertain ? rejection("LEADERSHIP_LOST", error.detail) : error;
}

/** The error for a write whose deadline has passed. `stopping`: it is the node's shutdown deadline. */
export function deadlineRejection(
  write: Pick<PendingWrite, "batch" | "inDoubt" | "rejected">,
  context: Pick<IngressContext, "limits" | "node">,
  stopping: boolean,
): RequestRejection {
  if (write.batch !== null || write.inDoubt) return timedOut;
  if (stopping) return shuttingDown;
  if (write.rejected || context.node.leadership.leaderId === null) return leaderless;
  return isVersionRaised(context) ? behindOthers : notRaised(context);
}
