/**
 * @module
 * Which backup a founding starts from, and who loads it (docs/architecture/auto.md, "Restoring"). Each instance shows
 * what its destination holds, and all derive the same plan from that.
 */

import { votersMax } from "../../raft/members/policy.ts";
import { type NamedBackup, parseBackupName, rankBackups } from "./backup-name.ts";
import type { ClusterOrigin, InstanceStatus, Lineage, LogPosition, Parent, Situation } from "./types.ts";

/** For how long a destination must not change before a founding that lacks the final backups of a majority. */
export const quietMsMin = 30_000;

export interface RestorePlan {
  readonly backup: NamedBackup;
  /** The ids of the instances that load it, in order. They are the first voters. */
  readonly holders: readonly string[];
  /** Whether a majority of the last voters has saved a final backup, so that no acknowledged write is missing. */
  readonly isComplete: boolean;
}

export type Viewer = Pick<InstanceStatus, "id" | "httpAddr" | "backups">;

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

/** The lineage of a cluster that is founded now. Without `restore`, a founding knows nothing of its destination. */
export function foundedLineage({ destination, wallMs }: Situation, plan: RestorePlan | null): Lineage {
  const knownGeneration = Math.max(destination?.highestRank ?? 0, plan?.backup.generation ?? 0);
  const generation = generationAfter(knownGeneration, wallMs);
  const isComplete = plan?.isComplete ?? true;
  const parent = plan && parentAt(plan.backup, isComplete, destination?.parentHasOrigin === true);
  const lineage = { line: plan?.backup.line ?? generation, generation, origin: { parent, knownGeneration } };
  if (destination === undefined) return lineage;
  const { fingerprint } = destination;
  return { ...lineage, restore: { backup: plan?.backup.name ?? null, isComplete, startMs: wallMs, fingerprint } };
}

/** The lineage of a cluster that replaces another through `balsa recover`, or whose record was lost. */
export function recoveredLineage(replaced: Lineage | undefined, { recoveredFrom, wallMs }: Situation): Lineage {
  const generation = generationAfter(replaced?.generation ?? 0, wallMs);
  const lineage = { line: replaced?.line ?? 0, generation };
  if (recoveredFrom === undefined) return lineage;
  const parent = parentAt(recoveredFrom, false, replaced !== undefined && originOf(replaced) !== undefined);
  return { ...lineage, origin: { parent, knownGeneration: generation - 1 } };
}

/** The lineage of a cluster that continues the cluster of `backup` from `end`, and has all its acknowledged writes. */
export function replacementLineage({ destination, wallMs }: Situation, backup: NamedBackup, end: LogPosition): Lineage {
  const knownGeneration = Math.max(destination?.highestRank ?? 0, backup.generation);
  const parent = parentAt({ ...end, clusterId: backup.clusterId }, true, destination?.parentHasOrigin === true);
  return {
    line: backup.line,
    generation: generationAfter(knownGeneration, wallMs),
    origin: { parent, knownGeneration },
  };
}

/** The content of the cluster's origin marker. Release 0.4 has stored enough for it only in a founding with `restore`. */
export function originOf({ origin, restore, generation }: Lineage): ClusterOrigin | undefined {
  if (origin !== undefined || restore === undefined) return origin;
  const backup = parseBackupName(restore.backup ?? "");
  return { parent: backup && parentAt(backup, restore.isComplete, false), knownGeneration: generation - 1 };
}

function parentAt(
  { clusterId, term, index }: Pick<Parent, "clusterId" | "term" | "index">,
  isComplete: boolean,
  hasRecord: boolean,
): Parent {
  return { clusterId, term, index, isComplete, hasRecord };
}

/** The clock lifts it above earlier clusters that the instance does not know. */
function generationAfter(known: number, wallMs: number): number {
  return Math.max(known + 1, wallMs);
}

export function viewersOf({ record, options, backups }: Situation, peers: readonly Viewer[]): Viewer[] {
  return [{ id: record.id, httpAddr: options.httpAddr, ...(backups && { backups }) }, ...peers];
}
