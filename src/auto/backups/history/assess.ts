/**
 * @module
 * The one function that turns a listing into every decision about a destination: what a founding restores, why a
 * founding or an old disk has to wait, what to write and to prune, and what to report (docs/architecture/auto.md,
 * "Backups").
 */

import { lateSuffix, type NamedBackup, resumedSuffix, shortHash } from "../../decide/backup-name.ts";
import { originOf } from "../../decide/restore.ts";
import type { BackupView, Lineage } from "../../decide/types.ts";
import type { BackupsPolicy } from "../../setup/policy.ts";
import { changesSuffix, foldNamesOf } from "../changes/names.ts";
import {
  alternativesOf,
  type Conflict,
  conflictsOfRestorable,
  isOfLine,
  lackedBackups,
  latestChoice,
  openConflicts,
} from "./descent.ts";
import {
  type BackupHistory,
  type ClusterHistory,
  clustersWithRestore,
  compareRanks,
  hasRunWithRestore,
  highestRank,
  isDismissed,
  lastStateOf,
  latestPeriodic,
  markersAmong,
  parseBackupHistory,
  restorableCluster,
  withMarkers,
} from "./history.ts";
import type { BackupListing } from "./listing.ts";
import { formatMarker, type Marker } from "./markers.ts";
import type { RecentLimits, RecentStates } from "./recent-states.ts";
import { expiredMarkers, intervalBackups, retentionOf } from "./retention.ts";

export interface AssessOptions extends Pick<BackupsPolicy, "series" | "isAlone" | "successors" | "conflicts"> {
  readonly restore: boolean;
  readonly keep: number;
  readonly everyMs: number;
  /** The cluster that the instance is founding. Its own origin marker does not count as a change. */
  readonly foundingId: string | null;
  /** Null unless the instance has a node. */
  readonly member: AssessedMember | null;
}

export interface AssessedMember {
  readonly clusterId: string;
  readonly lineage: Lineage | undefined;
  readonly nodeId: string;
  readonly voters: readonly string[];
  /** The node's current keep-alive file. */
  readonly alive: string | null;
  /** The files that have been listed for so long that their writer must have gone. */
  readonly stale: ReadonlySet<string>;
  readonly recent: RecentLimits;
}

export interface Assessment {
  readonly history: BackupHistory;
  /** The two clusters that an operator has to choose from; null if there is no conflict. */
  readonly conflict: readonly ClusterHistory[] | null;
  readonly founding: FoundingAssessment;
  /** Null unless the instance has a node. */
  readonly member: MemberAssessment | null;
}

export interface FoundingAssessment extends Pick<BackupView, "names" | "resumed"> {
  /** The cluster that has made these backups. */
  readonly parent: ClusterHistory | undefined;
  /** Whether only an explicit `restore` may start from them, because that cluster ran without `restore`. */
  readonly needsExplicitRestore: boolean;
  /** Whether they are files of release 0.4 from the series of instances with peers. */
  readonly isBorrowed: boolean;
  /** The most advanced backup of an instance that ran alone, if it is newer than these. */
  readonly newerAlone: NamedBackup | undefined;
  /** The latest cluster that has run alone with `restore`, and has a backup or continues one. */
  readonly loneApp: LoneApp | undefined;
  /** Whether a cluster of the series has run with `restore`, or has no backup and so may be about to. */
  readonly mayBeInUse: boolean;
  readonly highestRank: number;
  readonly isEmpty: boolean;
  /** Changes with every file that another cluster adds or removes, except for the fold of a listed change file. */
  readonly fingerprint: string;
}

interface LoneApp {
  readonly cluster: ClusterHistory;
  readonly backup: NamedBackup;
  readonly isDismissed: boolean;
}

export interface MemberAssessment {
  readonly cluster: ClusterHistory;
  /** The latest other cluster that may have acknowledged writes after this one. */
  readonly successor: ClusterHistory | undefined;
  /** The successor that keeps a stopped node from starting. The policy may count only those of its own line. */
  readonly blockingSuccessor: ClusterHistory | undefined;
  /** A later cluster of release 0.4 that has left only a marker. */
  readonly suspectedSuccessor: ClusterHistory | undefined;
  /** The origin markers of later foundings that have neither started nor withdrawn. */
  readonly foundings: readonly string[];
  /** Whether an operator has chosen another cluster over this one. */
  readonly isRejected: boolean;
  /** The backups of earlier clusters with writes that this one may lack, unless an operator has dismissed them. */
  readonly lacked: readonly NamedBackup[];
  /**
   * The backup from which the time until the next interval's backup counts.
   *
   * Intervals are counted off from the oldest backup. With `keep: 1`, that is a recent state, and another one each hour.
   * Each new backup would make one due a day later, even in an idle cluster. So with recent states, the latest one counts.
   */
  readonly intervalStart: NamedBackup | undefined;
  /** The missing markers: the cluster's `.origin` and `.started`, this node's `.resumed`, and what a voter reports. */
  readonly missing: Readonly<Record<"origin" | "started" | "resumed" | "reports", readonly string[]>>;
  readonly expired: readonly string[];
  readonly recent: RecentStates;
}

