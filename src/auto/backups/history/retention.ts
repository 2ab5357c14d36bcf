/**
 * @module
 * Which files a cluster may delete (docs/architecture/auto.md, "Pruning"). `keep` counts intervals, not files, so
 * neither restarts nor the backups of each minute push older backups out.
 *
 * A name does not show whether a backup was due for a minute or for an interval, so the first periodic backup of each
 * interval is kept. An origin marker stays as long as it links the cluster to a remaining backup.
 */

import { lateSuffix, type NamedBackup, resumedSuffix } from "../../decide/backup-name.ts";
import { comparePositions } from "../../decide/types.ts";
import {
  type BackupHistory,
  type ClusterHistory,
  compareRanks,
  latestPeriodic,
  type NamedMarker,
  parentIds,
} from "./history.ts";
import { noRecentStates, type RecentLimits, type RecentStates, recentStates } from "./recent-states.ts";

export interface Pruner {
  readonly cluster: ClusterHistory;
  /** The tags of the voter that prunes, and of all current voters. */
  readonly node: string;
  readonly voters: readonly string[];
  readonly keep: number;
  readonly everyMs: number;
  readonly recent: RecentLimits;
}

/** A cluster that ends sooner after its founding may be part of a crash loop. */
const settledRunMs = 10 * 60_000;

/** The first periodic backup of each interval. Both lists have the most advanced first. */
export function intervalBackups(backups: readonly NamedBackup[], everyMs: number): NamedBackup[] {
  const firsts: NamedBackup[] = [];
  for (const backup of backups.toReversed()) {
    // The clock may have been set back.
    const distanceMs = Math.abs(backup.timeMs - (firsts.at(-1)?.timeMs ?? Number.NEGATIVE_INFINITY));
    if (backup.final === null && distanceMs >= everyMs) firsts.push(backup);
  }
  return firsts.reverse();
}

export interface Retention {
  /** The backups to delete, oldest first. */
  readonly expired: readonly NamedBackup[];
  readonly recent: RecentStates;
}

/**
 * `included` are the backups whose writes the cluster has, the most advanced first. Nothing is deleted before the cluster
 * has a periodic backup.
 */
export function retentionOf(history: BackupHistory, included: readonly NamedBackup[], pruner: Pruner): Retention {
  const latest = latestPeriodic(pruner.cluster);
  if (latest === undefined) return { expired: [], recent: noRecentStates };
  const regular = regularBackups(history, included, latest, pruner);
  const recent = recentStates(included, latest, regular, pruner.recent);
  const kept = new Set([...regular, ...recent.kept]);
  return { expired: included.filter((backup) => !kept.has(backup)).reverse(), recent };
}

/** The backups that stay whatever space they take. */
function regularBackups(
  history: BackupHistory,
  included: readonly NamedBackup[],
  latest: NamedBackup,
  { cluster, node, voters, keep, everyMs }: Pruner,
): Set<NamedBackup> {
  const intervals = intervalBackups(included, everyMs);
  const oldestKept = intervals[keep - 1];
  const inReach = new Set(oldestKept === undefined ? included : included.slice(0, included.indexOf(oldestKept) + 1));
  // A founding knows that nothing was lost only from the final backups of a majority. If a stopped voter's file were
  // pruned, the other voters might stop later and no longer form that majority. So the final backup of every other
  // voter stays, until that voter has run again. One that is ahead of `latest` stays in any case.
  const isEvidence = ({ name, final }: NamedBackup): boolean =>
    final !== null && final.node !== node && voters.includes(final.node) && !history.names.has(name + resumedSuffix);
  const finals = cluster.backups.filter(
    (backup) => backup.final !== null && (comparePositions(backup, latest) > 0 || isEvidence(backup)),
  );
  const withInterval = new Set(intervals.map(({ clusterId }) => clusterId));
  const lastBackups = [...history.clusters.values()]
    .filter((other) => other !== cluster)
    .map((other) => lastBackupsOf(other, inReach))
    .filter(([last]) => last !== undefined && isWorthKeeping(last, withInterval));
  return new Set([latest, ...intervals.slice(0, keep), ...finals, ...lastBackups.slice(0, keep).flat()]);
}

