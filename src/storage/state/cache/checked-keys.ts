/**
 * @module
 * Fills a Bloom filter while a start checks the current records, so that the row cache need not read their keys again.
 */

import type { Row } from "../../../kv/rows/row.ts";
import { BloomFilter } from "./bloom-filter.ts";
import { hashOfKey } from "./key-hash.ts";

export class CheckedKeys {
  readonly #filterBytesMax: number;
  #filter: BloomFilter | undefined = new BloomFilter();

  constructor(filterBytesMax: number) {
    this.#filterBytesMax = filterBytesMax;
  }

  add(rows: readonly Pick<Row, "key">[]): void {
    const filter = this.#filter;
    if (filter === undefined) return;
    for (const { key } of rows) filter.add(hashOfKey(key));
    if (filter.bytes > this.#filterBytesMax) this.#filter = undefined;
  }

  /** Undefined if the keys were too many. Also from the second call on, since the filter could lack later writes. */
  take(): BloomFilter | undefined {
    const filter = this.#filter;
    this.#filter = undefined;
    return filter;
  }
}
