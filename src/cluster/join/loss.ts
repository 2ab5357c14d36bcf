/**
 * @module
 * Whether a node ended because its data is lost.
 */

import { ActorEndedError } from "../../actors/runtime/threads.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { Beginning } from "../../storage/directory/data-directory.ts";

export function isLoss(cause: unknown): cause is ActorEndedError {
  return cause instanceof ActorEndedError && cause.failure.name === "LostDataError";
}

export function isDivergence(cause: unknown): cause is ActorEndedError {
  return cause instanceof ActorEndedError && cause.failure.name === "DivergedError";
}

/** The node founded a cluster, because its directory was lost, and has found the one that it is a member of. */
export class LostFounderError extends StartError {
  readonly clusterId: string;
  /** How it gets its place back at its next start. */
  readonly begin: Beginning;

  constructor(message: string, clusterId: string, begin: Beginning) {
    super(message);
    this.clusterId = clusterId;
    this.begin = begin;
  }
}
