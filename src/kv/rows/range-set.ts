/**
 * @module
 * The union of key ranges, with lookups in logarithmic time.
 */

import { compareBytes, type KeyRange } from "./keys.ts";
import { countBefore } from "./sorted.ts";

export class RangeSet {
  /** Disjoint, not empty, and in order. */
  readonly #ranges: KeyRange[] = [];

  add(range: KeyRange): void {
    if (!isBelow(range.from, range.to)) return;
    const start = this.#countEndedBy(range.from);
    let { from, to } = range;
    let end = start;
    for (let next = this.#ranges[end]; next !== undefined && isBelow(next.from, to); next = this.#ranges[++end]) {
      if (isBelow(next.from, from)) from = next.from;
      if (to !== null && isBelow(to, next.to)) to = next.to;
    }
    this.#ranges.splice(start, end - start, { from, to });
  }

  has(key: Uint8Array): boolean {
    const next = this.#ranges[this.#countEndedBy(key)];
    return next !== undefined && !isBelow(key, next.from);
  }

  /** The lowest key that is both in the set and in the range. */
  firstIn({ from, to }: KeyRange): Uint8Array | undefined {
    const next = this.#ranges[this.#countEndedBy(from)];
    if (next === undefined) return undefined;
    const first = isBelow(from, next.from) ? next.from : from;
    return isBelow(first, to) ? first : undefined;
  }

  #countEndedBy(key: Uint8Array): number {
    return countBefore(this.#ranges, ({ to }) => !isBelow(key, to));
  }
}

/** `to` is the end of a range. */
export function isBelow(key: Uint8Array, to: Uint8Array | null): boolean {
  return to === null || compareBytes(key, to) < 0;
}
