/**
 * @module
 * A bound on unsent data for all watches that still read history, and the part of it that each watch may have.
 *
 * The first half of the room is for any watch: while it is not full, a watch may keep whatever one read gives. The other
 * half is divided into equal shares, one for each watch. So a client that takes nothing ends with its share, and the
 * others go on.
 *
 * A change that is larger than a share has to wait for the first half. While one waits, a client that has more than its
 * share and takes nothing is cut off soon.
 */

import { setTimeout } from "node:timers/promises";
import { Semaphore } from "../../../base/async/semaphore.ts";
import type { Watcher } from "./watcher.ts";

/** What is left untaken is measured anew no more often than this: it shrinks by itself. */
const lookAgainMs = 100;

export class PastRoom {
  readonly #bytesMax: number;
  /** All watches of the past, and what their clients had not taken when it was measured last. */
  readonly #untaken = new Map<Watcher, number>();
  #total = 0;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  readonly #line = new Semaphore(1);
  #waiting = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  enter(watcher: Watcher): void {
    this.#untaken.set(watcher, 0);
    this.#measure(watcher, watcher.untaken);
  }

  leave(watcher: Watcher): void {
    this.#measure(watcher, 0);
    this.#untaken.delete(watcher);
  }

  /** Bytes that each watch of the past may have. */
  get share(): number {
    return this.#bytesMax / 2 / Math.max(1, this.#untaken.size);
  }

  /** Whether `watcher` may be given `bytes` more; they count from then on. */
  take(watcher: Watcher, bytes: number): boolean {
    const untaken = watcher.untaken + bytes;
    if (!this.#hasRoom(watcher, untaken)) {
      this.#lookAgain();
      if (!this.#hasRoom(watcher, untaken)) return false;
    }
    this.#measure(watcher, untaken);
    return true;
  }

  /** Resolves once `watcher`, whose client has taken everything, may be given as many bytes, or has ended. */
  async wait(watcher: Watcher, bytes: number): Promise<void> {
    this.#waiting++;
    await this.#line.acquire();
    try {
      while (!watcher.ended && !this.#hasRoom(watcher, bytes)) {
        for (const other of this.#untaken.keys()) if (other.untaken > this.share) other.hurry();
        await setTimeout(lookAgainMs, undefined, { ref: false });
        this.#lookAgain();
      }
    } finally {
      this.#waiting--;
      this.#line.release();
    }
  }

  /** Whether there is room for so much untaken by the client of `watcher`. */
  #hasRoom(watcher: Watcher, untaken: number): boolean {
    const total = this.#total - (this.#untaken.get(watcher) ?? 0) + untaken;
    if (untaken <= this.share && total <= this.#bytesMax) return true;
    return total <= this.#bytesMax / 2 && (this.#waiting === 0 || watcher.untaken === 0);
  }

  #measure(watcher: Watcher, bytes: number): void {
    this.#total += bytes - (this.#untaken.get(watcher) ?? 0);
    this.#untaken.set(watcher, bytes);
  }

  #lookAgain(): void {
    const nowMs = performance.now();
    if (nowMs - this.#lookedAtMs < lookAgainMs) return;
    this.#lookedAtMs = nowMs;
    for (const watcher of this.#untaken.keys()) this.#measure(watcher, watcher.untaken);
  }
}
