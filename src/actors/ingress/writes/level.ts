/**
 * @module
 * Rejects writes in a newer format until every member can read it (docs/formats.md).
 */

import type { Command } from "../../../kv/command.ts";
import { levelOf } from "../../../raft/members/configuration.ts";
import type { Configuration } from "../../../raft/types.ts";
import { commandLevel, groupOptionsLevel, operationLevel, operationLevels } from "../../../storage/format/level.ts";
import { type Refusal, refusal } from "../request.ts";

/** The feature that each cluster version introduced, for error messages. */
const features: Readonly<Record<number, string>> = {
  [operationLevels.sessionOpen]: "write sessions",
  [operationLevels.setting]: "tokens and cache groups",
  [groupOptionsLevel]: "cache groups with followCacheControl or passContentType",
};

/** Returns null if the cluster version allows the command. `configuration` is the one applied here. */
export function levelRefusal(
  command: Omit<Command, "origin" | "sequence">,
  configuration: Configuration,
): Refusal | null {
  const level = levelOf(configuration);
  const needed = commandLevel(command);
  if (level >= needed) return null;
  const isOperationTooNew = needed === operationLevel(command.operation);
  // The tokens were restored from a backup, and the new cluster has only just started.
  if (!isOperationTooNew && command.principal !== undefined)
    return refusal("TOO_STALE", `writes by token need cluster version ${needed}, and the cluster is at version ${level}`);
  const feature = features[needed] ?? "writes of this kind";
  const isSessionUnknown = needed === operationLevels.sessionOpen && command.idempotency?.place !== undefined;
  // The session was opened, and this node has not applied that yet. Or it has just started, and knows no members.
  if (isSessionUnknown || configuration.voters.length === 0)
    return refusal("TOO_STALE", `this node does not know yet whether the cluster has ${feature}`);
  return refusal(
    "ROUTE_NOT_FOUND",
    `${feature} need cluster version ${needed} on all members, and the cluster is at version ${level}`,
  );
}
