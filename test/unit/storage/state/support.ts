/**
 * @module
 * A test's clean-up, a stand-in for the main thread's LevelDB handles, and helpers that apply entries to a state.
 */

import { crc32 } from "node:zlib";
import { afterEach } from "mocha";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import type { Command } from "../../../../src/kv/command.ts";
import { machineLimits } from "../../../../src/kv/limits.ts";
import {
  type AppliedBatch,
  type ApplyOptions,
  applyBatch,
  type MachineEntry,
} from "../../../../src/kv/machine/machine.ts";
import type { StateMeta } from "../../../../src/kv/rows/meta.ts";
import { ReadAhead } from "../../../../src/kv/rows/read-ahead.ts";
import { type Configuration, emptyConfiguration, type SnapshotMetadata } from "../../../../src/raft/types.ts";
import { openStateDatabase, type StateDatabase } from "../../../../src/storage/state/level-state-storage.ts";
import type { StateStorage } from "../../../../src/storage/state/state-storage.ts";
import type { LevelHandles } from "../../../../src/storage/state-generations.ts";

export const origin = 7;

const cleanups: (() => Promise<unknown>)[] = [];

/** Registers work to run after the test, in reverse order. */
export function cleanUp(work: () => Promise<unknown>): void {
  cleanups.push(work);
}

/** Call inside a `describe` whose tests use `cleanUp`. */
export function cleansUp(): void {
  afterEach(async () => {
    for (let work = cleanups.pop(); work !== undefined; work = cleanups.pop()) await work();
  });
}

/** Holds the first handle of each path, as the main thread does. */
export class TestLevelHandles implements LevelHandles {
  readonly #kept: Map<string, StateDatabase> = new Map();

  constructor() {
    cleanUp(async () => {
      for (const database of this.#kept.values()) await database.close();
    });
  }

  get paths(): string[] {
    return [...this.#kept.keys()];
  }

  async acquire(path: string): Promise<void> {
    this.#kept.set(path, await openStateDatabase(path));
  }

  async release(path: string): Promise<void> {
    await this.#kept.get(path)?.close();
    this.#kept.delete(path);
  }
}

export function bytes(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text));
}

let sequence = 0;

export function put(key: string, value: string): MachineEntry {
  const operation = {
    kind: "put",
    key: bytes(key),
    value: bytes(value),
    leaseId: 0,
    condition: { kind: "none" },
  } as const;
  const command: Command = { origin, sequence: ++sequence, operation };
  return { kind: "command", term: 1, time: 5, command };
}

export function del(key: string): MachineEntry {
  const operation = { kind: "delete", key: bytes(key), condition: { kind: "none" } } as const;
  return { kind: "command", term: 1, time: 5, command: { origin, sequence: ++sequence, operation } };
}

export const owner = { nodeId: "n1", clusterId: "cluster", incarnation: "a" };

export const configuration: Configuration = { ...emptyConfiguration, voters: ["n1", "n2"] };

export function configurationEntry(): MachineEntry {
  return { kind: "configuration", term: 1, time: 5, configuration: encode(configuration) };
}

/** Applies one batch; it may end before the last of many entries. */
export async function apply(
  storage: StateStorage,
  meta: StateMeta,
  entries: readonly MachineEntry[],
): Promise<AppliedBatch> {
  const readAhead = new ReadAhead();
  const steps = applyBatch(meta, storage, entries, { ...batchOptions, readAhead });
  for (;;) {
    const step = steps.next();
    if (step.done === true) {
      await storage.write(step.value.rows);
      return step.value;
    }
    if (step.value === null) continue;
    const { scan, rest, rowsMin } = step.value;
    const rows = await storage.read({ ...rest, rowsMax: rowsMin, bytesMax: Number.POSITIVE_INFINITY });
    readAhead.add(scan, rows, rows.length < rowsMin);
  }
}

export const batchOptions: Omit<ApplyOptions, "readAhead"> = {
  origin,
  crc32,
  codec: { encode, decode },
  limits: machineLimits,
  changesMax: 4096,
  itemsPerStep: 2,
  trim: null,
};

export function metadataOf(meta: StateMeta): SnapshotMetadata {
  return {
    lastIncludedIndex: meta.appliedIndex,
    lastIncludedTerm: meta.appliedTerm,
    lastIncludedTime: meta.time,
    configuration,
  };
}
