/**
 * @module
 * Tracks and limits the backlogs of watches: bytes that were written, but not yet sent to their clients.
 */

interface Watcher {
  readonly backlog: number;
}

export interface BacklogBounds {
  /** The limit for one watch. */
  readonly bytesMax: number;
  /** The limit for all watches together. */
  readonly totalBytesMax: number;
}

/** The minimum interval between measurements of all backlogs, which shrink without notice. */
const remeasureIntervalMs = 100;

export class Backlogs {
  readonly #bounds: BacklogBounds;
  readonly #bytes = new Map<Watcher, number>();
  #total = 0;
  #measuredAtMs = Number.NEGATIVE_INFINITY;

  constructor(bounds: BacklogBounds) {
    this.#bounds = bounds;
  }

  /** The total as last measured: an upper bound. */
  get total(): number {
    return this.#total;
  }

  measure(watcher: Watcher, bytes: number): void {
    this.#total += bytes - (this.#bytes.get(watcher) ?? 0);
    if (bytes === 0) this.#bytes.delete(watcher);
    else this.#bytes.set(watcher, bytes);
  }

  remove(watcher: Watcher): void {
    this.measure(watcher, 0);
  }

  /**
   * Whether `watcher`, with a backlog of `bytes`, must get no more events: it is over its own limit, or the total is.
   */
  isOverLimit(watcher: Watcher, bytes: number): boolean {
    this.measure(watcher, bytes);
    if (bytes === 0) return false;
    if (bytes > this.#bounds.bytesMax) return true;
    if (this.#total > this.#bounds.totalBytesMax) this.#remeasure();
    return this.#total > this.#bounds.totalBytesMax;
  }

  #remeasure(): void {
    const nowMs = performance.now();
    if (nowMs - this.#measuredAtMs < remeasureIntervalMs) return;
    this.#measuredAtMs = nowMs;
    for (const watcher of this.#bytes.keys()) this.measure(watcher, watcher.backlog);
  }
}
