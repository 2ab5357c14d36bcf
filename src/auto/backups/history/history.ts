/**
 * @module
 * What the file names of one series tell about the clusters that have used it (docs/architecture/auto.md, "Backups").
 */

import { abandonedSuffix, type NamedBackup, rankBackups } from "../../decide/backup-name.ts";
import { type ClusterOrigin, comparePositions, type LogPosition } from "../../decide/types.ts";
import { formatMarker, type Marker, parseMarker } from "./markers.ts";

export interface ClusterHistory {
  readonly clusterId: string;
  readonly generation: number;
  /** Its generation, or that of the latest choice of it. The highest rank is the current cluster. */
  readonly rank: number;
  /** Undefined if it has no origin marker, as a cluster of release 0.4. */
  readonly origin: ClusterOrigin | undefined;
  /** False for a founding that has written only its origin marker. It is about to start or to withdraw, or has crashed. */
  readonly hasRun: boolean;
  /** The most advanced first. */
  readonly backups: readonly NamedBackup[];
  /** Further backups, from before all its disks were rolled back. No cluster restores or includes them. */
  readonly abandoned: readonly NamedBackup[];
}

/** The voters of a cluster that is stopped save their final backups within this time. */
const stopMsMax = 30_000;

export type NamedMarker = Marker & { readonly name: string };

export interface BackupHistory {
  readonly names: ReadonlySet<string>;
  /** By cluster id, the highest rank first. Withdrawn foundings are left out. */
  readonly clusters: ReadonlyMap<string, ClusterHistory>;
  readonly markers: readonly NamedMarker[];
  /** By cluster id: the positions up to which an operator has dismissed its backups. */
  readonly dismissals: ReadonlyMap<string, readonly LogPosition[]>;
}

/** `listed` are the files of one series. */
export function parseBackupHistory(listed: Iterable<string>): BackupHistory {
  const names = new Set(listed);
  return historyOf(names, rankBackups(names), markersAmong(names));
}

/** The history with these markers in place of its own. It parses no backup's name again. */
export function withMarkers(
  { names, markers: own, clusters }: BackupHistory,
  markers: readonly NamedMarker[],
): BackupHistory {
  const changed = new Set(names);
  for (const { name } of own) changed.delete(name);
  for (const { name } of markers) changed.add(name);
  const backups = [...clusters.values()].flatMap((cluster) => [...cluster.backups, ...cluster.abandoned]);
  return historyOf(changed, backups, markers);
}

export function markersAmong(names: Iterable<string>): NamedMarker[] {
  const markers: NamedMarker[] = [];
  for (const name of names) {
    const marker = parseMarker(name);
    if (marker !== null) markers.push(Object.assign(marker, { name }));
  }
  return markers;
}

/** Each cluster's `backups` have the most advanced first. */
function historyOf(
  names: ReadonlySet<string>,
  backups: readonly NamedBackup[],
  unsorted: readonly NamedMarker[],
): BackupHistory {
  const markers = unsorted.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const marked = [...names].filter((name) => name.endsWith(abandonedSuffix));
  const abandoned = new Set(marked.map((name) => name.slice(0, -abandonedSuffix.length)));
  const backupsById = groupByCluster(backups);
  // A parent has run. An instance that was absent for its whole life may still take its founding for abandoned.
  const parents = new Set(markers.map((marker) => marker.kind === "origin" && marker.origin.parent?.clusterId));
  const markersById = groupByCluster(markers.filter((one) => one.kind !== "withdrawn" || !parents.has(one.clusterId)));
  const clusters = [...new Set([...backupsById.keys(), ...markersById.keys()])]
    .flatMap((id) => clusterOf(id, backupsById.get(id) ?? [], markersById.get(id) ?? [], abandoned) ?? [])
    .sort((a, b) => compareRanks(b, a));
  const dismissals = groupByCluster(markers.filter((marker) => marker.kind === "dismissed"));
  return { names, markers, dismissals, clusters: new Map(clusters.map((cluster) => [cluster.clusterId, cluster])) };
}

function groupByCluster<Item extends { readonly clusterId: string }>(items: readonly Item[]): Map<string, Item[]> {
  return Map.groupBy(items, (item) => item.clusterId);
}

function clusterOf(
  clusterId: string,
  all: readonly NamedBackup[],
  markers: readonly Marker[],
  abandonedNames: ReadonlySet<string>,
): ClusterHistory | null {
  const generationsOf = (kind: "started" | "chosen" | "withdrawn"): number[] =>
    markers.flatMap((marker) => (marker.kind === kind ? [marker.generation] : []));
  const marker = markers.find((one) => one.kind === "origin");
  const isWithdrawn = generationsOf("withdrawn").length > 0;
  // A replacement writes `.started` before its last check, and is withdrawn if that check fails.
  const starts = isWithdrawn ? [] : generationsOf("started");
  const choices = generationsOf("chosen");
  const hasRun = all.length + starts.length + choices.length > 0;
  if (!hasRun && (marker === undefined || isWithdrawn)) return null;
  // The origin marker comes first, because an instance that has lost `instance.json` gives its cluster a new generation.
  const generation = marker?.generation ?? Math.max(all[0]?.generation ?? 0, ...starts);
  const rank = Math.max(generation, ...choices);
  const backups: NamedBackup[] = [];
  const abandoned: NamedBackup[] = [];
  for (const backup of all) (abandonedNames.has(backup.name) ? abandoned : backups).push(backup);
  return { clusterId, generation, rank, origin: marker?.origin, hasRun, backups, abandoned };
}

