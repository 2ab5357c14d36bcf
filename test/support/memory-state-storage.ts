/**
 * @module
 * The state's rows in memory: for tests and simulation.
 */

import { compareBytes, keyName } from "../../src/kv/rows/keys.ts";
import type { RowChanges, Scan } from "../../src/kv/rows/row.ts";
import {
  cursorBytes,
  type Row,
  type RowRange,
  type RowView,
  type StateSnapshot,
  type StateStorage,
  snapshotStepBytes,
} from "../../src/storage/state/state-storage.ts";

export class MemoryStateStorage implements StateStorage {
  readonly #rows = new Map<string, Row>();
  /** All rows in order; null after a write. */
  #sorted: readonly Row[] | null = null;

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(keyName(key))?.value;
  }

  async write(rows: RowChanges): Promise<void> {
    for (const { key, value } of rows) {
      const name = keyName(key);
      if (value === null) this.#rows.delete(name);
      else this.#rows.set(name, { key: Uint8Array.from(key), value: Uint8Array.from(value) });
    }
    this.#sorted = null;
  }

  async read({ from, to, rowsMax, bytesMax, order = "asc" }: RowRange): Promise<readonly Row[]> {
    const found: Row[] = [];
    let bytes = 0;
    for (const row of inScan(this.#inOrder(), { from, to, order })) {
      if (found.length > 0 && (found.length >= rowsMax || bytes >= bytesMax)) break;
      found.push(row);
      bytes += row.key.length + row.value.length;
    }
    return found;
  }

  async *keys(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly Uint8Array[]> {
    const keys = this.rows(from, to).map((row) => row.key);
    if (keys.length > 0) yield keys;
  }

  snapshot(): StateSnapshot {
    const rows = this.#inOrder();
    const values = new Map([...this.#rows].map(([name, row]) => [name, row.value]));
    let at = 0;
    return {
      get: (key) => values.get(keyName(key)),
      next: async () => {
        const start = at;
        for (let bytes = 0; at < rows.length && (at === start || bytes < snapshotStepBytes); at++)
          bytes += (rows[at]?.key.length ?? 0) + (rows[at]?.value.length ?? 0);
        return rows.slice(start, at);
      },
      close: async () => undefined,
    };
  }

  view(): RowView {
    const rows = this.#inOrder();
    const values = new Map([...this.#rows].map(([name, row]) => [name, row.value]));
    return {
      get: (key) => values.get(keyName(key)),
      scan: (scan) => {
        const scanned = inScan(rows, scan);
        let at = 0;
        return {
          next: async (rowsMax) => {
            const start = at;
            for (
              let bytes = 0;
              at < scanned.length && at - start < rowsMax && (at === start || bytes < cursorBytes);
              at++
            )
              bytes += scanned[at]?.value.length ?? 0;
            return scanned.slice(start, at);
          },
          close: async () => undefined,
        };
      },
      close: async () => undefined,
    };
  }

  async close(): Promise<void> {
    this.#rows.clear();
  }

  /** Rows with keys in [from, to), in order. */
  rows(from: Uint8Array, to: Uint8Array): readonly Row[] {
    return inScan(this.#inOrder(), { from, to, order: "asc" });
  }

  #inOrder(): readonly Row[] {
    this.#sorted ??= [...this.#rows.values()].sort((one, other) => compareBytes(one.key, other.key));
    return this.#sorted;
  }
}

function inScan(rows: readonly Row[], { from, to, order }: Scan): readonly Row[] {
  const within = rows.slice(lowerBound(rows, from), lowerBound(rows, to));
  return order === "asc" ? within : within.reverse();
}

/** The position of the first of the sorted `rows` whose key is not below `key`. */
function lowerBound(rows: readonly Row[], key: Uint8Array): number {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareBytes(rows[middle]?.key ?? key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
