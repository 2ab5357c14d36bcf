/**
 * @module
 * A complete node without threads, sockets or real time: the step functions of the four actors, with arrays as channels
 * and an in-memory disk. Messages on a channel are encoded and decoded, as between threads.
 */

import { crc32 } from "node:zlib";
import { ingressDefaults } from "../../../src/actors/ingress/context.ts";
import type { IngressRequest, RequestOutcome } from "../../../src/actors/ingress/request.ts";
import { createIngress, type Ingress, type IngressInput } from "../../../src/actors/ingress/step.ts";
import { createLogActor, type LogActor, type LogInput, logActorOptions } from "../../../src/actors/log/log-actor.ts";
import type { RaftConfig } from "../../../src/actors/protocol/config.ts";
import type {
  ClockAlarm,
  MemberHealth,
  RoundTrip,
  SpaceChanged,
  StateMismatch,
} from "../../../src/actors/protocol/ingress-raft.ts";
import type { RaftActorEffects, RaftActorInput } from "../../../src/actors/raft/input.ts";
import type { ChangeWatch } from "../../../src/actors/raft/report/change-watch.ts";
import { publishCounters } from "../../../src/actors/raft/report/publish.ts";
import { createRaftActor, type HashComparison, type RaftActorState } from "../../../src/actors/raft/state.ts";
import { stepRaftActor as turnRaft } from "../../../src/actors/raft/step/step.ts";
import { createCounterMemory, SharedCounters } from "../../../src/actors/runtime/shared-counters.ts";
import type { StoreInput } from "../../../src/actors/store/input.ts";
import { createStore, type StoreState } from "../../../src/actors/store/state.ts";
import { stepStore as turnStore } from "../../../src/actors/store/step.ts";
import type { PeerMessage } from "../../../src/actors/transport/wire/message-parser.ts";
import { decode, encode } from "../../../src/base/cbor/codec.ts";
import { currentKey } from "../../../src/kv/rows/keys.ts";
import { emptyMeta, type StateMeta } from "../../../src/kv/rows/meta.ts";
import { encodeValue } from "../../../src/kv/rows/record.ts";
import { type Configuration, emptyConfiguration, type FreeSpace } from "../../../src/raft/types.ts";
import { SegmentLog } from "../../../src/storage/log/segments/segment-log.ts";
import { RowStateView } from "../../../src/storage/state/read/row-state-view.ts";
import type { MemoryLogFiles } from "../../unit/storage/log/memory-log-files.ts";
import { MemoryStateStorage } from "../memory-state-storage.ts";
import { NumberedTicket, numberOf } from "../numbered-tickets.ts";
import { stepLog, Wiring } from "./wiring.ts";

const endless = Number.POSITIVE_INFINITY;

/** A message between two nodes, in flight. */
export interface InFlight {
  readonly from: string;
  /** The incarnation of the sender's data directory. */
  readonly incarnation: string;
  /** The highest cluster version that the sender supports. */
  readonly clusterVersionMax: number;
  readonly to: string;
  readonly message: PeerMessage;
}

/** What outlives a crash: the files of the log. The state is rebuilt from it, as after a lost disk cache. */
export interface Disk {
  readonly log: MemoryLogFiles;
}

