/**
 * @module
 * Reads a range of rows together with their mirrors, which come in the same order.
 */

import { isMirrored, mirroredPrefix, mirrorKey, mirrorsKey, mirrorsValue } from "./mirror-row.ts";
import { recordMismatch } from "./mismatch.ts";

/** The part of LevelDB's iterator that is used. */
export interface RowIterator<Key = Uint8Array, Value = Uint8Array> {
  /** The next entries, at most `size`; none at the end. */
  nextv(size: number): Promise<[Key, Value][]>;
  /** Moves to the key, or to the next one in the iterator's order. */
  seek(key: Uint8Array): void;
  close(): Promise<void>;
}

export interface IteratorRange {
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
  readonly reverse?: boolean;
  /** False if only the keys are needed. */
  readonly values?: boolean;
  /** Limits each read. */
  readonly highWaterMarkBytes: number;
}

type MirrorIterator = RowIterator<unknown, string>;

export class CheckedIterator implements RowIterator {
  readonly #rows: RowIterator;
  readonly #mirrors: MirrorIterator;
  readonly #path: string;
  readonly #direction: 1 | -1;
  readonly #hasValues: boolean;
  /** The mirrors of the next rows. */
  #ahead: [unknown, string][] = [];
  /** The prefix of the last row, or of the key of a later `seek`. */
  #prefix: number | undefined;

  /** Both iterators cover `range` at one snapshot of the generation in `path`. */
  constructor(rows: RowIterator, mirrors: MirrorIterator, range: IteratorRange, path: string) {
    this.#rows = rows;
    this.#mirrors = mirrors;
    this.#path = path;
    this.#direction = range.reverse === true ? -1 : 1;
    this.#hasValues = range.values !== false;
  }

  async nextv(size: number): Promise<[Uint8Array, Uint8Array][]> {
    const [rows] = await Promise.all([this.#rows.nextv(size), this.#readAhead(size)]);
    if (rows.length === 0 && this.#ahead.length > 0) throw recordMismatch(this.#path);
    let used = 0;
    for (const [key, value] of rows) {
      const mirror = this.#ahead[used]?.[1];
      const isRight = isMirrored(key) ? this.#matches(mirror, key, value) : this.#isInOrder(mirror, key[0] ?? 0);
      if (!isRight) throw recordMismatch(this.#path);
      if (isMirrored(key)) used++;
      this.#prefix = key[0];
    }
    this.#ahead = this.#ahead.slice(used);
    return rows;
  }

  seek(key: Uint8Array): void {
    this.#ahead = [];
    this.#prefix = key[0];
    this.#rows.seek(key);
    this.#mirrors.seek(mirrorKey(key));
  }

  async close(): Promise<void> {
    await Promise.all([this.#rows.close(), this.#mirrors.close()]);
  }

  async #readAhead(size: number): Promise<void> {
    while (this.#ahead.length < size) {
      const read = await this.#mirrors.nextv(size - this.#ahead.length);
      if (read.length === 0) return;
      this.#ahead = this.#ahead.concat(read);
    }
  }

  #matches(mirror: string | undefined, key: Uint8Array, value: Uint8Array): boolean {
    return mirror !== undefined && mirrorsKey(mirror, key) && (!this.#hasValues || mirrorsValue(mirror, key, value));
  }

  /** A row without a mirror can end a scan. So no row before it may be missing, and its own prefix must be undamaged. */
  #isInOrder(nextMirror: string | undefined, prefix: number): boolean {
    const next = nextMirror === undefined ? prefix : mirroredPrefix(nextMirror);
    return (prefix - (this.#prefix ?? prefix)) * this.#direction >= 0 && (next - prefix) * this.#direction >= 0;
  }
}
