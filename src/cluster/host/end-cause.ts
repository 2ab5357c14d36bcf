/**
 * @module
 * Classifies why a node stopped.
 */

import { ActorEndedError } from "../../actors/runtime/threads.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { NodeOrigin } from "../../storage/directory/data-directory.ts";

/**
 * Returns the message of an error that the operator must fix and that appeared only after startup. Undefined for other
 * causes.
 */
export function operatorErrorIn(cause: unknown): string | undefined {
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
export class LostBootstrapNodeError extends StartError {
  readonly clusterId: string;
  /** How the node rejoins at its next start. */
  readonly begin: NodeOrigin;

  constructor(message: string, clusterId: string, begin: NodeOrigin) {
    super(message);
    this.clusterId = clusterId;
    this.begin = begin;
  }
}
