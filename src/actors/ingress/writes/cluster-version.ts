/**
 * @module
 * Rejects writes in a newer format until every member can read it (docs/reference/formats.md).
 */

import type { Command } from "../../../kv/command.ts";
import { linesClusterVersion, queueOptionsClusterVersion } from "../../../kv/limits.ts";
import { wholeRangeClusterVersion } from "../../../kv/transaction.ts";
import { clusterVersionOf } from "../../../raft/members/configuration.ts";
import type { Configuration } from "../../../raft/types.ts";
import {
  commandClusterVersion,
  groupOptionsClusterVersion,
  operationClusterVersion,
  operationClusterVersions,
} from "../../../storage/format/cluster-version.ts";
import { type Rejection, rejection } from "../request.ts";

/** The feature that each cluster version introduced, for error messages. */
const features: Readonly<Record<number, string>> = {
  [operationClusterVersions.sessionOpen]: "write sessions",
  [operationClusterVersions.metadata]: "tokens and cache groups",
  [groupOptionsClusterVersion]: "cache groups with followCacheControl or passContentType",
  [operationClusterVersions.increment]: "increments, and writes that set or keep an expiry,",
  [operationClusterVersions.take]: "takes from a queue",
  [queueOptionsClusterVersion]: "takes with a rate",
  [wholeRangeClusterVersion]:
    "deletions with max-mod-revision, and transactions that read a large range without a limit, and then delete it,",
  [linesClusterVersion]: "items with an orderingKey",
};

/** Returns null if the cluster version allows the command. `configuration` is the one applied here. */
export function clusterVersionRejection(
  command: Omit<Command, "origin" | "sequence">,
  configuration: Configuration,
): Rejection | null {
  const clusterVersion = clusterVersionOf(configuration);
  const needed = commandClusterVersion(command);
  if (clusterVersion >= needed) return null;
  const isOperationTooNew = needed === operationClusterVersion(command.operation);
  // The tokens were restored from a backup, and the new cluster has only just started.
  if (!isOperationTooNew && command.principal !== undefined)
    return rejection(
      "TOO_STALE",
      `writes by token need cluster version ${needed}, and the cluster is at version ${clusterVersion}`,
    );
  const feature = features[needed] ?? "writes of this kind";
  const isSessionUnknown =
    needed === operationClusterVersions.sessionOpen && command.idempotency?.position !== undefined;
  // The session was opened, and this node has not applied that yet. Or it has just started, and knows no members.
  if (isSessionUnknown || configuration.voters.length === 0)
    return rejection("TOO_STALE", `this node does not know yet whether the cluster has ${feature}`);
  return rejection(
    "ROUTE_NOT_FOUND",
    `${feature} need cluster version ${needed} on all members, and the cluster is at version ${clusterVersion}`,
  );
}
