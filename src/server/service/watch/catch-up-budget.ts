/**
 * @module
 * Limits the unsent data of all watches that are catching up, and divides it among them.
 *
 * The first half of the budget is shared: while it is not full, a watch may buffer whatever one read returns. The other
 * half is divided into equal shares, one for each watch. So a client that reads nothing stops at its share, and the
 * others continue.
 *
 * A change that is larger than a share has to wait for the shared half. While one waits, a client that exceeds its
 * share and reads nothing is disconnected sooner. A change that exceeds even that half is sent once the half is mostly
 * free, so that no budget is too small for a change.
 */

import { realTimers } from "../../../base/async/real-timers.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import type { Watcher } from "./watcher.ts";

/** The minimum interval between measurements of all unsent bytes, which shrink without notice. */
const remeasureIntervalMs = 100;

export class CatchUpBudget {
  readonly #bytesMax: number;
  /** Every watch that is catching up, with its unsent bytes as last measured. */
  readonly #unsent = new Map<Watcher, number>();
  #total = 0;
  #measuredAtMs = Number.NEGATIVE_INFINITY;
  readonly #queue = new Semaphore(1);
  #waiting = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(watcher: Watcher): void {
    this.#unsent.set(watcher, 0);
    this.#measure(watcher, watcher.unsent);
  }

  remove(watcher: Watcher): void {
    this.#measure(watcher, 0);
    this.#unsent.delete(watcher);
  }

  /** Each watch's share, in bytes. */
  get share(): number {
    return this.#bytesMax / 2 / Math.max(1, this.#unsent.size);
  }

  /** Reserves `bytes` more for `watcher`. Returns false if they do not fit. */
  reserve(watcher: Watcher, bytes: number): boolean {
    const unsent = watcher.unsent + bytes;
    if (!this.#fits(watcher, unsent)) {
      this.#remeasure();
      if (!this.#fits(watcher, unsent)) return false;
    }
    this.#measure(watcher, unsent);
    return true;
  }

  /** Resolves once `bytes` fit for `watcher`, whose backlog is empty, or once it has ended. */
  async wait(watcher: Watcher, bytes: number): Promise<void> {
    this.#waiting++;
    await this.#queue.acquire();
    try {
      while (!watcher.ended && !this.#fits(watcher, bytes)) {
        for (const other of this.#unsent.keys()) if (other.unsent > this.share) other.shortenStallTimeout();
        await realTimers.sleep(remeasureIntervalMs, undefined, { ref: false });
        this.#remeasure();
      }
    } finally {
      this.#waiting--;
      this.#queue.release();
    }
  }

  /** Whether the budget allows `watcher` to have `unsent` bytes in total. */
  #fits(watcher: Watcher, unsent: number): boolean {
    const total = this.#total - (this.#unsent.get(watcher) ?? 0) + unsent;
    if (unsent <= this.share && total <= this.#bytesMax) return true;
    if (watcher.unsent === 0 && unsent > this.#bytesMax / 2) return total - unsent < this.#bytesMax / 4;
    return total <= this.#bytesMax / 2 && (this.#waiting === 0 || watcher.unsent === 0);
  }

  #measure(watcher: Watcher, bytes: number): void {
    this.#total += bytes - (this.#unsent.get(watcher) ?? 0);
    this.#unsent.set(watcher, bytes);
  }

  #remeasure(): void {
    const nowMs = performance.now();
    if (nowMs - this.#measuredAtMs < remeasureIntervalMs) return;
    this.#measuredAtMs = nowMs;
    for (const watcher of this.#unsent.keys()) this.#measure(watcher, watcher.unsent);
  }
}
