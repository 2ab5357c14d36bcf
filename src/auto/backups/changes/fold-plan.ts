/**
 * @module
 * Which change files to fold, and onto which backup (docs/architecture/auto.md, "Folding"). A plan depends only on
 * names, so that instances which fold at once upload the same file.
 */

import { abandonedSuffix, type NamedBackup } from "../../decide/backup-name.ts";
import { comparePositions, type LogPosition } from "../../decide/types.ts";
import {
  ancestry,
  type BackupHistory,
  type ClusterHistory,
  compareRanks,
  isDismissed,
  latestPeriodic,
  parseBackupHistory,
  restorableCluster,
} from "../history/history.ts";
import { allChanges, type Chain, chainFrom, changesOf, endOf } from "./chain.ts";
import { foldNameOf, foldNamesOf, type NamedChanges, plainFoldNameOf } from "./names.ts";

type Names = ReadonlySet<string>;

const none: Names = new Set();

/**
 * The chain that a founding would fold, given the names of one series. Null if it would restore a backup as it is, or
 * none. Open conflicts are not considered.
 */
export function foundingChain(names: Iterable<string>, unusable: Names = none): Chain | null {
  const history = parseBackupHistory(names);
  const cluster = restorableCluster(history);
  return cluster === undefined ? null : chainAhead(history.names, cluster, unusable);
}

/** The cluster's chain, if it ends beyond all its backups. At the same position a final backup wins: it has the tokens. */
export function chainAhead(names: Names, cluster: ClusterHistory, unusable: Names): Chain | null {
  const chain = periodicChain(names, cluster, unusable);
  const [best] = cluster.backups;
  return chain !== null && best !== undefined && comparePositions(endOf(chain), best) > 0 ? chain : null;
}

/** A final backup is no base, because it may end in entries that were never committed. Null without a file to fold. */
function periodicChain(names: Names, cluster: ClusterHistory, unusable: Names): Chain | null {
  const base = latestPeriodic(cluster);
  if (base === undefined || unusable.has(base.name)) return null;
  // No restore would take such a fold, so it would be made again and again.
  const isAbandoned = (file: NamedChanges): boolean =>
    foldNamesOf(file).some((fold) => names.has(fold + abandonedSuffix));
  const files = changesOf(names, cluster.clusterId).files.filter((one) => !unusable.has(one.name) && !isAbandoned(one));
  const chain = chainFrom(base, files);
  return chain.files.length === 0 ? null : chain;
}

/** The name of the backup that results from the chain. */
export function foldOf({ base, files, isAbandoned }: Chain): string {
  const last = files.at(-1);
  if (last === undefined) return base.name;
  return isAbandoned === true ? plainFoldNameOf(last) : foldNameOf(last);
}

/** The cluster's change files that end after this position, unless they are abandoned. The least advanced first. */
export function changesBeyond(names: Names, clusterId: string, end: LogPosition): NamedChanges[] {
  return changesOf(names, clusterId).files.filter((file) => comparePositions(file, end) > 0);
}

/** Change files of one history, with writes that the current cluster lacks, and that no periodic backup holds. */
export interface LackedChanges {
  /** The least advanced first. */
  readonly files: readonly NamedChanges[];
  /** Null if no usable backup leads to any of them. */
  readonly chain: Chain | null;
  readonly isAbandoned: boolean;
  /** Whether a backup reaches the last of them, and so raises the alarm. */
  readonly isReached: boolean;
}

/** Those of the highest rank first. */
export function lackedChanges(history: BackupHistory, own: ClusterHistory, unusable: Names): LackedChanges[] {
  const withChanges = new Set(allChanges(history.names).map(({ clusterId }) => clusterId));
  if (withChanges.size === 0) return [];
  const included = new Map(ancestry(history, own).map(({ origin }) => [origin?.parent?.clusterId, origin?.parent]));
  return [...history.clusters.values()]
    .filter((cluster) => withChanges.has(cluster.clusterId) && compareRanks(cluster, own) <= 0)
    .flatMap((cluster) => [
      abandonedChanges(history, cluster, unusable),
      cluster.clusterId === own.clusterId
        ? null
        : lateChanges(history, cluster, included.get(cluster.clusterId), unusable),
    ])
    .filter((lacked) => lacked !== null);
}

function lateChanges(
  history: BackupHistory,
  cluster: ClusterHistory,
  included: LogPosition | null | undefined,
  unusable: Names,
): LackedChanges | null {
  const held = [included, latestPeriodic(cluster)];
  const files = changesOf(history.names, cluster.clusterId).files.filter(
    (file) => held.every((end) => !end || comparePositions(file, end) > 0) && !isDismissed(history, file),
  );
  const chain = files.length === 0 ? null : periodicChain(history.names, cluster, unusable);
  return lackedAmong(files, chain, cluster.backups, false);
}

function abandonedChanges(history: BackupHistory, cluster: ClusterHistory, unusable: Names): LackedChanges | null {
  const { files: unmarked, abandoned: marked } = changesOf(history.names, cluster.clusterId);
  const periodic = cluster.abandoned.filter(({ final }) => final === null);
  // Positions recur after each rollback, so the time tells an earlier rollback's backup from this one's.
  const isHeld = (file: NamedChanges): boolean =>
    periodic.some((backup) => comparePositions(backup, file) >= 0 && backup.timeMs >= file.timeMs);
  const files = marked.filter((file) => !isHeld(file) && !isDismissed(history, file));
  if (files.length === 0) return null;
  const usable = files.filter(({ name }) => !unusable.has(name));
  const bases = periodic.filter(({ name }) => !unusable.has(name));
  const continued = bases.map((base) => chainFrom(base, usable)).find((one) => one.files.length > 0);
  const bridges = unmarked.filter(({ name }) => !unusable.has(name));
  const chain = continued ?? bridgedChain(cluster, bridges, usable);
  const isUsable = chain !== null && !unusable.has(chain.base.name);
  return lackedAmong(files, isUsable ? { ...chain, isAbandoned: true } : null, cluster.abandoned, true);
}

/** The two histories agree only up to the start of the first abandoned file. A later unmarked file is of the new one. */
function bridgedChain(
  { backups }: ClusterHistory,
  unmarked: readonly NamedChanges[],
  abandoned: readonly NamedChanges[],
): Chain | null {
  const shared = abandoned.reduce((min, { after }) => Math.min(min, after), Number.POSITIVE_INFINITY);
  const base = backups.find(({ final, index }) => final === null && index <= shared);
  return base === undefined
    ? null
    : chainFrom(base, [...unmarked.filter(({ index }) => index <= shared), ...abandoned]);
}

function lackedAmong(
  files: readonly NamedChanges[],
  chain: Chain | null,
  backups: readonly NamedBackup[],
  isAbandoned: boolean,
): LackedChanges | null {
  const last = files.at(-1);
  if (last === undefined) return null;
  const endName = chain?.files.at(-1)?.name;
  return {
    files,
    chain: files.some(({ name }) => name === endName) ? chain : null,
    isAbandoned,
    isReached: backups.some((backup) => comparePositions(backup, last) >= 0),
  };
}
