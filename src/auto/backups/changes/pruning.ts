/**
 * @module
 * Which change files the leader may delete.
 *
 * The leader deletes them with or without `backups.continuous`, once its cluster has a periodic backup. A file goes if
 * a periodic backup of its cluster reaches its position and is not abandoned, or if the leader's cluster descends from
 * that position.
 *
 * - Abandoned files stay, like abandoned backups. Positions recur after each rollback, so no name proves that a backup
 *   holds their writes.
 * - No voter deletes the base or a file of the next fold.
 * - While a conflict is open, or a later cluster exists, the leader deletes only its own cluster's files.
 * - No change file is deleted while a listed file is ahead of the leader. If a file or the latest backup was in the
 *   leader's first listing, the file stays until all voters have compared their logs with the destination.
 */

import { abandonedSuffix } from "../../decide/backup-name.ts";
import { comparePositions, type LogPosition } from "../../decide/types.ts";
import type { Assessment } from "../history/assess.ts";
import { ancestry, type BackupHistory, type ClusterHistory, latestPeriodic } from "../history/history.ts";
import type { BackupsStep } from "../state.ts";
import { allChanges } from "./chain.ts";
import type { NamedChanges } from "./names.ts";

/** While the deletion of this many files fails, no further one is tried. */
const deniedMax = 3;

/**
 * The files whose writes a listed periodic backup holds, oldest first. They are deleted one at a time, after all other
 * expired files.
 */
export function expiredChanges({ state, shipper }: BackupsStep, { history, conflict, member }: Assessment): string[] {
  if (shipper?.role !== "leader" || member === null || latestPeriodic(member.cluster) === undefined) return [];
  const { names, attempts } = state.files;
  const { cluster, successor } = member;
  const included = includedPositions(history, cluster);
  const isExpired = (file: NamedChanges): boolean => {
    const owner = history.clusters.get(file.clusterId);
    // An operator may still choose another cluster.
    if (file.clusterId !== cluster.clusterId && (conflict !== null || successor !== undefined)) return false;
    // Positions recur after each rollback, so no name proves that an abandoned backup is of this file's history.
    if (names.has(file.name + abandonedSuffix)) return false;
    return reaches(owner && latestPeriodic(owner), file) || reaches(included.get(file.clusterId), file);
  };
  const files = allChanges(names).filter(isExpired);
  const expired = files.sort((a, b) => a.timeMs - b.timeMs).map(({ name }) => name);
  // Each failure is followed by a listing, and a store that denies deletions gathers thousands of these files.
  const denied = expired.filter((name) => (attempts.get(name)?.failures ?? 0) > 0);
  return denied.length < deniedMax ? expired : denied;
}

/** For each ancestor, the position from which its child has started. */
function includedPositions(history: BackupHistory, cluster: ClusterHistory): Map<string, LogPosition> {
  const parents = ancestry(history, cluster).flatMap(({ origin }) => origin?.parent ?? []);
  return new Map(parents.map((parent) => [parent.clusterId, parent]));
}

function reaches(end: LogPosition | undefined, file: LogPosition): boolean {
  return end !== undefined && comparePositions(file, end) <= 0;
}
