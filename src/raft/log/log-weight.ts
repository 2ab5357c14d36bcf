/**
 * @module
 * How many bytes the entries of the log take, roughly: what is kept for followers is bounded in bytes, and entries are of
 * any size.
 */

import type { LogIndex } from "../types.ts";

interface Mark {
  readonly index: LogIndex;
  /** Of all entries up to there. */
  readonly bytes: number;
}

/** Ascending. Between two marks, entries are taken to be of one size. */
export type LogWeight = Mark[];

/** Bytes from one mark to the next. */
const stepBytes = 256 * 1024;

/** Of a log that was found at the start. */
export function createWeight(startIndex: LogIndex, lastIndex: LogIndex, bytes: number): LogWeight {
  const start = { index: startIndex, bytes: 0 };
  return lastIndex === startIndex ? [start] : [start, { index: lastIndex, bytes }];
}

/** An entry of so many bytes has been appended. */
export function addWeight(weight: LogWeight, index: LogIndex, bytes: number): void {
  const [before, last] = [weight.at(-2), weight.at(-1)];
  const total = (last?.bytes ?? 0) + bytes;
  // The last mark moves on until it is far enough from the one before.
  if (before !== undefined && last !== undefined && last.bytes - before.bytes < stepBytes) weight.pop();
  weight.push({ index, bytes: total });
}

/** The entries from `index` on are dropped. */
export function truncateWeight(weight: LogWeight, index: LogIndex): void {
  const bytes = bytesUpTo(weight, index - 1);
  while (weight.length > 0 && (weight.at(-1)?.index ?? 0) >= index) weight.pop();
  if ((weight.at(-1)?.index ?? -1) < index - 1) weight.push({ index: index - 1, bytes });
}

/** The log starts after `index` now. */
export function compactWeight(weight: LogWeight, index: LogIndex): void {
  const first = weight.findIndex((mark) => mark.index > index);
  if (first > 1) weight.splice(0, first - 1);
}

/** The lowest index from which on the entries up to `index` take no more than that. */
export function indexWithin(weight: LogWeight, index: LogIndex, bytesMax: number): LogIndex {
  let [low, high] = [weight[0]?.index ?? index, index];
  const end = bytesUpTo(weight, index);
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (end - bytesUpTo(weight, middle) <= bytesMax) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Of the entries in (from, to]. */
export function bytesBetween(weight: LogWeight, from: LogIndex, to: LogIndex): number {
  return from >= to ? 0 : bytesUpTo(weight, to) - bytesUpTo(weight, from);
}

/**
 * An upper bound of `bytesBetween`. That one is an estimate, and far too low for large entries at the end of a log that was
 * found at the start.
 */
export function bytesBetweenAtMost(weight: LogWeight, from: LogIndex, to: LogIndex): number {
  if (from >= to) return 0;
  const before = weight.findLast((mark) => mark.index <= from);
  const after = weight.find((mark) => mark.index >= to);
  return before === undefined || after === undefined ? Number.POSITIVE_INFINITY : after.bytes - before.bytes;
}

/** The position of the end of an entry, in bytes from an arbitrary origin. Compaction does not move it. */
export function bytesUpTo(weight: LogWeight, index: LogIndex): number {
  let [low, high] = [0, weight.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((weight[middle]?.index ?? 0) <= index) low = middle + 1;
    else high = middle;
  }
  const [before, after] = [weight[low - 1], weight[low]];
  if (before === undefined) return 0;
  if (after === undefined) return before.bytes;
  return before.bytes + ((after.bytes - before.bytes) * (index - before.index)) / (after.index - before.index);
}
