/**
 * @module
 * The state's rows in memory: for tests and simulation.
 */

import type { RowChanges } from "../../src/kv/rows/row.ts";
import {
  type Row,
  type RowRange,
  type RowView,
  type StateSnapshot,
  type StateStorage,
  snapshotStepBytes,
} from "../../src/storage/state/state-storage.ts";
import { MemoryRows, takeRows } from "../../src/testing/memory-rows.ts";

/** No kind of row has the prefix 255. */
const allRows = { from: new Uint8Array(0), to: Uint8Array.of(255), order: "asc" } as const;

export class MemoryStateStorage implements StateStorage {
  #rows = new MemoryRows();

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  async write(rows: RowChanges): Promise<void> {
    this.#rows.write(rows);
  }

  read(range: RowRange): Promise<readonly Row[]> {
    return this.#rows.read(range);
  }

  async *keys(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly Uint8Array[]> {
    const keys = this.rows(from, to).map((row) => row.key);
    if (keys.length > 0) yield keys;
  }

  snapshot(): StateSnapshot {
    const remaining = this.#rows.scan(allRows);
    return { ...this.#rows.view(), next: async () => takeRows(remaining, Number.POSITIVE_INFINITY, snapshotStepBytes) };
  }

  view(): RowView {
    return this.#rows.view();
  }

  async close(): Promise<void> {
    this.#rows = new MemoryRows();
  }

  /** Rows with keys in [from, to), in order. */
  rows(from: Uint8Array, to: Uint8Array): readonly Row[] {
    return [...this.#rows.scan({ from, to, order: "asc" })];
  }
}
