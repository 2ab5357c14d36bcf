/**
 * @module
 * A row view on LevelDB: it starts on a LevelDB snapshot, which it must not hold while it waits (pinned-iterator.ts).
 * If it is still open by then, it continues on two pinned iterators, one for each order.
 */

import { StorageError } from "../../base/errors/balsa-error.ts";
import { compareBytes, metaKey } from "../../kv/rows/keys.ts";
import type { Order, Row, Scan } from "../../kv/rows/row.ts";
import { ReadViewClosedError } from "../../kv/state-view.ts";
import { errorCode } from "../disk/files.ts";
import type { StateDatabase } from "./level-state-storage.ts";
import type { IteratorRange, RowIterator } from "./mirrors/checked-iterator.ts";
import { CheckedSnapshot, getLatest } from "./mirrors/checked-reads.ts";
import { beforeWaiting } from "./pinned-iterator.ts";
import { SharedIterator } from "./shared-iterator.ts";
import { cursorBytes, type RowCursor, type RowView, ScanRequiredError } from "./state-storage.ts";

/** LevelDB's error codes after the database was closed, which also closes its snapshots and iterators. */
const closedCodes: ReadonlySet<string> = new Set([
  "LEVEL_DATABASE_NOT_OPEN",
  "LEVEL_ITERATOR_NOT_OPEN",
  "LEVEL_SNAPSHOT_NOT_OPEN",
]);

const noRow = new Uint8Array(0);

export class LevelRowView implements RowView {
  readonly #database: StateDatabase;
  readonly #snapshot: CheckedSnapshot;
  /** The meta row, which every batch changes; empty before the first. Null once it is known to have changed. */
  #meta: Uint8Array | null = null;
  /** Serve all new scans once the snapshot is released. */
  #pinned: Readonly<Record<Order, SharedIterator>> | null = null;
  readonly #pinnedIterators: RowIterator[] = [];
  #isClosed = false;

  constructor(database: StateDatabase) {
    this.#database = database;
    this.#snapshot = orReadError(database, () => new CheckedSnapshot(database));
    beforeWaiting(() => this.#releaseSnapshot());
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (this.#isClosed) throw new ReadViewClosedError();
    if (this.#pinned === null) return orReadError(this.#database, () => this.#snapshot.get(key));
    if (this.#meta !== null) {
      const row = this.getLatest(key);
      const meta = this.getLatest(metaKey) ?? noRow;
      if (compareBytes(meta, this.#meta) === 0) return row;
      this.#meta = null;
    }
    throw new ScanRequiredError(key);
  }

  getLatest(key: Uint8Array): Uint8Array | undefined {
    return orReadError(this.#database, () => getLatest(this.#database, key));
  }

  scan(scan: Scan): RowCursor {
    if (this.#pinned !== null) return this.#pinned[scan.order].cursor(scan);
    const iterator = this.#iterator({ gte: scan.from, lt: scan.to, reverse: scan.order === "desc" });
    return { next: (rowsMax) => this.#next(iterator, rowsMax), close: () => iterator.close() };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#snapshot.close();
    for (const iterator of this.#pinnedIterators) await iterator.close();
  }

  #releaseSnapshot(): void {
    if (this.#isClosed) return;
    try {
      this.#meta = this.get(metaKey) ?? noRow;
      this.#pinned = { asc: this.#pin("asc"), desc: this.#pin("desc") };
    } catch {
      // The database is closed or unreadable. The reader's next call fails, and it retries on a new view.
      this.#isClosed = true;
    }
    void this.#snapshot.close();
  }

  #pin(order: Order): SharedIterator {
    const iterator = this.#iterator({ reverse: order === "desc" });
    this.#pinnedIterators.push(iterator);
    return new SharedIterator({
      seek: (key) => orReadError(this.#database, () => iterator.seek(key)),
      next: (rowsMax) => this.#next(iterator, rowsMax),
    });
  }

  #iterator(range: Pick<IteratorRange, "gte" | "lt" | "reverse">): RowIterator {
    if (this.#isClosed) throw new ReadViewClosedError();
    return orReadError(this.#database, () => this.#snapshot.iterator({ ...range, highWaterMarkBytes: cursorBytes }));
  }

  async #next(iterator: RowIterator, rowsMax: number): Promise<readonly Row[]> {
    if (this.#isClosed) throw new ReadViewClosedError();
    try {
      const entries = await iterator.nextv(rowsMax);
      return entries.map(([key, value]) => ({ key, value }));
    } catch (cause) {
      throw readError(this.#database, cause);
    }
  }
}

function orReadError<Result>(database: StateDatabase, read: () => Result): Result {
  try {
    return read();
  } catch (cause) {
    throw readError(database, cause);
  }
}

function readError(database: StateDatabase, cause: unknown): Error {
  if (cause instanceof StorageError) return cause;
  if (closedCodes.has(errorCode(cause))) return new ReadViewClosedError();
  return new StorageError(`cannot read the state in ${database.location}`, { cause });
}