export function assess(listing: BackupListing, options: AssessOptions): Assessment {
  const history = parseBackupHistory(listing.names);
  const [conflict] = conflictsOf(history, options);
  return {
    history,
    conflict: conflict === undefined ? null : alternativesOf(history, conflict),
    founding: assessFounding(history, listing, options),
    member: options.member && assessMember(history, listing, options, options.member),
  };
}

function conflictsOf(history: BackupHistory, { conflicts }: AssessOptions): Conflict[] {
  return conflicts === "restorable" ? conflictsOfRestorable(history) : openConflicts(history);
}

function assessFounding(
  own: BackupHistory,
  listing: BackupListing,
  { isAlone, foundingId }: AssessOptions,
): FoundingAssessment {
  const counted = own.markers.filter(({ clusterId }) => clusterId !== foundingId && own.clusters.has(clusterId));
  const history = counted.length === own.markers.length ? own : withMarkers(own, counted);
  const names = [...history.names];
  const other = parseBackupHistory(listing.otherSeries);
  const isBorrowed = isAlone && restorableCluster(history) === undefined;
  const source = isBorrowed ? partWithoutOrigins(other) : history;
  const parent = restorableCluster(source);
  const shown = shownBackups(source, parent);
  const alone = isAlone ? undefined : restorableCluster(other)?.backups[0];
  return {
    names: shown.names,
    resumed: isBorrowed && names.length > 0 ? shown.names : shown.resumed,
    parent,
    needsExplicitRestore: parent !== undefined && !hasRunWithRestore(source, parent),
    isBorrowed: isBorrowed && parent !== undefined,
    newerAlone: alone !== undefined && alone.timeMs > (parent?.backups[0]?.timeMs ?? 0) ? alone : undefined,
    loneApp: loneAppOf(isAlone ? history : other),
    mayBeInUse:
      clustersWithRestore(history).length > 0 || history.clusters.values().some(({ backups }) => backups.length === 0),
    highestRank: Math.max(highestRank(history), highestRank(source)),
    isEmpty: names.length === 0 && parent === undefined,
    fingerprint: shortHash(withoutFolds(names).sort().join() + (listing.hidden || "")),
  };
}

function loneAppOf(history: BackupHistory): LoneApp | undefined {
  for (const cluster of clustersWithRestore(history)) {
    const backup = lastStateOf(history, cluster);
    if (backup !== undefined) return { cluster, backup, isDismissed: isDismissed(history, backup) };
  }
  return undefined;
}

/** A founding uploads its fold after the wait for a quiet destination, which must not start again. */
function withoutFolds(names: readonly string[]): string[] {
  const folds = new Set(names.filter((name) => name.endsWith(changesSuffix)).flatMap((name) => foldNamesOf({ name })));
  return names.filter((name) => !folds.has(name));
}

/** The files of the clusters that only release 0.4 has run. */
function partWithoutOrigins({ names, markers }: BackupHistory): BackupHistory {
  const newer = new Set(markers.filter(({ kind }) => kind !== "started").map(({ clusterId }) => clusterId));
  return parseBackupHistory([...names].filter((name) => !name.split(/[.-]/).some((field) => newer.has(field))));
}

/** The cluster's most advanced backup, and the latest final backup of each of its nodes. */
function shownBackups(
  history: BackupHistory,
  cluster: ClusterHistory | undefined,
): Pick<BackupView, "names" | "resumed"> {
  const shown = (cluster?.backups ?? []).filter(({ final }, at) => at === 0 || final !== null);
  const backups = [...new Map(shown.toReversed().map((backup) => [backup.final?.node, backup])).values()];
  const [latest] = history.clusters.values();
  const resumed = backups.filter((backup) => latest !== cluster || hasResumed(history, backup));
  return { names: backups.map(({ name }) => name), resumed: resumed.map(({ name }) => name) };
}

/** The tags of the nodes that have not started again since their latest final backup. */
export function stoppedVoters(history: BackupHistory, { backups }: ClusterHistory): string[] {
  const latest = new Map(backups.toReversed().map((backup) => [backup.final?.node, backup]));
  return [...latest].flatMap(([node, backup]) => (node === undefined || hasResumed(history, backup) ? [] : [node]));
}

/**
 * Whether the node has started again since this final backup. It cannot mark a backup that arrives after its start, but
 * its keep-alive file then has a later time, by its own clock.
 */
function hasResumed({ names, markers }: BackupHistory, { name, clusterId, final, timeMs }: NamedBackup): boolean {
  const isLater = (marker: Marker): boolean =>
    marker.kind === "alive" && marker.clusterId === clusterId && marker.node === final?.node && marker.count > timeMs;
  return names.has(name + resumedSuffix) || markers.some(isLater);
}

