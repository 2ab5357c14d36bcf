/**
 * @module
 * What `balsa backups list` prints about the history of a series.
 */

import { type Chain, chainFrom, changesOf } from "../../auto/backups/changes/chain.ts";
import { foundingChain } from "../../auto/backups/changes/fold-plan.ts";
import { alternativesOf, lackedBackups, openConflicts } from "../../auto/backups/history/descent.ts";
import {
  type BackupHistory,
  type ClusterHistory,
  currentCluster,
  hasRunWithRestore,
  isDismissed,
  latestPeriodic,
  parentIds,
  restorableCluster,
} from "../../auto/backups/history/history.ts";
import type { NamedBackup } from "../../auto/decide/backup-name.ts";

interface BackupReport {
  readonly file: string;
  readonly time: string;
  readonly term: number;
  readonly index: number;
  readonly final: boolean;
}

/** A chain of change files, and the state that its last file reaches. */
interface ChangesReport {
  /** The periodic backup that it continues. */
  readonly base: string;
  readonly files: number;
  readonly time: string;
  readonly term: number;
  readonly index: number;
  readonly revision: number;
}

interface ClusterReport {
  readonly clusterId: string;
  readonly generation: number;
  /** Whether a file shows that. An earlier cluster may have run without it, because its files are pruned. */
  readonly hasRun: boolean;
  /** False for a cluster of release 0.4, whose parent is unknown. */
  readonly hasRecord: boolean;
  /** `complete` tells whether a majority of the parent's voters had saved final backups. */
  readonly parent: {
    readonly clusterId: string;
    readonly term: number;
    readonly index: number;
    readonly complete: boolean;
  } | null;
  readonly backups: readonly BackupReport[];
  readonly changes?: ChangesReport;
}

/** The output of `--json`. */
export interface HistoryReport {
  readonly clusters: readonly ClusterReport[];
  readonly current: string | null;
  /** The backup that a founding would restore. Null if there is none, or if a conflict is open. */
  readonly restores: string | null;
  /** Present if a founding would fold these changes, and restore the result in place of `restores`. */
  readonly folds?: ChangesReport;
  /** Present if the cluster of `restores` ran without `restore`. A founding then waits, unless its `restore` is explicit. */
  readonly needsExplicitRestore?: true;
  /** The backups that may hold writes which the current cluster lacks. */
  readonly lacked: readonly { readonly file: string; readonly dismissed: boolean }[];
  /** For each open conflict, the ids of the clusters to choose from. */
  readonly conflicts: readonly (readonly string[])[];
}

export function historyReportOf(history: BackupHistory): HistoryReport {
  const current = currentCluster(history);
  const parents = parentIds(history);
  const pairs = openConflicts(history).map((conflict) => alternativesOf(history, conflict).map((one) => one.clusterId));
  const lacked = current === undefined ? [] : lackedBackups(history, current);
  const clusters = [...history.clusters.values()];
  const folds = pairs.length > 0 ? undefined : changesReportOf(foundingChain(history.names));
  const restorable = pairs.length > 0 ? undefined : restorableCluster(history);
  return {
    clusters: clusters.map((cluster) => clusterReportOf(history, cluster, parents.has(cluster.clusterId))),
    current: current?.clusterId ?? null,
    restores: restorable?.backups[0]?.name ?? null,
    ...(folds && { folds }),
    ...(restorable && !hasRunWithRestore(history, restorable) && { needsExplicitRestore: true }),
    lacked: lacked.map((backup) => ({ file: backup.name, dismissed: isDismissed(history, backup) })),
    // Several files may record one conflict.
    conflicts: [...new Map(pairs.map((pair) => [pair.toSorted().join(), pair])).values()],
  };
}

