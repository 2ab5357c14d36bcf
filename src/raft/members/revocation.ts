/**
 * @module
 * The ids of removed nodes whose certificates grant nothing. The list is part of the configuration, so it changes at one
 * index of the log on every node, and snapshots carry it. The core only maintains it; the actors enforce it.
 */

import type { Configuration, ConfigurationStep, NodeId } from "../types.ts";

/** The cluster level from which a removal may revoke. */
export const revocationLevel = 5;

/** Beyond this many ids, the oldest is dropped. Part of level 5: every node must compute the same list. */
export const revokedMax = 1024;

export function isRevoked({ revoked }: Configuration, nodeId: NodeId): boolean {
  return revoked?.includes(nodeId) ?? false;
}

/** The list after one step of a change. Adding an id takes it off the list. */
export function revokedAfter(revoked: readonly NodeId[], step: ConfigurationStep): readonly NodeId[] {
  const others = revoked.filter((nodeId) => nodeId !== step.nodeId);
  if (step.kind === "addVoter" || step.kind === "addLearner") return others;
  return step.kind === "remove" && step.revokes ? [...others, step.nodeId].slice(-revokedMax) : revoked;
}
