/**
 * @module
 * What the simulated processes of one fleet share.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import type { InstanceRecord, InstanceStatus } from "../../../../src/auto/decide/types.ts";
import type { LoopInput } from "../../../../src/auto/loop/effects.ts";
import type { Core, Cores } from "./cores.ts";
import type { Plan } from "./plan.ts";
import type { Contents, Store, StoredBackup } from "./store.ts";

export const tickMs = 100;
/** The wall clock at the start of a run. */
export const epochMs: number = Date.UTC(2030, 0);

/** I/O that takes simulated time. Each `yield` waits for the next tick. */
export type Work<Result> = Generator<void, Result, void>;

/** What others can see of an instance. */
export interface Peer {
  readonly shown: InstanceStatus | null;
  /** Null unless its node runs. */
  readonly core: Core | null;
  readonly secret: number;
  readonly isReady: boolean;
  /** False while its process is paused, or the app blocks its event loop. */
  readonly canShip: boolean;
  wake(): void;
}

export interface Offer {
  readonly count: number;
  readonly atMs: number;
}

/** What the processes on one data directory share. */
export interface SimDirectory {
  /** The process that has the lock. */
  holder: object | null;
  /** By process. */
  readonly offers: Map<{ readonly startMs: number }, Offer>;
  isPassedOn: boolean;
}

export interface Disk {
  record: InstanceRecord | null;
  core: Core | null;
  download: StoredBackup | null;
  /** The node whose files were set aside for good. */
  replaced?: Core | null;
  /** Set if several processes use it. */
  shared?: SimDirectory | undefined;
}

/** The options of a fleet with `restore`. */
export interface BackupPlan {
  readonly isAlone: boolean;
  readonly everyMs: number;
  readonly hasInterval: boolean;
  readonly keep: number;
  /** Each backup takes one byte. */
  readonly recentBytes: number;
  /** Whether instances with peers name only their destination, which turns on `restore` and `continuous`. */
  readonly continuous?: boolean;
  /** How many writes a node's history reaches back. Default: all. */
  readonly historyWrites?: number;
  /** Whether `grace` is set. */
  readonly hasGrace: boolean;
  /** Whether the wall clocks of fleets differ, and the error of this fleet's. */
  readonly hasSkew: boolean;
  readonly skewMs: number;
}

/** The first files of a cluster's node, other than by a join. */
export interface Creation {
  readonly clusterId: string;
  readonly source: Pick<Contents, "clusterId" | "writes"> | null;
  readonly decidedAtMs: number;
  readonly isRecovery: boolean;
}

/** The end of a process that was asked to stop. */
export interface ProcessEnd {
  readonly address: string;
  /** Its node, if that has not left, and its files show it as a voter. */
  readonly voter: Core | null;
  readonly stopAtMs: number;
  /** When it last began to close or to exit; Infinity if it never did. */
  readonly closeAtMs: number;
  /** The end of the grace period. The kill may be later. */
  readonly periodEndMs: number;
  readonly killAtMs: number;
  /** Whether it has begun to exit, with or without a call of `close()`. */
  readonly hasExited: boolean;
  /** For how long a blocked event loop has delayed the signal, and for how long the loop was blocked later. */
  readonly blockedMs: { readonly atSignal: number; readonly later: number };
  /** Whether it has reported that its final backup failed. */
  readonly hasFailed: boolean;
  /** The writes of the final backup, if it has had only one attempt. */
  readonly unretried: ReadonlySet<string> | null;
  readonly keepsDirectory: boolean;
}

/** Sees what really happens, in order to check it. */
export interface Witness {
  /** A warning or an error. */
  logged(clusterId: string | undefined, message: string): void;
  created(world: World, creation: Creation): void;
  deleted(world: World, backup: StoredBackup, pruner: Core | null): void;
  readChanges(core: Core, isHistoryDropped: boolean): void;
  /** `inputs` are the base and the change files. The fold is uploaded afterwards, if its hash `isMatching`. */
  folded(name: string, inputs: readonly StoredBackup[], isMatching: boolean): void;
  ended(world: World, end: ProcessEnd): void;
}

export interface Destination {
  readonly plan: BackupPlan;
  readonly store: Store;
  readonly witness: Witness;
  /** Whether the processes that start from now on set `restore: true`, because the log has advised it. */
  isRestoreExplicit?: boolean;
}

export interface World {
  nowMs: number;
  /** False while the first instances found their cluster. */
  isDeploying: boolean;
  readonly plan: Plan;
  readonly random: Random;
  readonly cores: Cores;
  /** Null without the option `backups`. */
  readonly backups: Destination | null;
  /** The instances that have called `auto` and still run, by address. */
  readonly instances: Map<string, Peer>;
  /** The addresses of the running processes over time, oldest first. */
  readonly listings: { readonly atMs: number; readonly addresses: readonly string[] }[];
  /** What instances have logged as warnings and errors. */
  readonly warnings: string[];
  readonly counts: { copies: number; displacements: number };
  readonly log: (line: string) => void;
  /** Whether the process on this disk pauses before it learns the result of a task or of a request to the store. */
  pausesBefore?: ((disk: Disk, input: LoopInput) => boolean) | undefined;
}

/** The list that a process reads now. Its DNS cache expires at times that `phase` shifts. */
export function readList({ plan, nowMs, listings, isDeploying }: World, phase: number): readonly string[] {
  if (plan.hasFixedList) return listings[0]?.addresses ?? [];
  const cachedAtMs = plan.dnsCacheMs > 0 && isDeploying ? nowMs - ((nowMs + phase) % plan.dnsCacheMs) : nowMs;
  return (listings.findLast(({ atMs }) => atMs <= cachedAtMs) ?? listings[0])?.addresses ?? [];
}

export function* pause(world: World, ms: number): Work<void> {
  for (const untilMs = world.nowMs + ms; world.nowMs < untilMs;) yield;
}

export function randomId(random: Random): string {
  // Every step needs one, and only the first and the last digits are ever taken apart.
  const part = (): string => (2 ** 24 + random.below(2 ** 24)).toString(16).slice(1);
  return `${part()}${part()}00000000000000${part()}`;
}
