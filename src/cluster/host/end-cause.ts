/**
 * @module
 * Why a node has ended.
 */

import { ActorEndedError } from "../../actors/runtime/threads.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { Beginning } from "../../storage/directory/data-directory.ts";

/** What its operator has to change before it can run, when that showed only after it had started; else undefined. */
export function refusalIn(cause: unknown): string | undefined {
  if (!(cause instanceof ActorEndedError)) return undefined;
  const { name, message } = cause.failure;
  return name === "StartError" || name === "DivergedError" ? message : undefined;
}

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
