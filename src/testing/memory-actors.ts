/**
 * @module
 * Steps the four actors of a cluster's only node on one thread, with arrays as channels.
 *
 * Steps run in microtasks, so all work is done before the next event-loop iteration. The leader does not tick
 * periodically: its tick count follows the manual clock, and it gets a tick when its store has something to expire.
 */

import { ingressDefaults } from "../actors/ingress/context.ts";
import { createIngress, type Ingress, type IngressInput } from "../actors/ingress/step.ts";
import {
  createLogActor,
  type LogActor,
  type LogInput,
  logActorOptions,
  stepLogActor,
} from "../actors/log/log-actor.ts";
import type { LogToRaft, RaftToLog } from "../actors/protocol/raft-log.ts";
import type { RaftActorInput } from "../actors/raft/input.ts";
import { publishCounters } from "../actors/raft/report/publish.ts";
import { createRaftActor, type RaftActorState, startedCore } from "../actors/raft/state.ts";
import { stepRaftActor } from "../actors/raft/step/step.ts";
import { createCounterMemory, SharedCounters } from "../actors/runtime/shared-counters.ts";
import { executeEffects, reportedBytesMaxOf, type StoreDependencies } from "../actors/store/execute-effects.ts";
import type { StoreInput, StoreTask } from "../actors/store/input.ts";
import { type ReadTask, runRead } from "../actors/store/reads.ts";
import { createStore, type StoreState } from "../actors/store/state.ts";
import { stepStore } from "../actors/store/step.ts";
import type { ClockTimer } from "../base/async/clock.ts";
import { assert } from "../base/errors/assert.ts";
import type { ChunkRow } from "../kv/rows/history.ts";
import { emptyMeta } from "../kv/rows/meta.ts";
import type { StateView } from "../kv/state-view.ts";
import { clusterVersionOf } from "../raft/members/configuration.ts";
import { emptyConfiguration } from "../raft/types.ts";
import { limitsOf } from "../server/from-config.ts";
import type { PackedEntry } from "../storage/format/entries.ts";
import type { LogContents, LogOperation } from "../storage/log/log-storage.ts";
import { RowStateView } from "../storage/state/read/row-state-view.ts";
import type { MemoryConfig } from "./config.ts";
import type { ManualClock } from "./manual-clock.ts";
import { MemoryRows } from "./memory-rows.ts";

/** The most ticks until the node leads at its newest cluster version. */
const startTicksMax = 100;
/** How often the store gets the time without a reason, so that it compacts old history. */
const idleTickMs = 60_000;
/** The delay of the next tick if one has left something overdue. */
const retryMs = 100;

/** These concern snapshots and disk space. Those that occur here have no result. */
const diskTasks = [
  "reclaim",
  "makeSnapshot",
  "abandonSnapshot",
  "readChunk",
  "storeChunk",
  "build",
  "keepSnapshot",
  "removeSnapshots",
  "retire",
] as const;

function isRead(task: StoreTask): task is Exclude<StoreTask, { kind: (typeof diskTasks)[number] }> {
  return !diskTasks.some((kind) => kind === task.kind);
}

export interface ActorListener {
  onIngressStep(changes: ChunkRow | undefined): void;
  /** An actor has thrown. No step follows. */
  onFailure(cause: unknown): void;
}

export class MemoryActors {
  readonly counters: SharedCounters = new SharedCounters(createCounterMemory());
  readonly rows: MemoryRows = new MemoryRows();
  readonly view: StateView;
  readonly ingress: Ingress;
  readonly #clock: ManualClock;
  readonly #listener: ActorListener;
  readonly #raft: RaftActorState;
  readonly #log: MemoryLog;
  readonly #store: StoreState;
  readonly #toRaft: RaftActorInput[] = [];
  readonly #toStore: StoreInput[] = [];
  readonly #toIngress: IngressInput[] = [];
  readonly #reads: ReadTask[] = [];
  /** The leader's tick count minus the monotonic time; null while the node starts. */
  #tickOffset: number | null = null;
  #lastTick = { atMs: 0, appliedIndex: 0 };
  #wake: { readonly atMs: number; readonly timer: ClockTimer } | null = null;
  #running: Promise<void> | null = null;
  #isStopped = false;

