/**
 * @module
 * Many small scans by one iterator. An iterator for each would cost more than their rows: leases that end together have
 * few keys each, and lie close to each other.
 */

import { compareBytes } from "../../kv/rows/keys.ts";
import type { Row, Scan } from "../../kv/rows/row.ts";

/** What is used of LevelDB's iterator. */
export interface SeekingIterator {
  seek(key: Uint8Array): void;
  nextv(size: number): Promise<[Uint8Array, Uint8Array][]>;
}

/** Rows at first, and after each jump; four times as many while all are of use. */
const rowsAtFirst = 16;
const rowsAtOnceMax = 1024;

export interface ScatteredScan {
  readonly scan: Scan;
  /** Of this scan: one row at least. */
  readonly rowsMax: number;
}

export interface ScannedRows {
  readonly rows: readonly Row[];
  /** Whether the scan has no more. */
  readonly complete: boolean;
}

/**
 * The rows of each scan. The scans are ascending, in order, and do not overlap; the iterator covers them. Once there are
 * `bytesMax`, it gives fewer scans than were asked for.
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
  #place = 0;
  #size = rowsAtFirst;
  #isAtEnd = false;
  /** Read so far. */
  bytes = 0;

  constructor(iterator: SeekingIterator) {
    this.#iterator = iterator;
  }

  /** The first row from there on, which must not be behind the present one. */
  async at(from: Uint8Array): Promise<Row | undefined> {
    for (let row = this.#row(); row !== undefined; row = this.#row()) {
      if (compareBytes(row.key, from) >= 0) return row;
      this.#place++;
    }
    if (this.#isAtEnd) return undefined;
    this.#iterator.seek(from);
    this.#size = rowsAtFirst;
    return await this.#read();
  }

  async next(): Promise<Row | undefined> {
    this.#place++;
    const row = this.#row();
    if (row !== undefined || this.#isAtEnd) return row;
    this.#size = Math.min(this.#size * 4, rowsAtOnceMax);
    return await this.#read();
  }

  #row(): Row | undefined {
    const entry = this.#rows[this.#place];
    return entry === undefined ? undefined : { key: entry[0], value: entry[1] };
  }

  async #read(): Promise<Row | undefined> {
    this.#rows = await this.#iterator.nextv(this.#size);
    this.#place = 0;
    this.#isAtEnd = this.#rows.length === 0;
    for (const [key, value] of this.#rows) this.bytes += key.length + value.length;
    return this.#row();
  }
}
