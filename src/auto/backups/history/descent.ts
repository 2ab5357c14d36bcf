/**
 * @module
 * Which backups a cluster includes, and which clusters contradict each other (docs/architecture/auto.md, "Order and
 * descent").
 */

import { lateSuffix, type NamedBackup, resumedSuffix } from "../../decide/backup-name.ts";
import { comparePositions, type Lineage, type LogPosition } from "../../decide/types.ts";
import {
  ancestry,
  type BackupHistory,
  type ClusterHistory,
  compareRanks,
  hasRunWithRestore,
  isDismissed,
  restorableCluster,
} from "./history.ts";

/**
 * The backups that may hold acknowledged writes which this cluster lacks, those of the highest rank first. A backup
 * counts unless the origin markers prove that the cluster includes it.
 */
export function lackedBackups(history: BackupHistory, cluster: ClusterHistory): NamedBackup[] {
  const chain = ancestry(history, cluster);
  const children = new Map(chain.map((child) => [child.origin?.parent?.clusterId, child]));
  const precedesOrigins = pastWithoutOrigins(chain);
  const isIncluded = (backup: NamedBackup, owner: ClusterHistory): boolean => {
    const child = children.get(owner.clusterId);
    const parent = child?.origin?.parent ?? null;
    if (parent !== null && comparePositions(backup, parent) <= 0) return !followsRollback(backup, owner, history);
    if (history.names.has(backup.name + lateSuffix)) return false;
    return child === undefined ? precedesOrigins(backup) : isSurplus(backup, owner, child, history);
  };
  return [...history.clusters.values()].flatMap((owner) => [
    ...owner.backups.filter((backup) => owner !== cluster && !isIncluded(backup, owner)),
    ...owner.abandoned,
  ]);
}

/**
 * The position up to which `cluster` includes every log of `ancestor`; null if the origin markers prove none. After a
 * rollback of its disks, the ancestor has used its positions twice, so they prove nothing.
 */
export function includedEnd(
  history: BackupHistory,
  cluster: ClusterHistory,
  ancestor: ClusterHistory,
): LogPosition | null {
  const parents = ancestry(history, cluster).flatMap(({ origin }) => origin?.parent ?? []);
  const end = parents.find(({ clusterId }) => clusterId === ancestor.clusterId);
  const isRolledBack =
    ancestor.abandoned.length > 0 || ancestor.backups.some((backup) => followsRollback(backup, ancestor, history));
  return end === undefined || isRolledBack ? null : end;
}

/**
 * Whether a backup lies beyond the position that `child` was restored from, and yet holds no further acknowledged write.
 *
 * A final backup holds its voter's whole log, which may end in entries that were never committed. If `child` was
 * restored after a majority had saved final backups, it has every committed entry. Whatever another final backup adds
 * was then never acknowledged, and must not raise an alarm.
 *
 * The argument fails if `owner` has run again, since it may then have committed more. A later periodic backup or a
 * `.resumed` marker shows that it has. An operator's choice of `owner` means that it may have.
 */
function isSurplus(
  backup: NamedBackup,
  owner: ClusterHistory,
  child: ClusterHistory,
  { names }: BackupHistory,
): boolean {
  const parent = child.origin?.parent ?? null;
  if (parent === null || !parent.isComplete || backup.final === null) return false;
  const hasResumed = owner.backups.some((other) =>
    other.final === null
      ? comparePositions(other, parent) > 0
      : comparePositions(other, parent) >= 0 && names.has(other.name + resumedSuffix),
  );
  return !hasResumed && owner.rank < child.generation;
}

/**
 * Whether this is the last final backup of its node, and yet an earlier backup has more than the node's log. The node's
 * disk was then rolled back, and it stopped before it could mark that backup as abandoned. A founding restores the
 * earlier backup, which has the higher position, and lacks the writes since the rollback.
 */
function followsRollback(backup: NamedBackup, { backups }: ClusterHistory, { names }: BackupHistory): boolean {
  const { final, name, timeMs } = backup;
  if (final === null || names.has(name + resumedSuffix)) return false;
  const isOwn = (other: NamedBackup): boolean => other.final?.node === final.node || final.voters.length === 1;
  return backups.some((other) => isOwn(other) && other.timeMs < timeMs && comparePositions(other, backup) > 0);
}

/**
 * Whether `other` descends from the member's cluster, or from the same empty cluster. The origin markers between the two
 * may have been pruned, but each backup's name has its line. Line 0 stands for an unknown one.
 */
export function isOfLine(
  history: BackupHistory,
  other: ClusterHistory,
  member: { readonly clusterId: string; readonly lineage: Lineage | undefined },
): boolean {
  const line = member.lineage?.line ?? 0;
  return ancestry(history, other).some(
    ({ clusterId, backups: [best] }) => clusterId === member.clusterId || (line !== 0 && best?.line === line),
  );
}

/** What is known about a cluster's log as of some time. */
export interface LogBound {
  /** No committed entry had a higher term, or a higher index. */
  readonly end: LogPosition;
  /** No entry beyond `end` had this term or a later one, not even an uncommitted entry. */
  readonly unusedTerm: number;
  /** Whether the backup was made by that time. */
  readonly covers: (backup: NamedBackup) => boolean;
}

