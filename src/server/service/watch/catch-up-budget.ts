/**
 * @module
 * Limits the unsent data of all watches that are catching up, and divides it among them.
 *
 * The first half of the budget is shared: while it is not full, a watch may buffer whatever one read returns. The other
 * half is divided into equal shares, one for each watch. So a client that reads nothing stops at its share, and the
 * others continue.
 *
 * A change that is larger than a share has to wait for the shared half. While one waits, a client that exceeds its
 * share and reads nothing is disconnected sooner.
 */

import { setTimeout } from "node:timers/promises";
import { Semaphore } from "../../../base/async/semaphore.ts";
import type { Watcher } from "./watcher.ts";

/** The minimum interval between measurements of all unsent bytes, which shrink without notice. */
const lookAgainMs = 100;

export class PastRoom {
  readonly #bytesMax: number;
  /** Every watch that is catching up, with its unsent bytes as last measured. */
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

  /** Each watch's share, in bytes. */
  get share(): number {
    return this.#bytesMax / 2 / Math.max(1, this.#untaken.size);
  }

  /** Reserves `bytes` more for `watcher`. Returns false if they do not fit. */
  take(watcher: Watcher, bytes: number): boolean {
    const untaken = watcher.untaken + bytes;
    if (!this.#hasRoom(watcher, untaken)) {
      this.#lookAgain();
      if (!this.#hasRoom(watcher, untaken)) return false;
    }
    this.#measure(watcher, untaken);
    return true;
  }

  /** Resolves once `bytes` fit for `watcher`, whose backlog is empty, or once it has ended. */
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

  /** Whether the budget allows `watcher` to have `unsent` bytes in total. */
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
