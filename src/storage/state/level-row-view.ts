/**
 * @module
 * A row view on LevelDB: a LevelDB snapshot, and iterators on it.
 */

import { assert } from "../../base/errors/assert.ts";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { compareBytes } from "../../kv/rows/keys.ts";
import type { Row, Scan } from "../../kv/rows/row.ts";
import { ReadViewClosedError } from "../../kv/state-view.ts";
import { errorCode } from "../disk/files.ts";
import type { RowIterator, StateDatabase } from "./level-state-storage.ts";
import { type LevelSnapshot, outlived } from "./pinned-iterator.ts";
import { cursorBytes, type RowCursor, type RowView } from "./state-storage.ts";

/** LevelDB's error codes after the database was closed, which also closes its snapshots and iterators. */
const closedCodes: ReadonlySet<string> = new Set([
  "LEVEL_DATABASE_NOT_OPEN",
  "LEVEL_ITERATOR_NOT_OPEN",
  "LEVEL_SNAPSHOT_NOT_OPEN",
]);

export class LevelRowView implements RowView {
  readonly #database: StateDatabase;
  readonly #snapshot: LevelSnapshot;
  /** Serves all new scans once the snapshot is released. */
  #pinned: (RowIterator & { seek(key: Uint8Array): void }) | null = null;
  #isClosed = false;

  constructor(database: StateDatabase) {
    this.#database = database;
    this.#snapshot = orReadError(database, () => database.snapshot());
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return orReadError(this.#database, () => this.#database.getSync(key, { snapshot: this.#snapshot }));
  }

  scan({ from, to, order }: Scan): RowCursor {
    const pinned = this.#pinned;
    if (pinned === null) {
      const iterator = this.#iterator({ gte: from, lt: to, reverse: order === "desc" });
      return { next: (rowsMax) => this.#next(iterator, rowsMax), close: () => iterator.close() };
    }
    assert(order === "asc", "a view that is limited to scans reads upwards");
    orReadError(this.#database, () => pinned.seek(from));
    return {
      next: async (rowsMax) => (await this.#next(pinned, rowsMax)).filter(({ key }) => compareBytes(key, to) < 0),
      close: async () => undefined,
    };
  }

  /** Releases the snapshot, for the reason given in pinned-iterator.ts. */
  limitToScans(): void {
    this.#pinned ??= this.#iterator({});
    void this.#snapshot.close();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#snapshot.close();
    await this.#pinned?.close();
  }

  #iterator(range: { readonly gte?: Uint8Array; readonly lt?: Uint8Array; readonly reverse?: boolean }) {
    if (this.#isClosed) throw new ReadViewClosedError();
    const options = { ...range, highWaterMarkBytes: cursorBytes, snapshot: outlived(this.#snapshot) };
    return orReadError(this.#database, () => this.#database.iterator(options));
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
  if (closedCodes.has(errorCode(cause))) return new ReadViewClosedError();
  return new StorageError(`cannot read the state in ${database.location}`, { cause });
}