/**
 * The cluster's backups that contradict the bound, unless they are marked as abandoned. They exist only if all its disks
 * were rolled back. One final backup may end in entries that were never committed, but those of a majority do not.
 */
export function backupsBeyond({ backups, abandoned }: ClusterHistory, bound: LogBound): NamedBackup[] {
  const { end, unusedTerm, covers } = bound;
  const isBeyond = (one: NamedBackup): boolean => (one.term > end.term || one.index > end.index) && covers(one);
  const unmarked = backups.filter(isBeyond);
  if (unmarked.length === 0) return [];
  const beyond = [...unmarked, ...abandoned.filter(isBeyond)];
  const nodes = new Set(beyond.map(({ final }) => final?.node));
  const isProof = ({ final, term }: NamedBackup): boolean =>
    final === null ||
    term >= unusedTerm ||
    final.voters.filter((voter) => nodes.has(voter)).length * 2 > final.voters.length;
  return beyond.some(isProof) ? unmarked : [];
}

/** Clusters of release 0.4 name no parent. Each is taken to include the earlier generations of its line. */
function pastWithoutOrigins(chain: readonly ClusterHistory[]): (backup: NamedBackup) => boolean {
  const oldest = chain.at(-1);
  const reachesRelease04 = oldest?.origin === undefined || oldest.origin.parent?.hasRecord === false;
  if (oldest === undefined || !reachesRelease04) return () => false;
  const line = chain.flatMap(({ backups }) => backups)[0]?.line;
  return (backup) => backup.generation < oldest.generation && backup.line === (line ?? backup.line);
}

/** Two clusters of which each may have writes that the other lacks. Only an operator can choose. */
export interface Conflict {
  readonly earlier: ClusterHistory;
  readonly later: ClusterHistory;
}

/** The conflicts that no choice has settled. */
export function openConflicts(history: BackupHistory): Conflict[] {
  const { clusters, markers } = history;
  const settled = latestChoice(history);
  const marked = markers.flatMap((marker) => {
    if (marker.kind !== "conflict" || marker.generation <= settled) return [];
    const earlier = clusters.get(marker.clusterId);
    const later = clusters.get(marker.otherId);
    return earlier === undefined || later === undefined ? [] : [{ earlier, later }];
  });
  const withData = [...clusters.values()]
    .filter(({ origin, backups: [best] }) => origin !== undefined && best !== undefined && !isDismissed(history, best))
    .sort((a, b) => a.generation - b.generation);
  const siblings = [...clusters.values()]
    .filter(({ hasRun, generation }) => hasRun && generation > settled)
    .flatMap((later) => unknownTo(later, withData).map((earlier) => ({ earlier, later })));
  return [...marked, ...siblings];
}

/**
 * The open conflicts that put the cluster to restore in doubt: it continues one side, and both have run with `restore`.
 * An instance that runs alone may have started empty beside other conflicts, which must not stall its next deploy.
 */
export function conflictsOfRestorable(history: BackupHistory): Conflict[] {
  const restorable = restorableCluster(history);
  const chain = restorable === undefined ? [] : ancestry(history, restorable);
  return openConflicts(history).filter(
    ({ earlier, later }) =>
      (chain.includes(earlier) || chain.includes(later)) &&
      hasRunWithRestore(history, earlier) &&
      hasRunWithRestore(history, later),
  );
}

/**
 * The earlier clusters that the founding of `later` has not seen, and so has not waited for, the highest rank first.
 * `rising` is sorted by generation.
 */
function unknownTo({ origin, generation }: ClusterHistory, rising: readonly ClusterHistory[]): ClusterHistory[] {
  if (origin === undefined) return [];
  const unknown = rising.slice(countBelow(rising, origin.knownGeneration + 1), countBelow(rising, generation));
  return unknown.sort((a, b) => compareRanks(b, a));
}

function countBelow(rising: readonly ClusterHistory[], generation: number): number {
  let [low, high] = [0, rising.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((rising[middle]?.generation ?? generation) < generation) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The generation of the latest choice; 0 if there is none. */
export function latestChoice({ markers }: BackupHistory): number {
  return markers.reduce(
    (latest, marker) => (marker.kind === "chosen" ? Math.max(latest, marker.generation) : latest),
    0,
  );
}

/** The two clusters that an operator chooses from: each side of the conflict, or its latest descendant. */
export function alternativesOf(history: BackupHistory, { earlier, later }: Conflict): ClusterHistory[] {
  const rising = [...history.clusters.values()].sort((a, b) => a.generation - b.generation);
  // A parent has a lower generation than its children, so its side is known before theirs.
  const sides = new Map([earlier, later].map((side) => [side.clusterId, side]));
  for (const { clusterId, origin } of rising) {
    const side = sides.get(clusterId) ?? sides.get(origin?.parent?.clusterId ?? "");
    if (side !== undefined) sides.set(clusterId, side);
  }
  const all = [...history.clusters.values()].filter(({ hasRun }) => hasRun);
  return [earlier, later].map((side) => all.find(({ clusterId }) => sides.get(clusterId) === side) ?? side);
}
