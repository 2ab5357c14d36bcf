/**
 * @module
 * What a process knows of the counters of one window, in bounded memory.
 */

import type { Window } from "./windows.ts";

/** Beyond this number of counts, the lower half moves into a sketch. */
export const countsMax = 32_768;

export class LocalCount {
  readonly name: string;
  /** The hits in this process. They hold the limit here even if they never reach the cluster. */
  own: number;
  /** The hits, less those taken back, that no write has carried yet. */
  unsent = 0;
  /** The counter in the cluster, at `revision`. */
  shared = 0;
  revision = 0;
  /** The least result of the write in flight. It is no summand, since the watch may report that write first. */
  expected: number | undefined;
  /** Whether the counter has yet to be deleted in the cluster. */
  isReset = false;

  constructor(name: string, own: number) {
    this.name = name;
    this.own = own;
  }

  get total(): number {
    return Math.max(this.own, Math.max(this.shared, this.expected ?? 0) + this.unsent);
  }

  /** Responses and the watch's changes arrive in any order. */
  observe(shared: number, revision: number): void {
    if (this.isReset || revision <= this.revision) return;
    this.shared = shared;
    this.revision = revision;
  }
}

export class LocalCounts {
  readonly window: Window;
  readonly #counts = new Map<string, LocalCount>();
  /** The counts that may have something to send. */
  readonly #pending = new Set<LocalCount>();
  /** The totals of evicted counts. Created on the first eviction. */
  #evicted: Sketch | undefined;

  constructor(window: Window) {
    this.window = window;
  }

  get size(): number {
    return this.#counts.size;
  }

  get hasPending(): boolean {
    return this.#pending.size > 0;
  }

  totalOf(name: string): number {
    return this.#counts.get(name)?.total ?? this.#evicted?.estimate(name) ?? 0;
  }

  /** Returns the new total. */
  add(name: string, hits: number): number {
    const count = this.#countOf(name);
    count.own = Math.max(0, count.own + hits);
    this.addUnsent(count, hits);
    return count.total;
  }

  /** Does nothing if the count has been reset or evicted meanwhile. */
  addUnsent(count: LocalCount, hits: number): void {
    if (this.#counts.get(count.name) !== count) return;
    count.unsent += hits;
    if (count.unsent !== 0 || count.isReset) this.#pending.add(count);
    else this.#pending.delete(count);
  }

  /** Replaces the count, so that the outcome of a write in flight does not affect it. */
  reset(name: string): void {
    this.#pending.delete(this.#countOf(name));
    const count = new LocalCount(name, 0);
    count.isReset = true;
    this.#counts.set(name, count);
    this.#pending.add(count);
  }

  /** Takes a change of a counter in the cluster. `shared` is undefined if the counter was deleted. */
  observe(name: string, shared: number | undefined, revision: number): void {
    const count = this.#countOf(name);
    count.observe(shared ?? 0, revision);
    if (shared === undefined) count.own = Math.max(0, Math.min(count.own, count.shared + count.unsent));
  }

  /** Resets come first, and then the counts that differ most from the cluster's: a flood does not delay a hot key. */
  mostUrgent(limit: number): readonly LocalCount[] {
    return [...this.#pending]
      .sort((a, b) => Number(b.isReset) - Number(a.isReset) || Math.abs(b.unsent) - Math.abs(a.unsent))
      .slice(0, limit);
  }

  #countOf(name: string): LocalCount {
    let count = this.#counts.get(name);
    if (count === undefined) {
      if (this.#counts.size >= countsMax) this.#evictLowerHalf();
      count = new LocalCount(name, this.#evicted?.estimate(name) ?? 0);
      this.#counts.set(name, count);
    }
    return count;
  }

  /** The unsent hits of an evicted count never reach the cluster, but still count in this process. */
  #evictLowerHalf(): void {
    this.#evicted ??= new Sketch();
    const ranked = [...this.#counts.values()].sort(
      (a, b) => Number(a.isReset) - Number(b.isReset) || a.total - b.total,
    );
    for (const count of ranked.slice(0, countsMax / 2)) {
      this.#evicted.raise(count.name, count.total);
      this.#counts.delete(count.name);
      this.#pending.delete(count);
    }
  }
}

const cellBits = 20;
const cellsPerName = 4;
const cellCountMax = 2 ** 32 - 1;

/**
 * A count-min sketch with conservative update: counts for any number of names in 4 MiB. An estimate is never too low.
 * It is too high only if other names have raised all cells of the name.
 */
class Sketch {
  readonly #cells = new Uint32Array(2 ** cellBits);
  /** Random, so that the same names do not collide in every process and window. */
  readonly #seeds = [...crypto.getRandomValues(new Uint32Array(cellsPerName))];

  estimate(name: string): number {
    return Math.min(...this.#seeds.map((seed) => this.#cells[cellOf(name, seed)] ?? 0));
  }

  /** Makes the name's estimate at least `count`. */
  raise(name: string, count: number): void {
    for (const seed of this.#seeds) {
      const cell = cellOf(name, seed);
      this.#cells[cell] = Math.max(this.#cells[cell] ?? 0, Math.min(count, cellCountMax));
    }
  }
}

/** A multiplicative hash. Its high bits are mixed best. */
function cellOf(name: string, seed: number): number {
  let hash = seed;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ (hash >>> 15) ^ name.charCodeAt(at), 0x9e37_79b1);
  return hash >>> (32 - cellBits);
}