function assessMember(
  listed: BackupHistory,
  listing: BackupListing,
  options: AssessOptions,
  member: AssessedMember,
): MemberAssessment {
  const { series, restore, keep, everyMs } = options;
  const node = shortHash(member.nodeId);
  const { origin, started } = missingMarkers(listed, series, member);
  const missing = markersAmong([...origin, ...started]);
  const history = missing.length === 0 ? listed : withMarkers(listed, [...listed.markers, ...missing]);
  const cluster = history.clusters.get(member.clusterId) ?? unlistedCluster(member);
  const later = [...history.clusters.values()].filter((other) => compareRanks(other, cluster) > 0);
  const successors = later.filter((other) => other.hasRun && !isOnlyMarked(other));
  const [successor] = successors;
  const contested = new Set(conflictsOf(history, options).flatMap(({ earlier, later: other }) => [earlier, other]));
  const laterById = new Map(later.map((other) => [other.clusterId, other]));
  const isEarlier = ({ clusterId }: NamedBackup): boolean => !laterById.has(clusterId);
  const lacked = lackedBackups(history, cluster);
  const all = [...history.clusters.values()].flatMap(({ backups }) => backups);
  const lackedSet = new Set(lacked);
  const included = all.filter((backup) => !lackedSet.has(backup));
  // While an operator may still choose another cluster, its older backups stay too.
  const prunable = successor === undefined && contested.size === 0 ? included : cluster.backups;
  const intervals = intervalBackups(prunable, everyMs);
  const unmarked = (backups: readonly NamedBackup[], suffix: string): string[] =>
    backups.map(({ name }) => name + suffix).filter((name) => !history.names.has(name));
  const ownFinals = cluster.backups.filter(({ final }) => final?.node === node);
  const pruner = { ...member, cluster, node, voters: member.voters.map(shortHash), keep, everyMs, contested };
  const latest = latestPeriodic(cluster);
  const { expired, recent } = retentionOf(history, prunable, pruner);
  return {
    cluster,
    successor,
    blockingSuccessor:
      options.successors === "ownLine" ? successors.find((other) => isOfLine(history, other, member)) : successor,
    suspectedSuccessor: later.find(isOnlyMarked),
    foundings: history.markers
      .filter(({ clusterId }) => laterById.get(clusterId)?.hasRun === false)
      .map(({ name }) => name),
    isRejected: latestChoice(history) > cluster.rank,
    lacked: lacked.filter((backup) => isEarlier(backup) && !isDismissed(history, backup)),
    intervalStart: member.recent.bytes > 0 ? latest : intervals[0],
    missing: {
      origin,
      started: restore ? started : [],
      resumed: restore ? unmarked(ownFinals, resumedSuffix) : [],
      reports: [
        ...conflictMarkers(history, series, cluster, successor),
        ...unmarked(lacked.filter(isEarlier), lateSuffix),
      ],
    },
    expired: [
      ...expired.map(({ name }) => name),
      ...(latest === undefined ? [] : listing.ownOlder.slice(Math.max(0, keep - intervals.length))),
      ...expiredMarkers(history, included, pruner),
    ],
    recent,
  };
}

function isOnlyMarked({ hasRun, origin, backups, rank, generation }: ClusterHistory): boolean {
  return hasRun && origin === undefined && backups.length === 0 && rank === generation;
}

/** The origin marker and the start marker of the member's cluster, unless they are listed. */
export function missingMarkers(
  { clusters, markers }: BackupHistory,
  series: string,
  { clusterId, lineage }: Pick<AssessedMember, "clusterId" | "lineage">,
): Record<"origin" | "started", string[]> {
  if (lineage === undefined) return { origin: [], started: [] };
  const has = (kind: string): boolean => markers.some((one) => one.kind === kind && one.clusterId === clusterId);
  const { generation } = has("origin") ? (clusters.get(clusterId) ?? lineage) : lineage;
  const origin = has("origin") ? undefined : originOf(lineage);
  return {
    origin: origin === undefined ? [] : [formatMarker(series, { kind: "origin", generation, clusterId, origin })],
    started: has("started") ? [] : [formatMarker(series, { kind: "started", generation, clusterId })],
  };
}

/** A cluster that release 0.3 has founded, before its first backup. */
function unlistedCluster({ clusterId }: AssessedMember): ClusterHistory {
  return { clusterId, generation: 0, rank: 0, origin: undefined, hasRun: true, backups: [], abandoned: [] };
}

function conflictMarkers(
  history: BackupHistory,
  series: string,
  { clusterId }: ClusterHistory,
  successor: ClusterHistory | undefined,
): string[] {
  if (successor === undefined || successor.rank <= latestChoice(history)) return [];
  const name = formatMarker(series, {
    kind: "conflict",
    generation: successor.rank,
    clusterId,
    otherId: successor.clusterId,
  });
  return history.names.has(name) ? [] : [name];
}
