/**
 * @module
 * The state of an instance's loop, and what one step works on.
 */

import type { StartError } from "../../base/errors/balsa-error.ts";
import type { BackupSearch } from "../backups/recovering.ts";
import type { BackupsState, Election } from "../backups/state.ts";
import type {
  InstanceOptions,
  InstanceRecord,
  Outage,
  Poll,
  ProcessView,
  RecoveryRejection,
  SettledStage,
} from "../decide/types.ts";
import type { LoopEffect, LoopTask, TaskFailure } from "./effects.ts";
import type { LeaveOutcome, LogEffect } from "./leaving.ts";
import type { ListState } from "./list.ts";
import type { NodeState } from "./node.ts";
import type { PollBook } from "./poll-book.ts";
import { newWaitLog, type WaitLog } from "./wait-log.ts";

export interface LoopConfig {
  readonly cluster: InstanceOptions;
  readonly tickMs: number;
  readonly electionTimeoutMs: number;
  /** The data directory, for messages. */
  readonly root: string;
  readonly hasEtcdPort: boolean;
  /** Why this process cannot run a node; null if it can. */
  readonly nodeObstacle: StartError | null;
  /** Whether `auto` resolved before this process took over the directory. */
  readonly isTakeOver: boolean;
}

/**
 * `loading`: it reads the directory. `starting`: it starts the directory's node, if there is one. `leaving`: it makes no
 * more decisions, and tries to hand over. `stopping`: it stops the node.
 */
export type Phase = "loading" | "starting" | "running" | "leaving" | "stopping" | "ended";

export interface RecoveryDelay {
  readonly kind: "obstacle" | "progress";
  readonly reason: string;
}

/** What an instance knows about a long time without a leader (`late-deploy.ts`). */
export interface OutageState {
  readonly sinceMs: number;
  destination: Outage["destination"];
  /** Why the instance does not recover the cluster now: a missing condition, or a step that is running. */
  delay: RecoveryDelay | null;
  /** Its failed attempts, and the earliest time of the next. */
  failures: number;
  retryAtMs: number;
}

export interface RecoveryState {
  /** The request of an operator, or of the instance itself. Its time limits count from `atMs`. */
  request: {
    dead: readonly string[];
    readonly forget: string | undefined;
    readonly isAutomatic?: true;
    atMs: number;
  } | null;
  outage: OutageState | null;
  /** The latest rejection, which the command polls for. */
  rejection: RecoveryRejection | undefined;
  /** The request's search for a backup, and what the latest one has to report. */
  search: BackupSearch | null;
  notes: readonly string[];
  /** Whether the directory may be partly converted. No other step is safe then. */
  isUnfinished: boolean;
}

type Moment =
  "started" | "record" | "led" | "changed" | "woken" | "listRead" | "polled" | "noSlot" | "standbyFailed" | "retry";

export interface LoopState {
  readonly config: LoopConfig;
  /** The code that reads the list and polls the peers records its results in these two. */
  readonly list: ListState;
  readonly polls: PollBook;
  /** Null without the option `backups`. */
  readonly backups: BackupsState | null;
  phase: Phase;
  /** When the next `tick` is due. */
  dueAtMs: number;
  /** The task that runs, and what follows it. A failure drops the rest. */
  task: LoopTask | null;
  queue: LoopEffect[];
  /** The record that is on disk. */
  record: InstanceRecord;
  process: ProcessView;
  node: NodeState | null;
  server: "closed" | "open" | "published";
  readonly recovery: RecoveryState;
  isNewcomer: boolean;
  /** The last `arrival` that this process has seen in its record. */
  lastArrival: SettledStage["arrival"];
  /** The cluster whose founding this process has completed, as a voter or as a client. */
  foundedClusterId: string | null;
  isReady: boolean;
  /** As of the last step; see `resting.ts`. */
  isResting: boolean;
  waitsFor: string | null;
  /** The addresses of the members, while this instance is a client. */
  memberAddresses: readonly string[];
  announced: { readonly role: string; readonly text: string } | null;
  /** The list, and whether it was stable, after the last read. */
  listText: string;
  readonly atMs: Record<Moment, number>;
  twinSeenAtMs: number | null;
  slotSeenAtMs: number | null;
  /** A failure of the node or of a decision, which the next tick handles. */
  failure: TaskFailure | null;
  /** The failures since the instance was last ready. */
  failures: number;
  /** Why the node was stopped for good, and when. */
  halt: { readonly message: string; readonly atMs: number } | null;
  /** The polls of the others when the instance was marked as closing; null until then. */
  pollsAtStop: readonly Poll[] | null;
  isStopRequested: boolean;
  /** Whether the node has left, a sibling takes it over, or the instance has ended without one. */
  isHandedOver: boolean;
  /** How the instance ends; null until that is known. */
  result: { readonly outcome: LeaveOutcome } | { readonly error: unknown } | null;
  readonly logs: Readonly<Record<"wait" | "version" | "alarm", WaitLog>>;
}

/** The node's current term, and how far it has applied its log. */
export interface NodeProgress {
  readonly term: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /** An index by which the metadata last changed. */
  readonly metadataIndex: number;
  readonly isLeader: boolean;
  readonly election: Election | null;
}

/** What a step may know about the world beyond its input. */
export interface LoopContext {
  /** A monotonic clock. */
  readonly nowMs: number;
  readonly wallMs: number;
  /** 32 random hex digits that no other step gets. */
  readonly unusedId: string;
  /** Null unless the node runs. */
  readonly progress: NodeProgress | null;
  /** Whether the leader prepares the node's snapshot, or the node receives or installs it. */
  readonly awaitsSnapshot?: boolean;
}

export interface LoopStep extends LoopContext {
  readonly state: LoopState;
  readonly effects: LoopEffect[];
}

export type LoopStart = Pick<LoopState, "config" | "list" | "polls" | "backups" | "record" | "process">;

export function newLoop(start: LoopStart, nowMs: number): LoopState {
  const never = Number.NEGATIVE_INFINITY;
  return {
    ...start,
    phase: "loading",
    dueAtMs: nowMs,
    task: null,
    queue: [],
    node: null,
    server: "closed",
    recovery: { request: null, outage: null, rejection: undefined, search: null, notes: [], isUnfinished: false },
    isNewcomer: true,
    lastArrival: undefined,
    foundedClusterId: null,
    isReady: false,
    isResting: false,
    waitsFor: "the instance is starting",
    memberAddresses: [],
    announced: null,
    listText: "",
    atMs: {
      started: nowMs,
      record: nowMs,
      led: nowMs,
      changed: nowMs,
      woken: never,
      listRead: never,
      polled: never,
      noSlot: never,
      standbyFailed: never,
      retry: never,
    },
    twinSeenAtMs: null,
    slotSeenAtMs: null,
    failure: null,
    failures: 0,
    halt: null,
    pollsAtStop: null,
    isStopRequested: false,
    isHandedOver: false,
    result: null,
    logs: { wait: newWaitLog(), version: newWaitLog(), alarm: newWaitLog() },
  };
}

/** Runs these tasks in order, after those that are queued. */
export function enqueue({ state }: LoopStep, ...tasks: readonly LoopTask[]): void {
  for (const task of tasks) state.queue.push({ kind: "task", task });
}

export function log({ effects }: LoopStep, level: LogEffect["level"], message: string): void {
  effects.push({ kind: "log", level, message });
}

/** Decides again at once, and polls eagerly for a while. */
export function noteChange({ state, nowMs }: LoopStep): void {
  state.atMs.changed = nowMs;
  state.dueAtMs = nowMs;
}