/** A parent has run, even if its start marker and its backups have been pruned since. */
function clusterReportOf({ names }: BackupHistory, cluster: ClusterHistory, isParent: boolean): ClusterReport {
  const { clusterId, generation, hasRun, origin, backups } = cluster;
  const parent = origin?.parent ?? null;
  const base = latestPeriodic(cluster);
  const changes = base && changesReportOf(chainFrom(base, changesOf(names, clusterId).files));
  return {
    clusterId,
    generation,
    hasRun: hasRun || isParent,
    hasRecord: origin !== undefined,
    parent: parent && {
      clusterId: parent.clusterId,
      term: parent.term,
      index: parent.index,
      complete: parent.isComplete,
    },
    backups: backups.map(backupReportOf),
    ...(changes && { changes }),
  };
}

function changesReportOf(chain: Chain | null): ChangesReport | undefined {
  const last = chain?.files.at(-1);
  if (chain === null || last === undefined) return undefined;
  const { timeMs, term, index, revision } = last;
  const time = new Date(timeMs).toISOString();
  return { base: chain.base.name, files: chain.files.length, time, term, index, revision };
}

function backupReportOf({ name, timeMs, term, index, final }: NamedBackup): BackupReport {
  return { file: name, time: new Date(timeMs).toISOString(), term, index, final: final !== null };
}

/** `flags` select the series in the commands that the lines suggest. */
export function reportLines(report: HistoryReport, flags: string): string[] {
  const { clusters, current, lacked, conflicts } = report;
  const lines = clusters.flatMap((cluster) => [...clusterLines(cluster, cluster.clusterId === current), ""]);
  lines.push(describeNextFounding(report));
  if (lacked.length > 0) lines.push("", "These backups may hold writes that the current cluster lacks:");
  for (const { file, dismissed } of lacked) lines.push(`  ${file}${dismissed ? " (dismissed)" : ""}`);
  if (lacked.some(({ dismissed }) => !dismissed)) lines.push(`To end the alarm: balsa backups dismiss FILE ${flags}`);
  for (const ids of conflicts) {
    lines.push("", "Each of two clusters may hold writes that the other lacks. Choose one:");
    lines.push(...ids.map((id) => `  balsa backups choose ${id} ${flags}`));
  }
  return lines;
}

export function describeNextFounding({ restores, folds, needsExplicitRestore, conflicts }: HistoryReport): string {
  if (conflicts.length > 0) return "A founding would wait until a cluster is chosen.";
  if (needsExplicitRestore)
    return `The cluster ran without backups.restore. Only with BALSA_BACKUP_RESTORE=true would a founding restore ${restores}`;
  if (folds !== undefined) return `A founding would restore the changes up to ${folds.time}, on top of ${folds.base}`;
  return restores === null ? "There is no backup to restore." : `A founding would restore ${restores}`;
}

function clusterLines(cluster: ClusterReport, isCurrent: boolean): string[] {
  const { clusterId, generation, hasRun, backups, changes } = cluster;
  const backupLines = backups.map(
    ({ file, time, term, index, final }) =>
      `  ${final ? "final backup" : "backup"} of ${time}, at term ${term}, index ${index}\n    ${file}`,
  );
  return [
    `cluster ${clusterId}, generation ${generation}${isCurrent ? " (current)" : ""}${hasRun ? "" : " (no file shows a start)"}`,
    `  parent: ${parentText(cluster)}`,
    ...(changes === undefined ? [] : [changesLine(changes)]),
    ...(backupLines.length === 0 ? ["  no backups"] : backupLines),
  ];
}

function changesLine({ files, time, term, index }: ChangesReport): string {
  return `  changes up to ${time}, at term ${term}, index ${index}, in ${files} ${files === 1 ? "file" : "files"}`;
}

function parentText({ hasRecord, parent }: ClusterReport): string {
  if (parent === null) return hasRecord ? "none" : "not recorded";
  const { clusterId, term, index, complete } = parent;
  return `${clusterId} at term ${term}, index ${index}, ${complete ? "with" : "without"} final backups of a majority`;
}
