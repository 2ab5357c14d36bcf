/**
 * @module
 * Writes that only later releases can read: refused until every member does (docs/formats.md, "Levels").
 */

import type { Command } from "../../../kv/command.ts";
import { levelOf } from "../../../raft/members/configuration.ts";
import type { Configuration } from "../../../raft/types.ts";
import { commandLevel, groupOptionsLevel, operationLevel, operationLevels } from "../../../storage/format/level.ts";
import { type Refusal, refusal } from "../request.ts";

/** What a refusal calls the writes that a level has brought. */
const features: Readonly<Record<number, string>> = {
  [operationLevels.sessionOpen]: "write sessions",
  [operationLevels.setting]: "tokens and cache groups",
  [groupOptionsLevel]: "cache groups with followCacheControl or passContentType",
};

/** Null for what the log may hold. `configuration` is the one that is applied here. */
export function levelRefusal(
  command: Omit<Command, "origin" | "sequence">,
  configuration: Configuration,
): Refusal | null {
  const level = levelOf(configuration);
  const needed = commandLevel(command);
  if (level >= needed) return null;
  const isOperationTooNew = needed === operationLevel(command.operation);
  // The tokens came with a backup, and the new cluster has just begun.
  if (!isOperationTooNew && command.principal !== undefined)
    return refusal("TOO_STALE", `writes by token need level ${needed}, and the cluster is at level ${level}`);
  const feature = features[needed] ?? "writes of this kind";
  const isSessionUnknown = needed === operationLevels.sessionOpen && command.idempotency?.place !== undefined;
  // Somebody has opened the session, and this node has not applied that yet. Or it has just started, and knows no members.
  if (isSessionUnknown || configuration.voters.length === 0)
    return refusal("TOO_STALE", `this node does not know yet whether the cluster has ${feature}`);
  return refusal(
    "ROUTE_NOT_FOUND",
    `${feature} need level ${needed} on all members, and the cluster is at level ${level}`,
  );
}
