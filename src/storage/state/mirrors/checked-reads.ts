/**
 * @module
 * Every read of the state's LevelDB. Once all rows have mirrors, it compares the two, and throws `MismatchError` if they
 * differ.
 */

import type { Level } from "level";
import { compareBytes } from "../../../kv/rows/keys.ts";
import { type LevelSnapshot, outlived } from "../pinned-iterator.ts";
import { CheckedIterator, type IteratorRange, type RowIterator } from "./checked-iterator.ts";
import { isMirrored, mirrorKey, mirrorsValue, progressKey } from "./mirror-row.ts";
import { recordMismatch } from "./mismatch.ts";

type Database = Level<Uint8Array, Uint8Array>;

const asText = { keyEncoding: "view", valueEncoding: "utf8" } as const;

/**
 * For an iterator without keys. classic-level still makes an empty key for each entry, and a buffer would triple the
 * cost. It takes bytes as bounds in any format.
 */
const omittedKeys = {
  name: "balsa-omitted-key",
  format: "utf8",
  encode: (key: Uint8Array) => key as unknown as string,
  decode: () => progressKey,
} as const;

/** The handles that have seen the last mirror added. */
const completed = new WeakSet<Database>();

export function hasAllMirrors(database: Database): boolean {
  if (completed.has(database)) return true;
  const progress = database.getSync(progressKey);
  if (progress === undefined || compareBytes(progress, progressKey) !== 0) return false;
  completed.add(database);
  return true;
}

export function getLatest(database: Database, key: Uint8Array): Uint8Array | undefined {
  const isChecked = isMirrored(key) && hasAllMirrors(database);
  const value = database.getSync(key);
  if (!isChecked || agree(key, value, database.getSync<Uint8Array, string>(mirrorKey(key), asText))) return value;
  // A batch may have come between the two reads.
  return withSnapshot(database, (snapshot) => snapshot.get(key));
}

/** An iterator that holds no snapshot (pinned-iterator.ts). */
export function iterateLatest(database: Database, range: IteratorRange): RowIterator {
  return withSnapshot(database, (snapshot) => snapshot.iterator(range));
}

/** Must be closed before this thread waits. Its iterators outlive it. */
export class CheckedSnapshot {
  readonly #database: Database;
  readonly #isChecked: boolean;
  readonly #snapshot: LevelSnapshot;

  constructor(database: Database) {
    this.#database = database;
    // In the other order, the snapshot could lack the last mirrors.
    this.#isChecked = hasAllMirrors(database);
    this.#snapshot = database.snapshot();
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const snapshot = this.#snapshot;
    const value = this.#database.getSync(key, { snapshot });
    if (!this.#isChecked || !isMirrored(key)) return value;
    if (agree(key, value, this.#database.getSync<Uint8Array, string>(mirrorKey(key), { ...asText, snapshot })))
      return value;
    throw recordMismatch(this.#database.location);
  }

  iterator(range: IteratorRange): RowIterator {
    const snapshot = outlived(this.#snapshot);
    const lt = range.lt !== undefined && compareBytes(range.lt, progressKey) < 0 ? range.lt : progressKey;
    const rows = this.#database.iterator({ ...range, lt, snapshot });
    if (!this.#isChecked) return rows;
    const mirrors = this.#database.iterator<Uint8Array, string>({
      gte: mirrorKey(range.gte ?? new Uint8Array(0)),
      lt: mirrorKey(lt),
      reverse: range.reverse === true,
      keys: false,
      keyEncoding: omittedKeys,
      valueEncoding: "utf8",
      highWaterMarkBytes: range.highWaterMarkBytes,
      snapshot,
    });
    return new CheckedIterator(rows, mirrors, range, this.#database.location);
  }

  close(): Promise<void> {
    return this.#snapshot.close();
  }
}

function withSnapshot<Result>(database: Database, read: (snapshot: CheckedSnapshot) => Result): Result {
  const snapshot = new CheckedSnapshot(database);
  try {
    return read(snapshot);
  } finally {
    // Nothing refers to it, so this releases it before it returns, and cannot fail.
    void snapshot.close();
  }
}

function agree(key: Uint8Array, value: Uint8Array | undefined, mirror: string | undefined): boolean {
  if (value === undefined) return mirror === undefined;
  return mirror !== undefined && mirrorsValue(mirror, key, value);
}
