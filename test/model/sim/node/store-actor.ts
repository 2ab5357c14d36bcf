/**
 * @module
 * The store actor of a simulated process: the production step function and state machine on simulated generations.
 */

import type { RaftToStore, StoreToRaft } from "../../../../src/actors/protocol/raft-store.ts";
import type { StoreToIngress } from "../../../../src/actors/protocol/store-ingress.ts";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { executeEffects, type StoreDependencies } from "../../../../src/actors/store/execute-effects.ts";
import type { Generation, StoreInput, StoreTask } from "../../../../src/actors/store/input.ts";
import { createStore, type StoreState } from "../../../../src/actors/store/state.ts";
import { stepStore } from "../../../../src/actors/store/step.ts";
import type { AppliedBatch } from "../../../../src/kv/machine/machine.ts";
import { dueOfKey, historyKey, leaseScan, rangeOf, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import type { StateMeta } from "../../../../src/kv/rows/meta.ts";
import type { SnapshotMetadata } from "../../../../src/raft/types.ts";
import { decodeCommand } from "../../../../src/storage/format/command.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import type { DiskUse, SimulatedDisk } from "./disk.ts";
import { type Lifecycle, SimulatedMailbox } from "./mailbox.ts";
import { SimulatedSpans } from "./scan-caches.ts";
import type { OpenedState, StateDisk, StateRows } from "./state-disk.ts";

const historyAgeMax = 3_600_000;
const historyRevisionsMin = 20;
const trimRowsMax = 4;
/** The fraction of writes after which LevelDB flushes its memtable. */
const flushShare = 0.02;
/** See `slowStateUs`. */
const slowNode = "n2";
/** The minimum and maximum time to build a state from a snapshot. */
const buildUs = [50, 300_000] as const;

export interface SimulatedStoreActorOptions {
  readonly world: World;
  readonly lifecycle: Lifecycle;
  readonly nodeId: string;
  readonly origin: number;
  readonly disk: SimulatedDisk;
  readonly states: StateDisk;
  readonly nowMs: () => number;
  readonly toRaft: (messages: readonly StoreToRaft[]) => void;
  readonly toIngress: (messages: readonly StoreToIngress[]) => void;
  readonly onApplied: (meta: StateMeta) => void;
  readonly onInstalled: (meta: StateMeta, rows: StateRows) => void;
  readonly fail: (cause: unknown) => void;
}

export class SimulatedStoreActor {
  readonly mailbox: SimulatedMailbox<StoreInput>;
  readonly #options: SimulatedStoreActorOptions;
  readonly #random: Random;
  #state: StoreState | null = null;
  #rows: StateRows | null = null;
  readonly #dependencies: StoreDependencies;
  readonly counters: SharedCounters = new SharedCounters(createCounterMemory());

  constructor(options: SimulatedStoreActorOptions) {
    this.#options = options;
    this.#random = options.world.random(`store of ${options.nodeId}`);
    this.mailbox = new SimulatedMailbox(options.world, this.#random, options.lifecycle, (inputs) => this.#step(inputs));
    this.#dependencies = {
      counters: this.counters,
      nowMs: options.nowMs,
      saveRedo: (batch) => this.current().saveRedo(batch),
      write: (batch) => this.#write(batch),
      toRaft: (messages) => {
        if (messages.some((message) => message.kind === "storeProposal" && countExpiries(message.commands) > 1))
          options.world.coverage.sometimes("leases expired together");
        options.toRaft(messages);
      },
      toIngress: options.toIngress,
      startTask: (task) => this.#startTask(task),
    };
  }

  async start(): Promise<void> {
    const { states, lifecycle, world, origin } = this.#options;
    const opened = await states.open();
    if (!lifecycle.isAlive) return;
    const { swarm } = world;
    const limits = { bytesMax: swarm.historyBytesMax, ageMax: historyAgeMax, revisionsMin: historyRevisionsMin };
    const { batchEntriesMax, itemsPerStep, dueRowsMax, redoBytesMax, heldBytesMax } = swarm;
    const options = { origin, limits, batchEntriesMax, itemsPerStep, dueRowsMax, redoBytesMax, heldBytesMax };
    this.#rows = opened.rows;
    const spans = new SimulatedSpans(world.coverage);
    this.#state = { ...createStore(options, generationOf(opened), states.newestIndex()), spans };
    this.#step([]);
  }

  get meta(): StateMeta | null {
    return this.#state?.meta ?? null;
  }

  rows(generation: number): StateRows {
    return this.#options.states.rows(generation);
  }

  #step(inputs: readonly StoreInput[]): void {
    if (this.#state === null) throw new Error("the state is opened before it is used");
    const effects = stepStore(this.#state, inputs, this.counters.get("stateAwaited") === 1);
    executeEffects(effects, this.#dependencies);
    if (effects.applied === null) return;
    this.current().publishedIndex = effects.applied.appliedIndex;
    this.#options.onApplied(effects.applied);
  }

  #write({ meta, rows: changes }: AppliedBatch): void {
    const rows = this.current();
    if (meta.historyFrom > (this.#state?.meta.historyFrom ?? 0)) {
      this.#options.world.coverage.sometimes("history was trimmed");
    }
    if (this.#state?.batchRun) this.#options.world.coverage.sometimes("history was written ahead");
    const write = (): void =>
      this.#later("writes", () => {
        rows.put(changes, false);
        if (this.#random.chance(flushShare)) rows.flush();
        return { kind: "written" };
      });
    const { world, lifecycle, nodeId } = this.#options;
    const slowUs = world.isFaultPhase && nodeId === slowNode ? world.swarm.slowStateUs : 0;
    if (slowUs === 0) return write();
    world.schedule.after(slowUs, () => {
      if (lifecycle.isAlive) write();
    });
  }

  #startTask(task: StoreTask): void {
    const { states, world } = this.#options;
    switch (task.kind) {
      case "readHistory": {
        const { to } = rangeOf(rowPrefixes.history);
        const from = historyKey({ revision: task.fromRevision, ordinal: 0 });
        const chunks = this.current().rows(from, to, trimRowsMax);
        return this.#later("reads", () => ({ kind: "historyRead", chunks }));
      }
      case "findHistoryTail":
        throw new Error("only a managed cluster shortens its history");
      case "rest":
        world.coverage.sometimes("a command took several steps");
        return this.mailbox.push({ kind: "rested" });
      case "readRows":
        return this.#readRows(task.wanted);
      case "readDue": {
        const { range, leaseIds } = task;
        const all = range === null ? [] : this.current().rows(range.from, range.to);
        const rows = (range?.order === "desc" ? all.toReversed() : all).slice(0, range?.rowsMax);
        const leases = [...leaseIds, ...rows.map(({ key }) => dueOfKey(key).leaseId)].flatMap((leaseId) => {
          const { from, to } = leaseScan(leaseId);
          return this.current().rows(from, to);
        });
        return this.#later("reads", () => ({ kind: "dueRead", rows, leases }));
      }
      case "readExpiring": {
        const rows = this.current().rows(task.range.from, task.range.to, task.range.rowsMax);
        const lagUs = world.isFaultPhase && world.swarm.expiries ? this.#random.below(5_000_000) : 0;
        return world.schedule.after(lagUs, () => {
          if (this.#options.lifecycle.isAlive) this.#later("reads", () => ({ kind: "expiringRead", rows }));
        });
      }
      case "makeSnapshot": {
        const { metadata, bytes } = states.imageOf(this.current());
        return this.#later("writes", () => {
          states.adopt(metadata, bytes);
          world.coverage.sometimes("a snapshot was taken");
          return { kind: "snapshotMade", snapshot: metadata, bytes: bytes.byteLength };
        });
      }
      case "abandonSnapshot":
        return; // A snapshot may be complete before it notices.
      case "readChunk":
        return this.#readChunk(task.message);
      case "storeChunk": {
        const { message } = task;
        const { from, last, snapshot } = message;
        return this.#later("writes", () => {
          const { offset, accepted } = states.storeChunk(message);
          const { lastIncludedIndex } = snapshot;
          return {
            kind: "chunkStored",
            verdict: { kind: "snapshotChunkStored", from, lastIncludedIndex, offset, last, accepted },
          };
        });
      }
      case "build":
        return this.#build(task.snapshot);
      case "removeSnapshots":
        return states.removeBelow(task.belowIndex);
      case "keepSnapshot":
      case "reclaim":
        return;
      case "retire":
        return states.retire(task.kept);
    }
  }

  /** Building a large state takes long. Meanwhile the node keeps running, or crashes. */
  #build(snapshot: SnapshotMetadata): void {
    const { states, lifecycle, world, onInstalled } = this.#options;
    world.schedule.after(this.#random.logUniform(...buildUs), () => {
      if (!lifecycle.isAlive) return;
      this.#later("writes", () => {
        const opened = states.build(snapshot);
        this.#rows = opened.rows;
        onInstalled(opened.meta, opened.rows);
        return { kind: "built", generation: generationOf(opened) };
      });
    });
  }

  #readRows(wanted: Extract<StoreTask, { kind: "readRows" }>["wanted"]): void {
    const pieces = wanted.map((each) => {
      const all = this.current().rows(each.rest.from, each.rest.to);
      const rows = (each.rest.order === "desc" ? all.toReversed() : all).slice(0, each.rowsMin);
      return { wanted: each, rows, complete: rows.length === all.length };
    });
    this.#later("reads", () => ({ kind: "rowsRead", pieces }));
  }

  #readChunk(message: Extract<RaftToStore, { kind: "readSnapshotChunk" }>): void {
    const { to, lastIncludedIndex, lastIncludedTerm, offset } = message;
    const id = { index: lastIncludedIndex, term: lastIncludedTerm };
    const bytesMax = Math.min(message.bytesMax, this.#options.world.swarm.chunkBytesMax);
    this.#later("reads", () => {
      const chunk = this.#options.states.readChunk(id, offset, bytesMax);
      const { bytes, last } = chunk ?? { bytes: new Uint8Array(0), last: false };
      return {
        kind: "chunkRead",
        chunk: { kind: "snapshotChunk", to, lastIncludedIndex, offset, bytes, last, found: chunk !== null },
      };
    });
  }

  /** Calls `finish` when the disk operation completes. Its result is an input to a later step. */
  #later(use: DiskUse, finish: () => StoreInput): void {
    const { disk, fail } = this.#options;
    disk.run(
      use,
      () => {
        let input: StoreInput;
        try {
          input = finish();
        } catch (cause) {
          return fail(cause);
        }
        this.mailbox.push(input);
      },
      fail,
    );
  }

  /** The generation that is written to. */
  current(): StateRows {
    if (this.#rows === null) throw new Error("the state is opened before it is used");
    return this.#rows;
  }
}

function generationOf({ generation, rows, meta, configuration }: OpenedState): Generation {
  return { generation, path: `generation ${generation}`, reader: rows, meta, configuration };
}

/** The number of leases that these commands expire. */
function countExpiries(commands: readonly Uint8Array[]): number {
  return commands.reduce((sum, command) => {
    const { operation } = decodeCommand(command);
    if (operation.kind === "leasesExpire") return sum + operation.leases.length;
    return sum + (operation.kind === "leaseExpire" ? 1 : 0);
  }, 0);
}
