/**
 * @module
 * A manually stepped store. Its rows are in memory, and the test decides when each write completes.
 */

import type { RaftToStore } from "../../../../src/actors/protocol/raft-store.ts";
import type { StoreToIngress } from "../../../../src/actors/protocol/store-ingress.ts";
import type { Generation, ReadPiece, StoreEffects, StoreInput, StoreTask } from "../../../../src/actors/store/input.ts";
import type { LeaseRead } from "../../../../src/actors/store/lease-search.ts";
import { createStore, type StoreState } from "../../../../src/actors/store/state.ts";
import { stepStore } from "../../../../src/actors/store/step.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { dueOfKey, leaseScan, rangeOf, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import {
  type CommandEntry,
  type Configuration,
  type Entry,
  emptyConfiguration,
  type SnapshotMetadata,
} from "../../../../src/raft/types.ts";
import { decodeCommand, encodeCommand } from "../../../../src/storage/format/command.ts";
import { encodeEntries } from "../../../../src/storage/format/entries.ts";
import { findHistoryTail } from "../../../../src/storage/snapshot/short-history.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";

export const origin = 7;
export const itemsPerStep = 10;
export const dueRowsMax = 8;
export const configuration: Configuration = { ...emptyConfiguration, voters: ["n1"] };

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function put(
  index: number,
  key: string,
  value: string,
  of: { sequence?: number; term?: number; origin?: number } = {},
): CommandEntry {
  const operation: Operation = {
    kind: "put",
    key: bytes(key),
    value: bytes(value),
    leaseId: 0,
    condition: { kind: "none" },
  };
  const command = encodeCommand({ origin: of.origin ?? origin, sequence: of.sequence ?? index, operation });
  return { kind: "command", index, term: of.term ?? 1, time: index, command };
}

/** A stamped command entry that originates from this process. */
export function command(operation: Operation, index: number, time: number = index, term = 1): CommandEntry {
  const encoded = encodeCommand({ origin, sequence: index, operation });
  return { kind: "command", index, term, time, command: encoded };
}

/** One command that puts `keys` keys. */
export function putAll(index: number, keys: number): CommandEntry {
  const pairs = Array.from({ length: keys }, (_, ordinal) => ({ key: bytes(`key ${ordinal}`), value: bytes("x") }));
  const command = encodeCommand({ origin, sequence: index, operation: { kind: "putAll", pairs } });
  return { kind: "command", index, term: 1, time: index, command };
}

export function configurationAt(index: number): Entry {
  return { kind: "configuration", index, term: 1, time: index, change: { steps: [], transition: "auto" } };
}

export function applyMessage(
  entries: readonly Entry[],
  configurations: readonly Configuration[] = [],
  awaited = true,
): RaftToStore {
  const firstIndex = entries[0]?.index ?? 0;
  return { kind: "apply", firstIndex, entries: encodeEntries(entries), configurations, awaited };
}

export function metadata(index: number, term = 1): SnapshotMetadata {
  return { lastIncludedIndex: index, lastIncludedTerm: term, lastIncludedTime: index, configuration };
}

export class SteppedStore {
  readonly storage: MemoryStateStorage = new MemoryStateStorage();
  readonly state: StoreState;
  /** The effects of the last step. */
  effects: StoreEffects;
  /** Whether the next steps see a watch or a request that waits for the state. */
  stateAwaited = false;
  /** The limit for the changes in the next batches' messages. */
  reportedBytesMax = 0;
  /** What the store has proposed so far, in `settle`. */
  readonly proposed: Operation[] = [];
  /** The number of reads of leases or expiring keys so far. */
  expiryReads = 0;
  /** That number at the time of each proposal. */
  readonly readsBeforeProposal: number[] = [];
  readonly warnings: string[] = [];
  /** The size in each `historyShortened` so far. */
  readonly shortenedBytes: number[] = [];
  /** Effects that `settle` has not executed yet. */
  #unsettled: StoreEffects[] = [];

  /** By default, no batch is reported before the test has written it. */
  constructor(historyBytesMax = 1e9, redoBytesMax = 0) {
    const generation: Generation = {
      generation: 1,
      path: "/state/1",
      reader: this.storage,
      meta: emptyMeta,
      configuration: emptyConfiguration,
    };
    const limits = { bytesMax: historyBytesMax, ageMax: 1e9, revisionsMin: 10 };
    const reportedBytesMax = (): number => this.reportedBytesMax;
    this.state = createStore(
      {
        origin,
        limits,
        batchEntriesMax: 4,
        itemsPerStep,
        dueRowsMax,
        redoBytesMax,
        get reportedBytesMax() {
          return reportedBytesMax();
        },
      },
      generation,
      0,
    );
    this.effects = stepStore(this.state, []);
  }