/** Positive if `a` comes after `b`. */
export function compareRanks(a: ClusterHistory, b: ClusterHistory): number {
  return a.rank - b.rank || Number(a.clusterId > b.clusterId) - Number(a.clusterId < b.clusterId);
}

export function latestPeriodic({ backups }: ClusterHistory): NamedBackup | undefined {
  return backups.find(({ final }) => final === null);
}

/** The cluster, its parent, and so on, as far as the origin markers reach. */
export function ancestry({ clusters }: BackupHistory, cluster: ClusterHistory): ClusterHistory[] {
  const chain = new Set<ClusterHistory>();
  let next: ClusterHistory | undefined = cluster;
  while (next !== undefined && !chain.has(next)) {
    chain.add(next);
    next = clusters.get(next.origin?.parent?.clusterId ?? "");
  }
  return [...chain];
}

/** The ids that origin markers name as a parent. Those clusters have run, even if all their other files were pruned. */
export function parentIds({ clusters }: BackupHistory): Set<string> {
  return new Set([...clusters.values()].flatMap(({ origin }) => origin?.parent?.clusterId ?? []));
}

/** The cluster of the highest rank that has run. */
export function currentCluster({ clusters }: BackupHistory): ClusterHistory | undefined {
  return [...clusters.values()].find(({ hasRun }) => hasRun);
}

/** The cluster whose backups a founding restores: the current one, or else its nearest ancestor with a backup. */
export function restorableCluster(history: BackupHistory): ClusterHistory | undefined {
  const current = currentCluster(history);
  const candidates = [...(current === undefined ? [] : ancestry(history, current)), ...history.clusters.values()];
  return candidates.find(({ backups }) => backups.length > 0);
}

/**
 * Whether the cluster has run with `restore`, or the current cluster has continued it with `restore`. Only such a cluster
 * writes `.started`, keep-alive files and final backups.
 */
export function hasRunWithRestore(history: BackupHistory, cluster: ClusterHistory): boolean {
  const chain = ancestry(history, currentCluster(history) ?? cluster);
  return [cluster, ...chain.slice(0, chain.indexOf(cluster) + 1)].some(showsRestore(history));
}

/** The clusters whose own files show that they have run with `restore`, the highest rank first. */
export function clustersWithRestore(history: BackupHistory): ClusterHistory[] {
  return [...history.clusters.values()].filter(showsRestore(history));
}

function showsRestore({ markers }: BackupHistory): (cluster: ClusterHistory) => boolean {
  const marked = new Set(markers.map(({ kind, clusterId }) => ["started", "alive"].includes(kind) && clusterId));
  return ({ clusterId, backups }) => marked.has(clusterId) || backups.some(({ final }) => final !== null);
}

/** The cluster's most advanced backup, or else that of its nearest ancestor with one. */
export function lastStateOf(history: BackupHistory, cluster: ClusterHistory): NamedBackup | undefined {
  return cluster.backups[0] ?? ancestry(history, cluster).find(({ backups }) => backups.length > 0)?.backups[0];
}

/** A new cluster or choice must exceed this generation. 0 for an empty series. */
export function highestRank({ clusters }: BackupHistory): number {
  const [first] = clusters.values();
  return first?.rank ?? 0;
}

/** The file that makes this cluster the current one, and settles all conflicts so far. */
export function choiceMarker(series: string, history: BackupHistory, clusterId: string): string {
  return formatMarker(series, { kind: "chosen", generation: highestRank(history) + 1, clusterId });
}

/** The file that ends the alarm about this backup, and about the earlier ones of its cluster. They are still kept. */
export function dismissalMarker(series: string, { clusterId, term, index }: NamedBackup): string {
  return formatMarker(series, { kind: "dismissed", clusterId, term, index });
}

/**
 * A dismissal names only a position, and a cluster uses positions again after a rollback. A dismissal after one rollback
 * must not silence the next. So it covers no abandoned backup that was saved after the dismissed one, except for the final
 * backups that other voters saved in the same stop.
 */
export function isDismissed({ dismissals, clusters, names }: BackupHistory, backup: NamedBackup): boolean {
  const covering = (dismissals.get(backup.clusterId) ?? []).filter((end) => comparePositions(backup, end) <= 0);
  if (!names.has(backup.name + abandonedSuffix)) return covering.length > 0;
  const isOfSameRun = ({ timeMs, final }: NamedBackup): boolean =>
    backup.timeMs <=
    timeMs + (final !== null && backup.final !== null && final.node !== backup.final.node ? stopMsMax : 0);
  return covering.some((end) => {
    const dismissed = clusters.get(backup.clusterId)?.abandoned.filter((one) => comparePositions(one, end) === 0) ?? [];
    return dismissed.length === 0 || dismissed.some(isOfSameRun);
  });
}
