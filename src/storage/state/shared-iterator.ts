/**
 * @module
 * Any number of cursors on one LevelDB iterator without bounds. They take turns, and each seeks to where it left off.
 */

import { compareBytes, successorOf } from "../../kv/rows/keys.ts";
import type { Row, Scan } from "../../kv/rows/row.ts";
import type { RowCursor } from "./state-storage.ts";

export interface SeekableRows {
  /** Moves to the key, or to the next one in the iterator's order. */
  seek(key: Uint8Array): void;
  next(rowsMax: number): Promise<readonly Row[]>;
}

/** The iterator reads past the end of a scan. So a cursor starts with few rows, and reads more each time. */
const firstReadRows = 16;
const growth = 4;

export class SharedIterator {
  readonly #rows: SeekableRows;
  #queue: Promise<unknown> = Promise.resolve();
  /** The rest of the scan that the iterator would continue without a seek. */
  #positionedAt: Scan | null = null;

  constructor(rows: SeekableRows) {
    this.#rows = rows;
  }

  /** The scan must have the iterator's order. */
  cursor(scan: Scan): RowCursor {
    let rest: Scan | null = scan;
    let stepRows = firstReadRows;
    const read = async (rowsMax: number): Promise<readonly Row[]> => {
      if (rest === null) return [];
      const step = await this.#read(rest, Math.min(rowsMax, stepRows));
      rest = step.rest;
      stepRows *= growth;
      return step.rows;
    };
    return {
      next: (rowsMax) => {
        const rows = this.#queue.then(() => read(rowsMax));
        this.#queue = rows.catch(() => undefined);
        return rows;
      },
      close: async () => undefined,
    };
  }

  async #read(scan: Scan, rowsMax: number): Promise<{ rows: readonly Row[]; rest: Scan | null }> {
    const { from, to, order } = scan;
    if (this.#positionedAt !== scan) this.#rows.seek(order === "asc" ? from : to);
    this.#positionedAt = null;
    let read = await this.#rows.next(rowsMax);
    // A descending seek stops at `to`, which is not part of the scan.
    if (order === "desc" && read[0] !== undefined && compareBytes(read[0].key, to) === 0)
      read = [...read.slice(1), ...(await this.#rows.next(1))];
    const rows = read.filter(({ key }) => compareBytes(key, from) >= 0 && compareBytes(key, to) < 0);
    const last = rows.at(-1);
    if (last === undefined || rows.length < read.length) return { rows, rest: null };
    this.#positionedAt = order === "asc" ? { ...scan, from: successorOf(last.key) } : { ...scan, to: last.key };
    return { rows, rest: this.#positionedAt };
  }
}
