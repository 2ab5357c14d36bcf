/**
 * @module
 * One raft actor with its log actor on an in-memory disk. The test acts as store, ingress and peers. The node starts
 * from a snapshot, in term 1, as one of three voters.
 */

import { createLogActor, type LogActor, type LogInput, logActorOptions } from "../../../src/actors/log/log-actor.ts";
import type { RaftConfig } from "../../../src/actors/protocol/config.ts";
import type { RaftToIngress } from "../../../src/actors/protocol/ingress-raft.ts";
import type { RaftToStore } from "../../../src/actors/protocol/raft-store.ts";
import type { HistorySample, RaftActorEffects, RaftActorInput, SendSnapshot } from "../../../src/actors/raft/input.ts";
import { createRaftActor, type RaftActorState, startedCore } from "../../../src/actors/raft/state.ts";
import { stepRaftActor as turnRaft } from "../../../src/actors/raft/step/step.ts";
import type { Message } from "../../../src/raft/message.ts";
import type { RaftState } from "../../../src/raft/state.ts";
import type { SnapshotMetadata } from "../../../src/raft/types.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { SegmentLog } from "../../../src/storage/log/segments/segment-log.ts";
import { MemoryLogFiles } from "../../unit/storage/log/memory-log-files.ts";
import { configurationOf, noneCommitted } from "../core-node.ts";
import { configOf } from "./stepped-cluster.ts";
import { stepLog, Wiring } from "./wiring.ts";

export const configuration: SnapshotMetadata["configuration"] = configurationOf(["n1", "n2", "n3"]);

export function snapshotAt(lastIncludedIndex: number): SnapshotMetadata {
  return { lastIncludedIndex, lastIncludedTerm: 1, lastIncludedTime: 0, configuration };
}

