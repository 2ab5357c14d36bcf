/**
 * @module
 * Lists keys as of a revision: scans the rows of a read view in order, and searches the history for keys that have
 * changed since.
 */

import { crc32 } from "node:zlib";
import { keyItemOf } from "../../../kv/machine/transaction-run.ts";
import { isExpiredBy } from "../../../kv/rows/expiry-row.ts";
import { currentScan, keyOfCurrent } from "../../../kv/rows/keys.ts";
import { exchangeHash } from "../../../kv/rows/meta.ts";
import { type CurrentRecord, decodeRecord, type KeyItem } from "../../../kv/rows/record.ts";
import type { RangeQuery, RangeStep, RecordCursor, StepBounds } from "../../../kv/state-view.ts";
import { isEmptyRange } from "../../../kv/transaction.ts";
import type { Row, RowCursor } from "../state-storage.ts";
import { verified, verifiedSync } from "../verify/verified.ts";
import type { HistoryReader } from "./history-reader.ts";
import { isGoneAt, KeyCursor, type KeySource } from "./key-cursor.ts";
import { PastSearch } from "./past-search.ts";

/** The most history search steps in one step of a listing. */
const searchStepsMax = 64;
const rowsPerRead = 256;
/** Expired keys have their own limit in a step, so that a caller that wants one key does not pass them one at a time. */
const expiredRowsMax = 512;

export class RangeReader implements RecordCursor {
  hashSum = 0;
  readonly #query: RangeQuery;
  readonly #history: HistoryReader;
  readonly #rows: RowCursor | null;
  #buffered: readonly Row[] = [];
  #position = 0;
  /** The expired keys that this step has left out. */
  #expiredRows = 0;
  /** The key whose history is being searched. */
  #searching: { readonly key: Uint8Array; readonly search: PastSearch } | null = null;

  constructor(query: RangeQuery, source: KeySource) {
    this.#query = query;
    this.#history = source.history;
    const { range, order, values, revision } = query;
    const scan = { ...currentScan(range, order), allowsGaps: !values };
    this.#rows = isEmptyRange(range) ? null : new KeyCursor(source, scan, revision);
  }

  async next({ rowsMax, bytesMax }: StepBounds): Promise<RangeStep> {
    const items: KeyItem[] = [];
    let bytes = 0;
    let searchSteps = 0;
    this.#expiredRows = 0;
    for (let rows = this.#searching === null ? 0 : 1; ;) {
      if (this.#searching !== null) {
        const { key, search } = this.#searching;
        for (; !search.found; searchSteps++) {
          if (searchSteps === searchStepsMax) return { items, done: false };
          await verified(() => search.step());
        }
        this.#addItem(items, key, search.record);
        await search.close();
        this.#searching = null;
      }
      const remaining = rowsMax - rows + this.#expiredRows;
      if (remaining <= 0 || bytes >= bytesMax || this.#expiredRows >= expiredRowsMax) return { items, done: false };
      if (this.#position === this.#buffered.length) await this.#readRows(remaining + this.#expiredRows);
      const row = this.#buffered[this.#position++];
      if (row === undefined) return { items, done: true };
      // It stands for many tombstones.
      if (isGoneAt(row, this.#query.revision)) return { items, done: false };
      rows++;
      bytes += row.key.length + row.value.length;
      // Callers also learn from a step how much a reader of whole rows would read.
      for (const gap of row.gaps ?? []) bytes += gap.length;
      const key = keyOfCurrent(row.key);
      const record = verifiedSync(() => decodeRecord(key, row.value, crc32, row.gaps));
      if (record.modRevision <= this.#query.revision) this.#addItem(items, key, record);
      else this.#searching = { key, search: new PastSearch(this.#history, key, record, this.#query.revision) };
    }
  }

  #addItem(items: KeyItem[], key: Uint8Array, record: CurrentRecord | null): void {
    if (record?.kind !== "value") return;
    if (isExpiredBy(record.expiresAt, this.#query.expiredBy)) {
      this.#expiredRows++;
      return;
    }
    items.push(keyItemOf(key, record, this.#query.values));
    this.hashSum = exchangeHash(this.hashSum, 0, record.hash);
  }

  async close(): Promise<void> {
    await this.#searching?.search.close();
    await this.#rows?.close();
  }

  async #readRows(rowsMax: number): Promise<void> {
    this.#buffered = (await this.#rows?.next(Math.min(rowsMax, rowsPerRead))) ?? [];
    this.#position = 0;
  }
}
