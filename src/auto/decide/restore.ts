/**
 * @module
 * Which backup a founding starts from, and who loads it (docs/architecture/auto.md, "Restoring"). Each instance shows
 * what its destination holds, and all derive the same plan from that.
 */

import { votersMax } from "../../raft/members/policy.ts";
import { compareProgress, type NamedBackup, parseBackupName, rankBackups } from "./backup-name.ts";
import type {
  ClusterOrigin,
  FoundingProposal,
  InstanceStatus,
  Lineage,
  LogPosition,
  Parent,
  Situation,
} from "./types.ts";

/** For how long a destination must not change before a founding that lacks the final backups of a majority. */
export const quietMsMin = 30_000;

/** For a founding beside a cluster that still runs. */
export const inUseAdvice =
  "Stop that cluster first, or give a preview or another environment its own name or destination. If both have peers, you can also list them together";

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
  const inUse = plan?.isComplete === true || situation.backups.hasWaited ? null : describeQuietWait(situation);
  if (inUse !== null && situation.destination?.isInUse === true) return inUse;
  if (plan === null) return obstacleToEmptyStart(situation) ?? inUse;
  const { backup, holders } = plan;
  const other = all.find(({ backups }) => backups === undefined);
  if (other !== undefined) return `${other.httpAddr} lacks backups.restore, and would not start from ${backup.name}`;
  const loading = all.find(({ id, backups }) => holders.includes(id) && backups?.verified !== backup.name);
  if (loading !== undefined) return `${loading.httpAddr} is fetching the backup ${backup.name}`;
  return inUse;
}

function obstacleToEmptyStart({ options, destination }: Situation): string | null {
  if (destination?.isBackupRequired !== true) return destination?.lostData ?? null;
  return (
    `${destination.location} holds no backup of "${options.name}", and backups.required (BALSA_BACKUP_REQUIRED) ` +
    "forbids starting empty. Check the name and the destination, or put the backups there. For a first deploy, turn it off"
  );
}

function describeQuietWait({ options, destination }: Situation): string {
  const place = `the name "${options.name}" and the backups in ${destination?.location}`;
  if (destination?.isInUse === true)
    return `another cluster uses ${place}, and still runs or saves its final backups. ${inUseAdvice}`;
  return (
    `no majority of the last voters has saved a final backup, and uploads get ${quietMsMin / 1_000} s to finish. ` +
    `If another cluster uses ${place}, this one waits until it has stopped`
  );
}

/** Whether the proposal starts from a backup at least as advanced as all that this instance sees, and can load it. */
export function acceptsOrigin(situation: Situation, { voters, lineage }: FoundingProposal): boolean {
  const { backups, record } = situation;
  const name = lineage?.restore?.backup ?? null;
  if (backups === undefined) return name === null;
  const [best] = rankBackups(backups.names);
  const offered = name === null ? null : parseBackupName(name);
  if (offered === null) return best === undefined && obstacleToEmptyStart(situation) === null;
  if (voters.some(({ id }) => id === record.id) && backups.verified !== name) return false;
  const [first] = rankBackups([...backups.names, offered.name]).filter((each) => each.name === name);
  return best === undefined || (first !== undefined && compareProgress(first, best) >= 0);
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

function viewersOf({ record, options, backups }: Situation, peers: readonly Viewer[]): Viewer[] {
  return [{ id: record.id, httpAddr: options.httpAddr, ...(backups && { backups }) }, ...peers];
}