export class SteppedRaft {
  readonly state: RaftActorState;
  readonly files: MemoryLogFiles;
  /** All messages sent so far. */
  readonly toStore: RaftToStore[] = [];
  readonly toPeers: Message[] = [];
  readonly serviceToPeers: RaftActorEffects["serviceToPeers"] = [];
  /** One frame for each step that sent messages. */
  readonly toIngress: (readonly RaftToIngress[])[] = [];
  readonly sendSnapshots: SendSnapshot[] = [];
  deferralsBegun = 0;
  /** The values that raft reads from the shared counters. */
  appliedIndex = 0;
  stateAwaited = false;
  applySteps = 0;
  keyChanges = 0;
  /** The wall clock minus the monotonic one. */
  wallOffsetMs = 0;
  logAllowanceBytes = 0;
  snapshotCost = 0;
  largestSnapshotBytes = 0;
  history: HistorySample | undefined = undefined;
  /** The result of each measurement; null if the test sends it. */
  cpuShare: number | null = 1;
  cpuMeasurements = 0;
  readonly #log: LogActor;
  readonly #storage: SegmentLog;
  readonly #raftInputs: RaftActorInput[] = [];
  #logInputs: LogInput[] = [];
  readonly #wiring = new Wiring(
    {
      raft: (input) => this.#raftInputs.push(input),
      log: (input) => this.#logInputs.push(input),
      store: (input) => input.kind === "raft" && this.toStore.push(input.message),
      ingress: (input) => input.kind === "raft" && this.toIngress.push(input.messages),
    },
    (deliver) => deliver,
  );
  #nowMs = 0;

  private constructor(files: MemoryLogFiles, storage: SegmentLog, log: LogActor, config: Partial<RaftConfig>) {
    // The incarnation matches the one from `memberOf`.
    const identity = { nodeId: "n1", clusterId: "stepped", incarnation: "n1" };
    this.state = createRaftActor({ ...configOf("n1", false), identity, ...config });
    this.files = files;
    this.#storage = storage;
    this.#log = log;
  }

  static async start(snapshot: SnapshotMetadata, config: Partial<RaftConfig> = {}): Promise<SteppedRaft> {
    const files = new MemoryLogFiles();
    const before = new SegmentLog(files);
    await before.open();
    const hardState = { currentTerm: 1, votedFor: null };
    await before.write([
      { kind: "append", firstIndex: 1, entries: [], hardState, term: 0, lastIndex: 0 },
      { kind: "reset", snapshot },
    ]);
    const storage = new SegmentLog(files);
    const { actor, effects } = createLogActor(await storage.open(), logActorOptions);
    const raft = new SteppedRaft(files, storage, actor, config);
    const { lastIncludedIndex: appliedIndex, lastIncludedTerm: appliedTerm, configuration } = snapshot;
    await raft.step(...effects.replies.map((message) => ({ kind: "fromLog", message }) as const), {
      kind: "fromStore",
      message: { kind: "opened", appliedIndex, appliedTerm, configuration },
    });
    return raft;
  }

  get core(): RaftState {
    return startedCore(this.state);
  }

  receive(message: Message): Promise<void> {
    return this.step({ kind: "fromPeer", message, entries: undefined, incarnation: "", clusterVersionMax });
  }

  /** Runs one step with these inputs, then as many as the log's responses need. */
  async step(...inputs: readonly RaftActorInput[]): Promise<void> {
    let waiting = inputs;
    while (waiting.length > 0) {
      this.#nowMs += 1;
      const effects: RaftActorEffects = turnRaft(this.state, waiting, {
        nowMs: this.#nowMs,
        wallMs: this.#nowMs + this.wallOffsetMs,
        appliedIndex: this.appliedIndex,
        applySteps: this.applySteps,
        keyChanges: this.keyChanges,
        logAllowanceBytes: this.logAllowanceBytes,
        snapshotCost: this.snapshotCost,
        largestSnapshotBytes: this.largestSnapshotBytes,
        history: this.history,
        stateAwaited: this.stateAwaited,
        leases: 0,
      });
      if (effects.measuresCpu) this.cpuMeasurements += 1;
      if (effects.measuresCpu && this.cpuShare !== null)
        this.#raftInputs.push({ kind: "cpuMeasured", share: this.cpuShare });
      this.#wiring.fromRaft(effects, () => {
        this.toPeers.push(...effects.toPeers.map(({ message }) => message));
        this.serviceToPeers.push(...effects.serviceToPeers);
        this.sendSnapshots.push(...effects.sendSnapshots);
      });
      if (effects.startsDeferral) this.deferralsBegun += 1;
      while (this.#logInputs.length > 0) {
        await stepLog(this.#log, this.#storage, this.#logInputs, this.#wiring);
        // Reads get no response, so that a test can see what raft waits for.
        this.#logInputs = this.#logInputs.filter(({ kind }) => kind !== "entriesRead");
      }
      waiting = this.#raftInputs.splice(0);
    }
  }

  /** Advances time until a message of this kind is sent, and returns it. */
  async untilSends<Kind extends Message["kind"]>(kind: Kind): Promise<Extract<Message, { kind: Kind }>> {
    this.toPeers.length = 0;
    for (let tick = 0; tick < 50; tick += 1) {
      await this.step({ kind: "tick" });
      for (const message of this.toPeers) if (isOf(message, kind)) return message;
    }
    throw new Error(`in 50 ticks there was no ${kind}`);
  }

  /** Wins an election with the vote of n2. */
  async elect(): Promise<void> {
    const { term } = await this.untilSends("preVoteRequest");
    await this.receive({
      kind: "preVoteResponse",
      committed: noneCommitted,
      from: "n2",
      to: "n1",
      term,
      voteGranted: true,
    });
    await this.receive({
      kind: "requestVoteResponse",
      committed: noneCommitted,
      from: "n2",
      to: "n1",
      term,
      voteGranted: true,
    });
    if (this.core.role !== "leader") throw new Error("n1 was not elected");
  }
}

function isOf<Kind extends Message["kind"]>(message: Message, kind: Kind): message is Extract<Message, { kind: Kind }> {
  return message.kind === kind;
}
