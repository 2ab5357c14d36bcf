/**
 * @module
 * Which backups a cluster may delete, as a pure function of a listing.
 */

import {
  compareProgress,
  lateSuffix,
  type NamedBackup,
  parseStartMarker,
  rankBackups,
  resumedSuffix,
} from "../decide/backup-name.ts";
import type { Lineage } from "../decide/instance.ts";

export interface Pruner {
  readonly clusterId: string;
  readonly lineage: Lineage | undefined;
  /** The tags of the voter that prunes, and of all current voters. */
  readonly node: string;
  readonly voters: readonly string[];
  readonly keep: number;
}

/**
 * The names to delete. `names` are all files of the series. `older` are this cluster's backups of release 0.3, newest
 * first. Nothing is deleted before the cluster has a periodic backup.
 */
export function expiredBackups(names: readonly string[], older: readonly string[], pruner: Pruner): string[] {
  const { clusterId, node, voters, keep } = pruner;
  const ranked = rankBackups(names);
  const latest = ranked.find((backup) => backup.clusterId === clusterId && backup.final === null);
  if (latest === undefined) return [];
  const late = lateBackups(names, pruner.lineage);
  const isLate = (backup: NamedBackup): boolean =>
    late.includes(backup.name) || names.includes(backup.name + lateSuffix);
  const isOwnFinal = (backup: NamedBackup): boolean => backup.clusterId === clusterId && backup.final?.node === node;
  // This voter runs again, so its final backup no longer shows that it has stopped acknowledging.
  const outdated = ranked.filter((backup) => isOwnFinal(backup) && compareProgress(latest, backup) >= 0);
  const groups = groupsOf(
    ranked.filter((backup) => backup.generation <= latest.generation && !isLate(backup) && !outdated.includes(backup)),
  );
  const lastOfLine = (line: number): unknown => groups.find(([first]) => first?.line === line);
  const isKept = (backup: NamedBackup, group: readonly NamedBackup[]): boolean =>
    backup === latest ||
    (backup.line !== latest.line && lastOfLine(backup.line) === group) ||
    (backup.clusterId === clusterId && backup.final !== null && voters.includes(backup.final.node));
  const expired = groups.slice(keep).flatMap((group) => group.filter((backup) => !isKept(backup, group)));
  const files = [...outdated, ...expired].map(({ name }) => name);
  const remaining = names.filter((name) => !files.includes(name));
  // Last, because a final backup without its marker would count as evidence again.
  const markers = names.filter(
    (name) => name.endsWith(resumedSuffix) && !remaining.includes(name.slice(0, -resumedSuffix.length)),
  );
  const starts = names.filter((name) => {
    const start = parseStartMarker(name);
    return start !== null && start.clusterId !== clusterId && start.generation < latest.generation;
  });
  return [...files, ...older.slice(Math.max(0, keep - groups.length)), ...markers, ...starts];
}

/** The backups of earlier clusters that may have acknowledged writes which this cluster's founding lacked. */
export function lateBackups(names: readonly string[], lineage: Lineage | undefined): string[] {
  if (lineage?.restore === undefined) return [];
  const { backup, isComplete } = lineage.restore;
  const ranked = rankBackups(backup === null ? names : [...names, backup]);
  const restored = ranked.find(({ name }) => name === backup);
  // After a majority of final backups, another voter's log can add only entries that were never committed.
  const isSurplus = ({ clusterId, final }: NamedBackup): boolean =>
    isComplete && final !== null && clusterId === restored?.clusterId;
  return ranked
    .filter((each) => each.generation < lineage.generation && !isSurplus(each))
    .filter((each) => restored === undefined || compareProgress(each, restored) > 0)
    .map(({ name }) => name);
}

/** The final backups of one stop count as one backup: only together do they show that nothing was lost. */
function groupsOf(ranked: readonly NamedBackup[]): NamedBackup[][] {
  const groups = new Map<string, NamedBackup[]>();
  for (const backup of ranked) {
    const key = backup.final === null ? backup.name : backup.clusterId;
    groups.set(key, [...(groups.get(key) ?? []), backup]);
  }
  return [...groups.values()];
}
