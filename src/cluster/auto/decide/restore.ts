/**
 * @module
 * Which backup a founding starts from, and who loads it (docs/architecture/auto.md). Each instance shows what its
 * destination holds, and all derive the same plan from that.
 */

import {
  compareProgress,
  formatStartMarker,
  type NamedBackup,
  parseBackupName,
  parseStartMarker,
  rankBackups,
  resumedSuffix,
  tagOf,
} from "./backup-name.ts";
import type { BackupSight, Founding, InstanceRecord, InstanceStatus, Lineage, Situation } from "./instance.ts";
import { votersMax } from "./instance.ts";

/** How long a founding waits for the final backups that are missing. */
export const uploadWaitMs = 30_000;

export interface RestorePlan {
  readonly backup: NamedBackup;
  /** The ids of the instances that load it, in order. They are the first voters. */
  readonly holders: readonly string[];
  /** Whether a majority of the last voters has saved a final backup, so that no acknowledged write is missing. */
  readonly isComplete: boolean;
}

type Viewer = Pick<InstanceStatus, "id" | "httpAddr" | "backups">;

/** Null if no instance sees a backup. */
export function restorePlan(situation: Situation, peers: readonly Viewer[]): RestorePlan | null {
  const all = viewersOf(situation, peers);
  const ranked = rankBackups(all.flatMap(({ backups }) => backups?.names ?? []));
  const [backup] = ranked;
  if (backup === undefined) return null;
  const holders = all.filter(({ backups }) => backups?.names.includes(backup.name)).map(({ id }) => id);
  const resumed = all.flatMap(({ backups }) => backups?.resumed ?? []);
  const saved = ranked
    .filter(({ name, clusterId }) => clusterId === backup.clusterId && !resumed.includes(name))
    .map(({ final }) => final?.node);
  const voters = backup.final?.voters ?? [];
  const isComplete = voters.filter((voter) => saved.includes(voter)).length * 2 > voters.length;
  return { backup, holders: holders.sort().slice(0, votersMax), isComplete };
}

/** Why the backups allow no founding yet; null if they do, or if this instance restores none. */
export function obstacleToRestore(situation: Situation, peers: readonly Viewer[]): string | null {
  if (situation.backups === undefined) return null;
  const all = viewersOf(situation, peers);
  for (const { httpAddr, backups } of all)
    if (typeof backups?.obstacle === "string") return `${httpAddr} ${backups.obstacle}`;
  const plan = restorePlan(situation, peers);
  if (plan === null) return null;
  const { backup, holders, isComplete } = plan;
  const other = all.find(({ backups }) => backups === undefined);
  if (other !== undefined) return `${other.httpAddr} lacks backups.restore, and would not start from ${backup.name}`;
  const loading = all.find(({ id, backups }) => holders.includes(id) && backups?.verified !== backup.name);
  if (loading !== undefined) return `${loading.httpAddr} is fetching the backup ${backup.name}`;
  if (isComplete || situation.backups.hasWaited) return null;
  return `no majority of the last voters has saved a final backup, and uploads get ${uploadWaitMs / 1_000} s to finish`;
}

/** Whether the proposal starts from a backup at least as advanced as all that this instance sees, and can load it. */
export function acceptsOrigin({ backups, record }: Situation, { voters, lineage }: Founding): boolean {
  const name = lineage?.restore?.backup ?? null;
  if (backups === undefined) return name === null;
  const [best] = rankBackups(backups.names);
  const offered = name === null ? null : parseBackupName(name);
  if (offered === null) return best === undefined;
  if (voters.some(({ id }) => id === record.id) && backups.verified !== name) return false;
  const [first] = rankBackups([...backups.names, offered.name]).filter((each) => each.name === name);
  return best === undefined || (first !== undefined && compareProgress(first, best) >= 0);
}

/** The lineage of a cluster that is founded now. */
export function foundedLineage({ backups, wallMs }: Situation, plan: RestorePlan | null): Lineage {
  if (plan === null) {
    const generation = generationAfter(0, wallMs);
    const restore = { backup: null, isComplete: true, startMs: wallMs };
    return { line: generation, generation, ...(backups !== undefined && { restore }) };
  }
  const { backup, isComplete } = plan;
  const restore = { backup: backup.name, isComplete, startMs: wallMs };
  return { line: backup.line, generation: generationAfter(backup.generation, wallMs), restore };
}

/** The lineage of a cluster that replaces another through `balsa recover`. */
export function recoveredLineage(replaced: Lineage | undefined, wallMs: number): Lineage {
  return { line: replaced?.line ?? 0, generation: generationAfter(replaced?.generation ?? 0, wallMs) };
}

/** The clock lifts it above earlier clusters that the instance has no record of. */
function generationAfter(known: number, wallMs: number): number {
  return Math.max(known + 1, wallMs);
}

/** What an instance shows of a listing: the most advanced backup, and its cluster's final ones. */
export function shownBackups(files: readonly string[]): Pick<BackupSight, "names" | "resumed"> {
  const ranked = rankBackups(files);
  const isShown = ({ clusterId, final }: NamedBackup, at: number): boolean =>
    at === 0 || (final !== null && clusterId === ranked[0]?.clusterId);
  // A node may have saved many. Its latest is enough.
  const latest = new Map(
    ranked
      .filter(isShown)
      .reverse()
      .map(({ name, final }) => [final?.node, name]),
  );
  const names = [...latest.values()];
  const [best] = ranked;
  const isSucceeded = files
    .flatMap((file) => parseStartMarker(file) ?? [])
    .some(({ clusterId, generation }) => clusterId !== best?.clusterId && generation > (best?.generation ?? 0));
  return { names, resumed: names.filter((name) => isSucceeded || files.includes(name + resumedSuffix)) };
}

/**
 * The empty files to write before a node starts. They outdate its own final backups, and those of all earlier clusters,
 * which may arrive at any later time.
 */
export function markersAtStart(
  files: readonly string[],
  { name, stage }: InstanceRecord,
  node: { readonly id: string; readonly clusterId: string },
): string[] {
  const { clusterId } = node;
  const own = rankBackups(files).filter((each) => each.clusterId === clusterId && each.final?.node === tagOf(node.id));
  const resumed = own.map((backup) => backup.name + resumedSuffix);
  const lineage = stage.kind === "settled" && stage.clusterId === clusterId ? stage.lineage : undefined;
  if (lineage === undefined || files.some((file) => parseStartMarker(file)?.clusterId === clusterId)) return resumed;
  return [...resumed, formatStartMarker(name, { clusterId, generation: lineage.generation })];
}

function viewersOf({ record, options, backups }: Situation, peers: readonly Viewer[]): Viewer[] {
  return [{ id: record.id, httpAddr: options.httpAddr, ...(backups && { backups }) }, ...peers];
}
