/**
 * @module
 * Reclaims the disk space of dropped rows. LevelDB keeps a deleted row until it merges (compacts) the row's table, and
 * only new writes trigger merges. So an idle store would keep dropped rows forever.
 *
 * LevelDB merges a range in small steps, and flushes a full write buffer between them. But it has one thread for merges
 * in the whole process, and its automatic merges wait behind a manual one. So a range is merged in pieces, and not at
 * all while enough is written that LevelDB merges anyway.
 */

import { afterRevision, compareBytes, historyKey, rangeOf, rowPrefixes } from "../../kv/rows/keys.ts";
import type { StateStorage } from "./state-storage.ts";

/** A row storage whose disk usage can be measured and reclaimed. */
export interface ReclaimableRows extends Pick<StateStorage, "write"> {
  /** The total size of all rows written through this handle. */
  readonly writtenBytes: number;
  /**
   * The approximate size on disk of the rows in [from, to), including deleted ones. Rows that are still in memory do
   * not count.
   */
  diskBytes(from: Uint8Array, to: Uint8Array): Promise<number>;
  /** The size of the tables that merges have replaced, and that are still on disk. */
  replacedBytes(): Promise<number>;
  /**
   * Merges the tables with keys in [from, to). That removes deleted rows, unless an open LevelDB snapshot still sees
   * them.
   */
  reclaim(from: Uint8Array, to: Uint8Array): Promise<void>;
}

export interface ReclaimLimits {
  /** Smaller amounts are not reclaimed. */
  readonly bytesMin: number;
  /** The most bytes on disk that one step merges. */
  readonly stepBytesMax: number;
  /** If this much was written since the last step, the step is skipped: LevelDB merges by itself. */
  readonly busyBytesMin: number;
  /**
   * If set, the current rows are also merged once this share of their size has been written or dropped since their last
   * merge, because overwritten values take space too.
   */
  readonly changedShare?: number | undefined;
}

/** A step of 32 MiB took at most 190 ms. Meanwhile a synced log write took at most 5 ms, and a state batch 24 ms. */
export const defaultReclaimLimits: ReclaimLimits = {
  bytesMin: 16 * 1024 * 1024,
  stepBytesMax: 32 * 1024 * 1024,
  busyBytesMin: 16 * 1024 * 1024,
};

/**
 * Bounds the bisection of a range. If rows are larger than a step, or their keys are very close, a piece may miss its
 * target size.
 */
const halvingsMax = 64;

/** `later`: work remains, but cannot be done now. */
export type ReclaimResult = "done" | "more" | "later";

interface Range {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

export class SpaceReclaimer {
  readonly #rows: ReclaimableRows;
  readonly #limits: ReclaimLimits;
  #historyFrom: number;
  /** The size of the keys whose rows were dropped since this process last merged the current rows. */
  #deletedBytes = 0;
  /** While the current rows are being merged: the key up to which that is done. */
  #mergedTo: Uint8Array | null = null;
  /** The bytes written when this process last began to merge the current rows. An earlier one may have written any. */
  #writtenAtMerge = Number.NEGATIVE_INFINITY;
  #writtenBytes: number;
  /** As given to `onCounted`, until the first step has used it. */
  #countedBytes: number | undefined;

  constructor(rows: ReclaimableRows, historyFrom: number, limits: ReclaimLimits = defaultReclaimLimits) {
    this.#rows = rows;
    this.#limits = limits;
    this.#historyFrom = historyFrom;
    this.#writtenBytes = rows.writtenBytes;
  }

  /** `deletedBytes` is the size of the deleted keys whose rows were dropped together with this history. */
  onDropped(historyFrom: number, deletedBytes: number): void {
    this.#historyFrom = historyFrom;
    this.#deletedBytes += deletedBytes;
  }

  /** Takes the size of the current rows when the storage was opened. It reveals what an earlier process has deleted. */
  onCounted(bytes: number | undefined): void {
    this.#countedBytes = bytes;
  }

