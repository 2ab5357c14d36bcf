/**
 * @module
 * Classifies why a node stopped.
 */

import { ActorEndedError } from "../../actors/runtime/threads.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { Beginning } from "../../storage/directory/data-directory.ts";

/**
 * Returns the message of an error that the operator must fix and that appeared only after startup. Undefined for other
 * causes.
 */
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

/** A node bootstrapped a cluster because its directory was lost, and then found the cluster of which it is a member. */
export class LostFounderError extends StartError {
  readonly clusterId: string;
  /** How the node rejoins at its next start. */
  readonly begin: Beginning;

  constructor(message: string, clusterId: string, begin: Beginning) {
    super(message);
    this.clusterId = clusterId;
    this.begin = begin;
  }
}