/** The last state of an earlier cluster. Its final backups count as one: only together do they show that nothing was lost. */
function lastBackupsOf({ backups }: ClusterHistory, among: ReadonlySet<NamedBackup>): NamedBackup[] {
  const own = backups.filter((backup) => among.has(backup));
  const voters = own[0]?.final?.voters;
  if (voters === undefined) return own.slice(0, 1);
  // Its earlier stops have left final backups too, which stay only as recent states.
  return voters.flatMap((voter) => own.find(({ final }) => final?.node === voter) ?? []);
}

/** A generation is about the time of the founding. */
function isWorthKeeping(last: NamedBackup, withInterval: ReadonlySet<string>): boolean {
  return last.timeMs - last.generation >= settledRunMs || withInterval.has(last.clusterId);
}

export interface MarkerPruner extends Pick<Pruner, "cluster" | "node"> {
  /** The voter's current keep-alive file. */
  readonly alive: string | null;
  /** The files that have been listed for so long that their writer must have gone. */
  readonly stale: ReadonlySet<string>;
  /** The clusters of the open conflicts. */
  readonly contested: ReadonlySet<ClusterHistory>;
}

/** The markers that nothing in the listing needs any more. Choices, conflicts and dismissals always stay. */
export function expiredMarkers(
  history: BackupHistory,
  included: readonly NamedBackup[],
  pruner: MarkerPruner,
): string[] {
  const { names, clusters } = history;
  const { cluster, node, alive, stale, contested } = pruner;
  const hasBackup = cluster.backups.length > 0;
  const generations = included.map(({ clusterId }) => clusters.get(clusterId)?.generation ?? 0);
  const oldestNeeded = generations.reduce((min, generation) => Math.min(min, generation), Infinity);
  const withOrigin = new Set(history.markers.filter(({ kind }) => kind === "origin").map(({ clusterId }) => clusterId));
  const started = new Set(history.markers.filter(({ kind }) => kind === "started").map(({ clusterId }) => clusterId));
  const parents = parentIds(history);
  const isExpired = (marker: NamedMarker): boolean => {
    const owner = clusters.get(marker.clusterId);
    const isPast = owner !== undefined && compareRanks(owner, cluster) < 0 && !contested.has(owner);
    switch (marker.kind) {
      case "alive":
        return marker.name !== alive && (isPast || marker.node === node || stale.has(marker.name));
      case "started":
        if (owner === undefined) return true;
        // While its origin marker stays, some file must show that the cluster has run.
        return hasBackup && isPast && (parents.has(marker.clusterId) || !withOrigin.has(marker.clusterId));
      case "origin":
        if (owner === undefined) return true;
        if (!isPast) return !owner.hasRun && stale.has(marker.name);
        return hasBackup && owner.backups.length === 0 && owner.generation < oldestNeeded;
      case "withdrawn":
        return stale.has(marker.name) && !withOrigin.has(marker.clusterId) && !started.has(marker.clusterId);
      case "chosen":
      case "conflict":
      case "dismissed":
        return false;
    }
  };
  // A backup's markers go only after it. A `.late` file may also precede its backup by the time of an upload.
  const isLeftOver = (name: string, suffix: string): boolean =>
    name.endsWith(suffix) && !names.has(name.slice(0, -suffix.length));
  const leftOver = [...names].filter(
    (name) => isLeftOver(name, resumedSuffix) || (isLeftOver(name, lateSuffix) && name.includes(cluster.clusterId)),
  );
  return [...history.markers.filter(isExpired).map(({ name }) => name), ...leftOver];
}