  constructor(config: MemoryConfig, clock: ManualClock, listener: ActorListener) {
    this.#clock = clock;
    this.#listener = listener;
    this.#raft = createRaftActor(config.raft);
    this.#log = new MemoryLog((messages) => {
      for (const message of messages) this.#toRaft.push({ kind: "fromLog", message });
    });
    const empty = { generation: 1, path: "memory", meta: emptyMeta, configuration: emptyConfiguration };
    const { rows, counters } = this;
    const storeOptions = {
      ...config.store,
      get reportedBytesMax() {
        return reportedBytesMaxOf(counters);
      },
    };
    this.#store = createStore(storeOptions, { ...empty, reader: this.rows }, 0);
    // Group commit would wait for time that does not pass.
    const groupCommit = { ...ingressDefaults.groupCommit, writersMin: Number.POSITIVE_INFINITY };
    this.view = new RowStateView(rows.get.bind(rows), counters, async () => undefined, rows.view.bind(rows));
    const local = { view: () => this.view, now: () => clock.now() };
    this.ingress = createIngress({ ...limitsOf(config.ingress), groupCommit }, local);
    this.counters.set("stateAwaited", 1);
  }

  /** Resolves once the node leads. */
  async start(): Promise<void> {
    this.#stepStore();
    for (let ticks = 0; !this.#isReady(); ticks++) {
      assert(ticks < startTicksMax, "the only voter becomes the leader");
      this.#tick();
      await this.#running;
    }
    this.#tickOffset = startedCore(this.#raft).timers.ticksSinceElected - this.#clock.monotonic();
    this.#clock.poll(idleTickMs, () => this.#tick());
  }

  /** The input is handled in a later microtask. */
  submit(input: IngressInput): void {
    this.#toIngress.push(input);
    this.#run();
  }

  stop(): void {
    this.#isStopped = true;
  }

  #isReady(): boolean {
    const { role, configuration } = this.ingress.node.leadership;
    return role === "leader" && clusterVersionOf(configuration) === this.#raft.config.options.clusterVersionMax;
  }

  #tick(): void {
    this.#lastTick = { atMs: this.#clock.monotonic(), appliedIndex: this.#store.meta.appliedIndex };
    // A new leader clock sends the time with its first tick.
    this.#raft.leaderClock = null;
    this.#toRaft.push({ kind: "tick" });
    this.submit({ kind: "tick" });
  }

  #run(): void {
    this.#running ??= Promise.resolve()
      .then(() => this.#stepUntilIdle())
      .catch((cause: unknown) => {
        this.stop();
        this.#listener.onFailure(cause);
      });
  }

  async #stepUntilIdle(): Promise<void> {
    while (!this.#isStopped) {
      const read = this.#reads.shift();
      if (read !== undefined) this.#toStore.push(await runRead(this.rows, read));
      else if (this.#toIngress.length > 0) this.#stepIngress();
      else if (this.#toRaft.length > 0) this.#stepRaft();
      else if (this.#toStore.length > 0) this.#stepStore();
      else break;
    }
    this.#running = null;
    if (!this.#isStopped && this.#tickOffset !== null) this.#scheduleTick();
  }

  #stepIngress(): void {
    const { appliedIndex, revision } = this.#store.meta;
    const observed = { nowMs: this.#clock.monotonic(), appliedIndex, revision };
    const { toRaft, toStore, responses, openView, changes } = this.ingress.step(this.#toIngress.splice(0), observed);
    for (const message of toRaft) this.#toRaft.push({ kind: "fromIngress", message });
    for (const message of toStore) this.#toStore.push({ kind: "ingress", message });
    for (const { ticket, outcome, milestones } of responses) ticket.onOutcome(outcome, milestones);
    if (openView !== null) this.#toIngress.push({ kind: "viewOpened", generation: openView.generation });
    this.#listener.onIngressStep(changes);
  }

  #stepRaft(): void {
    const nowMs = this.#clock.monotonic();
    // A tick adds 1, and sends the store the time before that: exactly the time of the entries created now.
    if (this.#tickOffset !== null) startedCore(this.#raft).timers.ticksSinceElected = this.#tickOffset + nowMs;
    const { appliedIndex, leases } = this.#store.meta;
    const wallMs = this.#clock.now();
    const sample = { nowMs, wallMs, appliedIndex, leases, applySteps: 0, stateAwaited: true, logAllowanceBytes: 0 };
    const effects = stepRaftActor(this.#raft, this.#toRaft.splice(0), sample);
    this.#log.onApplied(appliedIndex);
    this.#log.receive(effects.toLog);
    for (const message of effects.toStore) this.#toStore.push({ kind: "raft", message });
    publishCounters(this.#raft, this.counters);
    if (effects.toIngress.length > 0) this.#toIngress.push({ kind: "raft", messages: effects.toIngress });
  }

  #stepStore(): void {
    executeEffects(stepStore(this.#store, this.#toStore.splice(0)), this.#storeDependencies);
  }

  readonly #storeDependencies: StoreDependencies = {
    counters: this.counters,
    nowMs: () => this.#clock.monotonic(),
    saveRedo: () => undefined,
    write: ({ rows }) => {
      this.rows.write(rows);
      this.#toStore.push({ kind: "written" });
    },
    toRaft: (messages) => {
      for (const message of messages) this.#toRaft.push({ kind: "fromStore", message });
    },
    toIngress: (messages) => {
      if (messages.length > 0) this.#toIngress.push({ kind: "store", messages });
    },
    startTask: (task) => {
      if (isRead(task)) this.#reads.push(task);
    },
  };

  #scheduleTick(): void {
    const nowMs = this.#clock.monotonic();
    const delayMs = this.#tickDelayMs();
    const hasTicked = this.#lastTick.atMs === nowMs && this.#lastTick.appliedIndex === this.#store.meta.appliedIndex;
    if (delayMs <= 0 && !hasTicked) return this.#tick();
    const atMs = nowMs + (delayMs <= 0 ? retryMs : delayMs);
    if (atMs === this.#wake?.atMs) return;
    this.#wake?.timer.cancel();
    this.#wake = { atMs, timer: this.#clock.setTimer(atMs - nowMs, () => this.#tick()) };
  }

  /** The time until a lease or a key may expire, or a request may time out. */
  #tickDelayMs(): number {
    const { meta, expiry } = this.#store;
    const clusterTime = startedCore(this.#raft).timers.electedAt + (this.#tickOffset ?? 0) + this.#clock.monotonic();
    return Math.min(
      meta.leases > 0 ? (expiry.search?.nextTime ?? 0) - clusterTime : Number.POSITIVE_INFINITY,
      this.#raft.wallClocks.nextKeyExpiry - this.#clock.now(),
      this.ingress.isWaiting ? ingressDefaults.tickMs : Number.POSITIVE_INFINITY,
    );
  }
}

const start = { index: 0, term: 0 };
const emptyLog: LogContents = {
  hardState: { currentTerm: 0, votedFor: null },
  snapshot: null,
  logStart: start,
  termRuns: [],
  last: start,
  lastTime: 0,
  bytes: 0,
};

/** The log actor on a disk in memory. The node never restarts and has no followers, so applied entries are dropped. */
class MemoryLog {
  readonly #actor: LogActor;
  readonly #toRaft: (messages: readonly LogToRaft[]) => void;
  #entries: readonly PackedEntry[] = [];
  #firstIndex = 1;

  constructor(toRaft: (messages: readonly LogToRaft[]) => void) {
    const { actor, effects } = createLogActor(emptyLog, logActorOptions);
    this.#actor = actor;
    this.#toRaft = toRaft;
    toRaft(effects.replies);
  }

  /** Steps the actor until it has responded to all messages. The log's size stays 0, so no snapshot is ever due. */
  receive(messages: readonly RaftToLog[]): void {
    const inputs: LogInput[] = messages.map((message) => ({ kind: "received", message }));
    while (inputs.length > 0) {
      const { replies, reads, write, savePeerRecords } = stepLogActor(this.#actor, inputs.splice(0));
      this.#toRaft(replies);
      for (const { from, to } of reads) {
        const entries = this.#entries.slice(from - this.#firstIndex, to - this.#firstIndex);
        inputs.push({ kind: "entriesRead", from, entries });
      }
      if (write !== null) inputs.push(this.#write(write));
      if (savePeerRecords !== null) inputs.push({ kind: "peerRecordsSaved", id: savePeerRecords.id });
    }
  }

  onApplied(index: number): void {
    this.#entries = this.#entries.slice(index + 1 - this.#firstIndex);
    this.#firstIndex = index + 1;
  }

  /** The only leader never replaces entries. */
  #write(operations: readonly LogOperation[]): LogInput {
    for (const operation of operations)
      if (operation.kind === "append") this.#entries = this.#entries.concat(operation.entries);
    return { kind: "written", bytes: 0 };
  }
}