  step(...inputs: StoreInput[]): StoreEffects {
    this.effects = stepStore(this.state, inputs, this.stateAwaited);
    this.#unsettled.push(this.effects);
    this.warnings.push(...this.effects.warnings);
    for (const message of this.effects.toRaft)
      if (message.kind === "historyShortened") this.shortenedBytes.push(message.historyBytes);
    return this.effects;
  }

  raft(...messages: RaftToStore[]): StoreEffects {
    return this.step(...messages.map((message): StoreInput => ({ kind: "raft", message })));
  }

  /** Steps a large batch until it is complete or needs rows. */
  finishBatch(): StoreEffects {
    while (this.effects.tasks.some(({ kind }) => kind === "rest")) this.step({ kind: "rested" });
    return this.effects;
  }

  /** Completes the write in flight, and reports it to the store. */
  async finishWrite(): Promise<StoreEffects> {
    const { writing } = this.state;
    if (writing === null) throw new Error("no write is under way");
    await this.storage.write(writing.rows);
    return this.step({ kind: "written" });
  }

  async readHistory(): Promise<StoreEffects> {
    const chunks = await this.storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 2, bytesMax: 1e9 });
    return this.step({ kind: "historyRead", chunks });
  }

  /** Makes this node the leader, and sends the cluster time to the store. */
  lead(time: number, term = 1): StoreEffects {
    return this.raft({ kind: "leading", leading: true, term }, { kind: "time", term, time });
  }

  /**
   * Executes the store's effects as the disk and raft would, until none are left. Proposals are committed with this
   * timestamp. Returns all messages to ingress.
   */
  async settle({ time = 0, term = 1 }: { time?: number; term?: number } = {}): Promise<StoreToIngress[]> {
    const reported: StoreToIngress[] = [];
    for (let effects = this.#unsettled.shift(); effects !== undefined; effects = this.#unsettled.shift()) {
      const { tasks, write, toRaft, toIngress } = effects;
      reported.push(...toIngress);
      for (const task of tasks) await this.#perform(task);
      if (write !== null) await this.finishWrite();
      const proposed = toRaft.flatMap((message) => (message.kind === "storeProposal" ? message.commands : []));
      this.proposed.push(...proposed.map((command) => decodeCommand(command).operation));
      const entries = proposed.map((command, place): Entry => {
        return { kind: "command", index: this.state.receivedIndex + 1 + place, term, time, command };
      });
      const last = entries.at(-1);
      if (last === undefined) continue;
      this.readsBeforeProposal.push(this.expiryReads);
      const responses = toRaft.flatMap((message): RaftToStore[] => {
        const response = { kind: "storeProposalResponse", term, lastIndex: last.index } as const;
        if (message.kind !== "storeProposal") return [];
        return [message.topic === undefined ? response : { ...response, topic: message.topic }];
      });
      this.raft(...responses, applyMessage(entries));
    }
    return reported;
  }

  async readDue({ range, leaseIds }: LeaseRead): Promise<StoreEffects> {
    const rows = range === null ? [] : await this.storage.read(range);
    const leases = [...leaseIds, ...rows.map(({ key }) => dueOfKey(key).leaseId)].flatMap((leaseId) => {
      const scan = leaseScan(leaseId);
      return this.storage.rows(scan.from, scan.to);
    });
    this.expiryReads += 1;
    return this.step({ kind: "dueRead", rows, leases });
  }

  async #perform(task: StoreTask): Promise<StoreEffects> {
    switch (task.kind) {
      case "readHistory":
        return this.readHistory();
      case "findHistoryTail":
        return this.step({ kind: "historyTailFound", tail: await findHistoryTail(this.storage, task.meta, task) });
      case "rest":
        return this.step({ kind: "rested" });
      case "readRows": {
        const pieces: ReadPiece[] = [];
        for (const wanted of task.wanted) {
          // Few rows at a time, so that commands restart more than once.
          const rows = await this.storage.read({ ...wanted.rest, rowsMax: 3, bytesMax: 1e9 });
          pieces.push({ wanted, rows, complete: rows.length < 3 });
        }
        return this.step({ kind: "rowsRead", pieces });
      }
      case "readDue":
        return this.readDue(task);
      case "readExpiring":
        this.expiryReads += 1;
        return this.step({ kind: "expiringRead", rows: await this.storage.read(task.range) });
      case "reclaim":
        return this.effects;
      case "build":
      case "keepSnapshot":
      case "removeSnapshots":
      case "abandonSnapshot":
      case "makeSnapshot":
      case "readChunk":
      case "retire":
      case "storeChunk":
        throw new Error(`${task.kind} is not done here`);
    }
  }
}