  /** Merges one piece at most; one call at a time. Rejects with a StorageError. */
  async step(): Promise<ReclaimResult> {
    const written = this.#rows.writtenBytes - this.#writtenBytes;
    this.#writtenBytes += written;
    if (written >= this.#limits.busyBytesMin) return "later";
    const history = await this.#stepOfHistory();
    const rows = history === "done" ? await this.#stepOfCurrent() : history;
    return rows === "done" ? this.#stepOfReplaced() : rows;
  }

  /** An open iterator keeps replaced tables. LevelDB deletes them only after its next merge, however small. */
  async #stepOfReplaced(): Promise<ReclaimResult> {
    const isDone = async (): Promise<boolean> => (await this.#rows.replacedBytes()) < this.#limits.bytesMin;
    if (await isDone()) return "done";
    await this.#rows.reclaim(Uint8Array.of(0), Uint8Array.of(0, 0));
    return (await isDone()) ? "done" : "later";
  }

  /** All chunks below `historyFrom` are dropped, so that range holds only garbage on disk. */
  async #stepOfHistory(): Promise<ReclaimResult> {
    const { from } = rangeOf(rowPrefixes.history);
    const to = historyKey({ revision: this.#historyFrom, ordinal: 0 });
    if ((await this.#rows.diskBytes(from, to)) < this.#limits.bytesMin) return "done";
    const piece = await this.#pieceOf({ from, to });
    if (await this.#reclaimMost(piece)) return "more";
    // These rows were merged earlier, while a snapshot or a listing still saw them. LevelDB merges its last level only
    // together with overlapping data above it. So create some: delete a nonexistent key at each end.
    const last = piece.to === to ? historyKey(afterRevision(this.#historyFrom - 1)) : piece.to;
    await this.#rows.write([
      { key: piece.from, value: null },
      { key: last, value: null },
    ]);
    return (await this.#reclaimMost(piece)) ? "more" : "later";
  }

  /** Merges the range, and returns whether less than half of it remains. */
  async #reclaimMost({ from, to }: Range): Promise<boolean> {
    const before = await this.#rows.diskBytes(from, to);
    await this.#rows.reclaim(from, to);
    return (await this.#rows.diskBytes(from, to)) < before / 2;
  }

  async #stepOfCurrent(): Promise<ReclaimResult> {
    const { from, to } = rangeOf(rowPrefixes.current);
    if (this.#countedBytes !== undefined) {
      const deadBytes = (await this.#rows.diskBytes(from, to)) - this.#countedBytes - this.#rows.writtenBytes;
      this.#deletedBytes = Math.max(this.#deletedBytes, deadBytes);
      this.#countedBytes = undefined;
    }
    if (this.#mergedTo === null) {
      if (!(await this.#isWorthMerging({ from, to }))) return "done";
      this.#deletedBytes = 0;
      this.#writtenAtMerge = this.#rows.writtenBytes;
    }
    const piece = await this.#pieceOf({ from: this.#mergedTo ?? from, to });
    await this.#rows.reclaim(piece.from, piece.to);
    this.#mergedTo = compareBytes(piece.to, to) < 0 ? piece.to : null;
    return this.#mergedTo === null ? "done" : "more";
  }

  /** Merging rewrites the live rows among the dropped ones, so a large part of the bytes must be dropped or new. */
  async #isWorthMerging({ from, to }: Range): Promise<boolean> {
    const { bytesMin, changedShare } = this.#limits;
    const hasDeleted = this.#deletedBytes >= bytesMin;
    if (!hasDeleted && changedShare === undefined) return false;
    const bytes = await this.#rows.diskBytes(from, to);
    if (hasDeleted && this.#deletedBytes >= bytes / 2) return true;
    if (changedShare === undefined || bytes < bytesMin) return false;
    const changedBytes = this.#deletedBytes + this.#rows.writtenBytes - this.#writtenAtMerge;
    return changedBytes >= Math.max(bytesMin, changedShare * bytes);
  }

  /** A prefix of the range that is about one step in size. */
  async #pieceOf(range: Range): Promise<Range> {
    const { stepBytesMax } = this.#limits;
    const bytesUpTo = (to: Uint8Array): Promise<number> => this.#rows.diskBytes(range.from, to);
    if ((await bytesUpTo(range.to)) <= stepBytesMax) return range;
    let low = range.from;
    let high = range.to;
    for (let round = 0; round < halvingsMax; round++) {
      const middle = between(low, high);
      if (middle === null) break;
      const bytes = await bytesUpTo(middle);
      if (bytes > stepBytesMax) high = middle;
      else low = middle;
      if (bytes > stepBytesMax / 2 && bytes <= stepBytesMax) break;
    }
    return { from: range.from, to: low === range.from ? high : low };
  }
}

/** How many key bytes are read as one number. */
const digits = 6;

/** A key about halfway between the two, with bytes read as base-256 digits; null if they are too close. */
export function between(low: Uint8Array, high: Uint8Array): Uint8Array | null {
  let shared = 0;
  while (shared < high.length && (low[shared] ?? 0) === high[shared]) shared++;
  const number = (key: Uint8Array): number => {
    let value = 0;
    for (let at = shared; at < shared + digits; at++) value = value * 256 + (key[at] ?? 0);
    return value;
  };
  const from = number(low);
  const to = number(high);
  let middle = Math.floor((from + to) / 2);
  if (middle <= from) return null;
  const key = new Uint8Array(shared + digits);
  key.set(high.subarray(0, shared));
  for (let at = shared + digits - 1; at >= shared; at--) {
    key[at] = middle % 256;
    middle = Math.floor(middle / 256);
  }
  return key;
}
