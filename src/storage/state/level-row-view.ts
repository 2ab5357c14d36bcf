/**
 * @module
 * A row view on LevelDB: a LevelDB snapshot, and iterators on it.
 */

import { StorageError } from "../../base/errors/balsa-error.ts";
import type { Row, Scan } from "../../kv/rows/row.ts";
import { ReadViewClosedError } from "../../kv/state-view.ts";
import { errorCode } from "../disk/files.ts";
import type { RowIterator, StateDatabase } from "./level-state-storage.ts";
import { cursorBytes, type RowCursor, type RowView } from "./state-storage.ts";

/** LevelDB's error codes after the database was closed, which also closes its snapshots and iterators. */
const closedCodes: ReadonlySet<string> = new Set([
  "LEVEL_DATABASE_NOT_OPEN",
  "LEVEL_ITERATOR_NOT_OPEN",
  "LEVEL_SNAPSHOT_NOT_OPEN",
]);

export class LevelRowView implements RowView {
  readonly #database: StateDatabase;
  readonly #snapshot: ReturnType<StateDatabase["snapshot"]>;

  constructor(database: StateDatabase) {
    this.#database = database;
    this.#snapshot = orReadError(database, () => database.snapshot());
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return orReadError(this.#database, () => this.#database.getSync(key, { snapshot: this.#snapshot }));
  }

  scan({ from, to, order }: Scan): RowCursor {
    const options = { gte: from, lt: to, reverse: order === "desc", highWaterMarkBytes: cursorBytes };
    const iterator: RowIterator = orReadError(this.#database, () =>
      this.#database.iterator({ ...options, snapshot: this.#snapshot }),
    );
    return new LevelRowCursor(this.#database, iterator);
  }

  async close(): Promise<void> {
    await this.#snapshot.close();
  }
}

class LevelRowCursor implements RowCursor {
  readonly #database: StateDatabase;
  readonly #iterator: RowIterator;

  constructor(database: StateDatabase, iterator: RowIterator) {
    this.#database = database;
    this.#iterator = iterator;
  }

  async next(rowsMax: number): Promise<readonly Row[]> {
    try {
      const entries = await this.#iterator.nextv(rowsMax);
      return entries.map(([key, value]) => ({ key, value }));
    } catch (cause) {
      throw readError(this.#database, cause);
    }
  }

  async close(): Promise<void> {
    await this.#iterator.close();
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
