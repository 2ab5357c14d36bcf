/**
 * @module
 * Runs many small scans on one iterator. An iterator per scan would cost more than reading its rows: leases that expire
 * together have few keys each, and are stored close together.
 */

import { compareBytes } from "../../kv/rows/keys.ts";
import type { Row, Scan } from "../../kv/rows/row.ts";
import type { RowIterator } from "./mirrors/checked-iterator.ts";

export type SeekingIterator = Pick<RowIterator, "seek" | "nextv">;

/** How many rows are read at the start and after each seek. Each further sequential read takes four times as many. */
const rowsPerReadMin = 16;
const rowsPerReadMax = 1024;

export interface ScatteredScan {
  readonly scan: Scan;
  /** The limit for this scan: at least 1. */
  readonly rowsMax: number;
}

export interface ScannedRows {
  readonly rows: readonly Row[];
  /** Whether the scan has no more rows. */
  readonly complete: boolean;
}

/**
 * Returns the rows of each scan. The scans must be ascending, sorted, disjoint, and within the iterator's range. Once
 * it has read `bytesMax`, it skips the remaining scans.
 */
export async function readScattered(
  iterator: SeekingIterator,
  scans: readonly ScatteredScan[],
  bytesMax: number,
): Promise<readonly ScannedRows[]> {
  const found: ScannedRows[] = [];
  const cursor = new Cursor(iterator);
  for (const { scan, rowsMax } of scans) {
    if (cursor.bytes >= bytesMax) break;
    const rows: Row[] = [];
    let row = await cursor.at(scan.from);
    while (row !== undefined && compareBytes(row.key, scan.to) < 0 && rows.length < rowsMax) {
      rows.push(row);
      row = await cursor.next();
    }
    found.push({ rows, complete: row === undefined || compareBytes(row.key, scan.to) >= 0 });
  }
  return found;
}

class Cursor {
  readonly #iterator: SeekingIterator;
  #rows: [Uint8Array, Uint8Array][] = [];
  #position = 0;
  #size = rowsPerReadMin;
  #isAtEnd = false;
  /** Bytes read so far. */
  bytes = 0;

  constructor(iterator: SeekingIterator) {
    this.#iterator = iterator;
  }

  /** The first row at or after `from`. The cursor cannot move backwards. */
  async at(from: Uint8Array): Promise<Row | undefined> {
    for (let row = this.#row(); row !== undefined; row = this.#row()) {
      if (compareBytes(row.key, from) >= 0) return row;
      this.#position++;
    }
    if (this.#isAtEnd) return undefined;
    this.#iterator.seek(from);
    this.#size = rowsPerReadMin;
    return await this.#read();
  }

  async next(): Promise<Row | undefined> {
    this.#position++;
    const row = this.#row();
    if (row !== undefined || this.#isAtEnd) return row;
    this.#size = Math.min(this.#size * 4, rowsPerReadMax);
    return await this.#read();
  }

  #row(): Row | undefined {
    const entry = this.#rows[this.#position];
    return entry === undefined ? undefined : { key: entry[0], value: entry[1] };
  }

  async #read(): Promise<Row | undefined> {
    this.#rows = await this.#iterator.nextv(this.#size);
    this.#position = 0;
    this.#isAtEnd = this.#rows.length === 0;
    for (const [key, value] of this.#rows) this.bytes += key.length + value.length;
    return this.#row();
  }
}