export class SteppedNode {
  readonly id: string;
  readonly incarnation: string;
  /** Messages that this node has sent and the network has not picked up. */
  readonly sent: InFlight[] = [];
  /** By request id. */
  readonly responses: Map<number, RequestOutcome> = new Map();
  /** While true, the store handles none of its inputs. */
  isStoreHung = false;
  /** While true, a scan for due keys never ends, as behind a large backlog. */
  hasExpiryBacklog = false;
  /** The wall clock minus the monotonic one. */
  wallOffsetMs = 0;
  readonly #raft: RaftActorState;
  readonly #log: LogActor;
  readonly #logStore: SegmentLog;
  readonly #store: StoreState;
  readonly #storage: MemoryStateStorage;
  readonly #ingress: Ingress;
  readonly #view: RowStateView;
  readonly #mailboxes: { raft: RaftActorInput[]; log: LogInput[]; store: StoreInput[]; ingress: IngressInput[] };
  readonly #wiring = new Wiring(
    {
      raft: (input) => this.#mailboxes.raft.push(input),
      log: (input) => this.#mailboxes.log.push(input),
      store: (input) => this.#mailboxes.store.push(input),
      ingress: (input) => this.#mailboxes.ingress.push(input),
    },
    (deliver) => (messages) => deliver(decode(encode(messages)) as typeof messages),
  );
  #nowMs = 0;
  #lastRequestId = 0;

  private constructor(config: RaftConfig, logStore: SegmentLog, opened: ReturnType<typeof createLogActor>) {
    this.id = config.identity.nodeId;
    this.incarnation = config.identity.incarnation;
    this.#raft = createRaftActor(config);
    this.#log = opened.actor;
    this.#logStore = logStore;
    this.#storage = new MemoryStateStorage();
    const origin = Number.parseInt(this.id.slice(1), 10);
    const limits = { bytesMax: 1 << 28, ageMax: 3_600_000, revisionsMin: 100 };
    const generation = {
      generation: 1,
      path: "memory",
      reader: this.#storage,
      meta: emptyMeta,
      configuration: emptyConfiguration,
    };
    this.#store = createStore(
      { origin, limits, historyYields: true, batchEntriesMax: 64, itemsPerStep: 8, dueRowsMax: 8, redoBytesMax: 0 },
      generation,
      0,
    );
    const ingressLimits = {
      ...ingressDefaults,
      nodeId: this.id,
      origin,
      pendingRequestsMax: 1_000,
      proposalsInFlightMax: 100,
      leaseReads: config.options.voteHoldMs > 0,
    };
    this.#ingress = createIngress(ingressLimits, {
      view: () => this.#view,
      now: () => this.#nowMs + this.wallOffsetMs,
    });
    const meta = (): StoreState["meta"] => this.#store.meta;
    this.#view = new RowStateView(
      (key) => this.#storage.get(key),
      { get: (cell) => (cell === "revisionApplied" ? meta().revision : meta().compactedRevision) },
      async () => undefined,
      () => this.#storage.view(),
    );
    this.#mailboxes = { raft: [], log: [], store: [], ingress: [] };
    for (const message of opened.effects.replies) this.#mailboxes.raft.push({ kind: "fromLog", message });
  }

  static async start(config: RaftConfig, disk: Disk): Promise<SteppedNode> {
    const logStore = new SegmentLog(disk.log);
    const node = new SteppedNode(config, logStore, createLogActor(await logStore.open(), logActorOptions));
    await node.#stepStore();
    return node;
  }

  get role(): string {
    return this.#raft.published?.role ?? "follower";
  }

  /** The applied configuration. */
  get members(): Configuration {
    return this.#raft.published?.configuration ?? emptyConfiguration;
  }

  /** Whether the watch would wake an instance of `auto` now. */
  hasChanged(watch: ChangeWatch, roundTrips: readonly RoundTrip[] = []): boolean {
    return watch.hasChanged(this.#raft, roundTrips, this.#nowMs);
  }

  get meta(): StateMeta {
    return this.#store.meta;
  }

  /** The cluster time by which its store expires leases, while it leads. */
  get storeTime(): number {
    return this.#store.expiry.now;
  }

  get comparison(): HashComparison {
    return this.#raft.comparison;
  }

  /** As `/status` shows them. */
  get alarms(): readonly StateMismatch[] {
    return this.#ingress.node.alarms;
  }

  /** The counters that its raft actor would publish now. */
  get counters(): SharedCounters {
    const counters = new SharedCounters(createCounterMemory());
    publishCounters(this.#raft, counters);
    return counters;
  }

  get clockAlarm(): ClockAlarm | null {
    return this.#ingress.node.clockAlarm;
  }

  /** The members that are low on disk space, as in `/status`. */
  get space(): SpaceChanged {
    return this.#ingress.node.space;
  }

  /** The members as this node sees them while it leads. */
  get health(): readonly MemberHealth[] {
    return this.#ingress.node.health;
  }

  /** Delivers the watchdog's finding to raft. */
  setStalled(isStalled: boolean): void {
    this.#mailboxes.raft.push({ kind: "stallChanged", isStalled });
  }

  setSpare(spareBytes: number): void {
    this.#mailboxes.raft.push({ kind: "fromStore", message: { kind: "spareChanged", spareBytes } });
  }

  /** The disk that limits the history, as far as its store knows. */
  get smallestDisk(): StoreState["smallestDisk"] {
    return this.#store.smallestDisk;
  }

  /** Sets the free space that its disk reports from now on. */
  setFreeSpace(freeSpace: FreeSpace): void {
    this.#mailboxes.raft.push({ kind: "fromStore", message: { kind: "freeSpaceChanged", freeSpace } });
  }

  /** Reports one check of a full disk, with the space that the node may still use. */
  measureLastSpace(bytes: number, largeLeases: readonly string[] = []): void {
    this.#mailboxes.raft.push({ kind: "fromStore", message: { kind: "lastSpaceMeasured", bytes, largeLeases } });
  }

  /** Changes a key's value on this node only, with a matching checksum. No command can do that. */
  alter(key: string, value: string): void {
    const [name, bytes] = [new TextEncoder().encode(key), new TextEncoder().encode(value)];
    const { record } = this.#view.read(name);
    if (record === undefined) throw new RangeError(`${this.id} has no ${key}`);
    const { row } = encodeValue(name, { ...record, value: bytes }, crc32);
    void this.#storage.write([{ key: currentKey(name), value: row }]);
  }

  /** Submits a request. Returns the id under which its response will be recorded. */
  request(request: IngressRequest): number {
    const requestId = ++this.#lastRequestId;
    this.#mailboxes.ingress.push({
      kind: "request",
      ticket: new NumberedTicket(requestId),
      request,
      deadlineMs: endless,
    });
    return requestId;
  }

  read(key: string): string | undefined {
    const { record } = this.#view.read(new TextEncoder().encode(key));
    return record === undefined ? undefined : new TextDecoder().decode(record.value);
  }

  tick(milliseconds: number): void {
    this.#nowMs += milliseconds;
    this.#mailboxes.raft.push({ kind: "tick" });
    this.#mailboxes.ingress.push({ kind: "tick" });
  }

  /** Time passes and the process does not notice. */
  sleep(milliseconds: number): void {
    this.#nowMs += milliseconds;
  }

  receive({ from, incarnation, clusterVersionMax, message }: InFlight): void {
    const { raft } = this.#mailboxes;
    if (message.kind === "core")
      raft.push({
        kind: "fromPeer",
        message: message.message,
        entries: message.entries,
        incarnation,
        clusterVersionMax,
      });
    else raft.push({ kind: "serviceFromPeer", from, incarnation, message: message.message });
  }

  /** Runs one step of each actor that has input. Returns false if none has. */
  async step(): Promise<boolean> {
    const { raft, log, ingress } = this.#mailboxes;
    const store = this.isStoreHung ? [] : this.#mailboxes.store;
    if (raft.length + log.length + store.length + ingress.length === 0) return false;
    if (ingress.length > 0) this.#stepIngress();
    if (raft.length > 0) this.#stepRaft();
    if (log.length > 0) await stepLog(this.#log, this.#logStore, log, this.#wiring);
    if (store.length > 0) await this.#stepStore();
    return true;
  }

  #stepIngress(): void {
    const { appliedIndex, revision } = this.#store.meta;
    const inputs = this.#mailboxes.ingress.splice(0);
    const effects = this.#ingress.step(inputs, { nowMs: this.#nowMs, appliedIndex, revision });
    this.#wiring.fromIngress(effects);
    for (const { ticket, outcome } of effects.responses) this.responses.set(numberOf(ticket), outcome);
    if (effects.openView === null) return;
    this.#mailboxes.ingress.push({ kind: "viewOpened", generation: effects.openView.generation });
  }

  #stepRaft(): void {
    const effects: RaftActorEffects = turnRaft(this.#raft, this.#mailboxes.raft.splice(0), {
      nowMs: this.#nowMs,
      wallMs: Math.floor(this.#nowMs) + this.wallOffsetMs,
      appliedIndex: this.#store.meta.appliedIndex,
      applySteps: 0,
      logAllowanceBytes: 0,
      stateAwaited: this.#ingress.awaitsState,
      leases: this.#store.meta.leases,
    });
    this.#wiring.fromRaft(effects, () => {
      for (const { message, entries } of effects.toPeers) this.#send(message.to, { kind: "core", message, entries });
      for (const { to, message } of effects.serviceToPeers) this.#send(to, { kind: "service", message });
    });
  }

  #send(to: string, message: PeerMessage): void {
    const { clusterVersionMax } = this.#raft.config.options;
    this.sent.push({ from: this.id, incarnation: this.incarnation, clusterVersionMax, to, message });
  }

  async #stepStore(): Promise<void> {
    const effects = turnStore(this.#store, this.#mailboxes.store.splice(0));
    if (effects.write !== null) {
      await this.#storage.write(effects.write.rows);
      this.#mailboxes.store.push({ kind: "written" });
    }
    for (const task of effects.tasks) {
      if (task.kind === "rest") this.#mailboxes.store.push({ kind: "rested" });
      if (task.kind === "readExpiring" && !this.hasExpiryBacklog)
        this.#mailboxes.store.push({ kind: "expiringRead", rows: await this.#storage.read(task.range) });
    }
    this.#wiring.storeToRaft(effects.toRaft);
    const progress = effects.progress !== null && this.#ingress.awaitsState ? [effects.progress] : [];
    this.#wiring.storeToIngress([...effects.toIngress, ...progress]);
  }
}
