/**
 * @module
 * Recent rows come from memory, a filter answers for keys that do not exist, everything else is read from disk.
 *
 * To find that a key is new, LevelDB looks into one file of each level, and into every file of the lowest. It counts these
 * looks: after a thousand, it merges a file with the next level, long before it would have to. So puts of new keys would
 * cost twice the compaction of puts over known ones. The same holds, to a smaller degree, for existing keys that were
 * written some time ago.
 */

import { setImmediate } from "node:timers/promises";
import { asPlain } from "../../../base/cbor/codec.ts";
import { rangeOf, rowPrefixes } from "../../../kv/rows/keys.ts";
import type { RowChange, RowChanges, RowReader } from "../../../kv/rows/row.ts";
import { BloomFilter } from "./bloom-filter.ts";
import { hashOfKey } from "./key-hash.ts";
import { RecentRows } from "./recent-rows.ts";

/** Rows that clients name: only these are asked for before they are made. */
const coveredPrefixes: readonly number[] = [rowPrefixes.current, rowPrefixes.session];

/** Of a large batch: in between, the thread serves others. */
const rowsAtOnce = 8192;

export interface KnownRowsLimits {
  /** Of memory; a state with more keys than fit is read without a filter. */
  readonly filterBytesMax: number;
  /** On disk, of the rows that are covered: reading more for their keys would keep the disk from others for too long. */
  readonly learnBytesMax: number;
  /** Rows that went before the filter is made anew, when they are also half of those that came. */
  readonly removedMin: number;
  /** Of memory, for rows that were written last; a power of two, from 8 KiB on. */
  readonly recentBytes: number;
}

export const knownRowsDefaults: KnownRowsLimits = {
  filterBytesMax: 16 * 1024 * 1024,
  learnBytesMax: 1024 * 1024 * 1024,
  removedMin: 100_000,
  recentBytes: 16 * 1024 * 1024,
};

export interface KnownRowsStorage extends RowReader {
  /** The rows are among `keys` that are asked for once it has resolved. */
  write(rows: RowChanges): Promise<void>;
  keys(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly Uint8Array[]>;
  /** In files; what is in memory yet does not count. */
  filedBytes(from: Uint8Array, to: Uint8Array): Promise<number>;
}

export class KnownRows implements RowReader {
  readonly #storage: KnownRowsStorage;
  readonly #limits: KnownRowsLimits;
  readonly #fail: (cause: unknown) => void;
  readonly #recent: RecentRows;
  /** Holds the key of every covered row; null while it does not. */
  #whole: BloomFilter | null = null;
  /** Will hold them once all have been read. */
  #learning: BloomFilter | null = null;
  /** Never rejects. */
  #learnt: Promise<void> = Promise.resolve();
  /** Settles once the last write has; never rejects. */
  #written: Promise<void> = Promise.resolve();
  #removed = 0;
  #isClosed = false;

  /** Begins to read the keys. No write may be under way; `fail` is told when the keys cannot be read. */
  constructor(storage: KnownRowsStorage, fail: (cause: unknown) => void, limits: KnownRowsLimits = knownRowsDefaults) {
    this.#storage = storage;
    this.#fail = fail;
    this.#limits = limits;
    this.#recent = new RecentRows(limits.recentBytes);
    this.#learn();
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (!isCovered(key)) return this.#storage.get(key);
    const hash = hashOfKey(key);
    const recent = this.#recent.get(key, hash);
    if (recent !== undefined) return recent;
    if (this.#whole !== null && !this.#whole.mayHold(hash)) return undefined;
    const stored = this.#storage.get(key);
    // Of one class with recent rows, so that the code that reads both is compiled once.
    return stored === undefined ? undefined : asPlain(stored);
  }

  /** Writes the rows, one batch after the other. Rows that clients name are written nowhere else. */
  write(rows: RowChanges): Promise<void> {
    // Before these rows are noted, so that they are noted in what is learnt, too: they may be written while it is.
    if (this.#isWorn()) this.#learn();
    const writing = rows.length <= rowsAtOnce ? this.#writeFew(rows) : this.#writeMany(rows);
    this.#written = writing.catch(() => undefined);
    return writing;
  }

  #writeFew(rows: RowChanges): Promise<void> {
    for (const row of rows) this.#note(row, true);
    return this.#storage.write(rows);
  }

  /** They are not kept: they would push out all others, and few of them are asked for soon. */
  async #writeMany(rows: RowChanges): Promise<void> {
    let noted = 0;
    for (const row of rows) {
      if (noted > 0 && noted % rowsAtOnce === 0) await setImmediate();
      this.#note(row, false);
      noted++;
    }
    await this.#storage.write(rows);
  }

  #note({ key, value }: RowChange, isKept: boolean): void {
    if (!isCovered(key)) return;
    const hash = hashOfKey(key);
    this.#recent.set(key, hash, isKept ? value : null);
    if (value === null) this.#removed += 1;
    else this.#add(hash);
  }

  /** Resolves once every key has been read, or none is any more. */
  learnt(): Promise<void> {
    return this.#learnt;
  }

  /** Resolves once nothing is read from the storage here any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#learnt;
  }

  /** Whether so many keys are in it whose rows went that it says little of those that are left. */
  #isWorn(): boolean {
    if (this.#whole === null || this.#learning !== null) return false;
    return this.#removed >= Math.max(this.#limits.removedMin, this.#whole.size / 2);
  }

  #learn(): void {
    this.#learning = new BloomFilter();
    this.#removed = 0;
    this.#learnt = this.#readKeys(this.#written).catch((cause: unknown) => {
      this.#giveUp();
      if (!this.#isClosed) this.#fail(cause);
    });
  }

  /** `written`: what was written before, and is in the new filter only by being read. */
  async #readKeys(written: Promise<void>): Promise<void> {
    await written;
    const ranges = coveredPrefixes.map(rangeOf);
    let bytes = 0;
    for (const { from, to } of ranges) bytes += await this.#storage.filedBytes(from, to);
    if (bytes > this.#limits.learnBytesMax) return this.#giveUp();
    for (const { from, to } of ranges) {
      for await (const keys of this.#storage.keys(from, to)) {
        if (this.#isClosed || this.#learning === null) return;
        for (const key of keys) this.#add(hashOfKey(key));
      }
    }
    this.#whole = this.#learning;
    this.#learning = null;
  }

  #add(hash: number): void {
    this.#whole?.add(hash);
    this.#learning?.add(hash);
    const { filterBytesMax } = this.#limits;
    if ((this.#learning ?? this.#whole ?? none).bytes > filterBytesMax) this.#giveUp();
  }

  /** From now on every row is asked for. */
  #giveUp(): void {
    this.#whole = null;
    this.#learning = null;
  }
}

const none = { bytes: 0 };

function isCovered(key: Uint8Array): boolean {
  return coveredPrefixes.includes(key[0] ?? 0);
}
