/**
 * @module
 * The state machine on plain maps, and shorthands for commands.
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../../src/base/cbor/codec.ts";
import type { Command, Condition, Operation } from "../../../src/kv/command.ts";
import { type MachineLimits, machineLimits } from "../../../src/kv/limits.ts";
import {
  type AppliedBatch,
  type ApplyOptions,
  applyBatch,
  type MachineEntry,
  type OwnResult,
  type StateHashCheckpoint,
} from "../../../src/kv/machine/machine.ts";
import type { Trim } from "../../../src/kv/machine/trim.ts";
import { compareBytes, keyName, keyOfCurrent, rowPrefixes } from "../../../src/kv/rows/keys.ts";
import { KnownSpans, type SpanLimits } from "../../../src/kv/rows/known-spans.ts";
import { emptyMeta, type StateMeta } from "../../../src/kv/rows/meta.ts";
import { ReadAhead } from "../../../src/kv/rows/read-ahead.ts";
import { type CurrentRecord, decodeRecord } from "../../../src/kv/rows/record.ts";
import type { Row, RowChange, RowReader, Scan } from "../../../src/kv/rows/row.ts";
import type { Steps } from "../../../src/kv/rows/steps.ts";
import { type Chunk, decodeChunk } from "../../support/kv/decoded-chunk.ts";
import { latin1Of } from "./model.ts";

export const origin = 7;

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function text(of: Uint8Array): string {
  return new TextDecoder().decode(of);
}

/** The options for applying a batch, without `readAhead` and `trim`. */
export function options(limits: MachineLimits = machineLimits): Omit<ApplyOptions, "readAhead" | "trim"> {
  return { origin, crc32, codec: { encode, decode }, limits, changesMax: 4096, itemsPerStep: 2 };
}

/** Small, so that commands must resume after missing rows are read. */
const rowsPerRead = 3;

/** Small, so that spans are split, shrunk and dropped. */
export const tinySpans: SpanLimits = { namesMax: 2, cheapNamesMax: 1, bytesMax: 2000 };

/** Runs all steps to completion. `read` returns all rows of a scan, in its order. */
export function runToCompletion<Result>(
  steps: Steps<Result>,
  readAhead: ReadAhead = new ReadAhead(),
  read: (scan: Scan) => readonly Row[] = () => [],
): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    if (step.value === null) continue;
    const { scan, rest } = step.value;
    const rows = read(rest);
    readAhead.add(scan, rows.slice(0, rowsPerRead), rows.length <= rowsPerRead);
  }
}

/** Rows by the names of their keys. */
export class Rows implements RowReader {
  readonly rows: Map<string, { key: Uint8Array; value: Uint8Array }> = new Map();
  meta: StateMeta = emptyMeta;
  readonly limits: MachineLimits;

  /** Outlives the batches, as in the store. */
  spans: KnownSpans = new KnownSpans(tinySpans);

  /** A batch ends after this many key changes. */
  readonly #changesMax: number;

  constructor(limits: MachineLimits = machineLimits, changesMax = 4096) {
    this.limits = limits;
    this.#changesMax = changesMax;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.rows.get(keyName(key))?.value;
  }

  write(changes: Iterable<RowChange>): void {
    for (const { key, value } of changes) {
      if (value === null) this.rows.delete(keyName(key));
      else this.rows.set(keyName(key), { key, value });
    }
  }

  /**
   * Applies all entries, in as many batches as the machine needs. Returns the results, rows and state hashes of all
   * batches.
   */
  apply(
    entries: readonly MachineEntry[],
    trim: Trim | null = null,
  ): Pick<AppliedBatch, "rows" | "results" | "checkpoints"> {
    const rows: RowChange[] = [];
    const checkpoints: StateHashCheckpoint[] = [];
    const results: OwnResult[] = [];
    const end = this.meta.appliedIndex + entries.length;
    let left = trim;
    do {
      const batch = this.#applyNext(entries.slice(entries.length - (end - this.meta.appliedIndex)), left);
      left = null;
      rows.push(...batch.rows);
      results.push(...batch.results);
      checkpoints.push(...batch.checkpoints);
    } while (this.meta.appliedIndex < end);
    return { rows, results, checkpoints };
  }

  #applyNext(entries: readonly MachineEntry[], trim: Trim | null): AppliedBatch {
    const readAhead = new ReadAhead();
    const steps = applyBatch(this.meta, this, entries, {
      ...options(this.limits),
      changesMax: this.#changesMax,
      readAhead,
      spans: this.spans,
      trim,
    });
    const batch = runToCompletion(steps, readAhead, (scan) => this.scan(scan));
    this.write(batch.rows);
    this.meta = batch.meta;
    return batch;
  }

  /** All rows of the scan, in its order. */
  scan({ from, to, order }: Scan): Row[] {
    const found = [...this.rows.values()]
      .filter(({ key }) => compareBytes(key, from) >= 0 && compareBytes(key, to) < 0)
      .sort((one, other) => compareBytes(one.key, other.key));
    return order === "asc" ? found : found.reverse();
  }

  /** Current records by key, deleted ones included. */
  current(): Map<string, CurrentRecord> {
    const records = new Map<string, CurrentRecord>();
    for (const { key, value } of this.rows.values())
      if (key[0] === rowPrefixes.current)
        records.set(text(keyOfCurrent(key)), decodeRecord(keyOfCurrent(key), value, crc32));
    return records;
  }

  /** Like `current`, with the keys as Latin-1 strings. */
  currentByLatin1(): [string, CurrentRecord][] {
    return [...this.rows.values()]
      .filter(({ key }) => key[0] === rowPrefixes.current)
      .map(({ key, value }) => [latin1Of(keyOfCurrent(key)), decodeRecord(keyOfCurrent(key), value, crc32)]);
  }

  historyRows(): { key: Uint8Array; value: Uint8Array }[] {
    return [...this.rows.entries()]
      .filter(([, row]) => row.key[0] === rowPrefixes.history)
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([, row]) => row);
  }

  history(): Chunk[] {
    return this.historyRows().map(({ key, value }) => decodeChunk(key, value, crc32, this));
  }
}

const unconditional: Condition = { kind: "none" };
let sequence = 0;

export function command(operation: Operation, time = 0, term = 1): MachineEntry {
  const made: Command = { origin, sequence: ++sequence, operation };
  return { kind: "command", term, time, command: made };
}

export function put(key: string, value: string, condition: Condition = unconditional, time = 0): MachineEntry {
  return command({ kind: "put", key: bytes(key), value: bytes(value), leaseId: 0, condition }, time);
}

export function del(key: string, condition: Condition = unconditional, time = 0): MachineEntry {
  return command({ kind: "delete", key: bytes(key), condition }, time);
}

export function putAll(pairs: Readonly<Record<string, string>>, time = 0): MachineEntry {
  const operation: Operation = {
    kind: "putAll",
    pairs: Object.entries(pairs).map(([key, value]) => ({ key: bytes(key), value: bytes(value) })),
  };
  return command(operation, time);
}

export function compact(revision: number): MachineEntry {
  return command({ kind: "compact", revision });
}
