/**
 * @module
 * A counting semaphore. Waiters get their permits in order of arrival.
 */

import type { Clock } from "./clock.ts";
import { sleep } from "./timer.ts";

/** Offers a permit to a waiter. Returns false if it has stopped waiting. */
type Waiter = () => boolean;

export class Semaphore {
  readonly #waitersMax: number;
  #free: number;
  /** The queue starts at `#next`: `shift` is slow on a long array. */
  #waiters: Waiter[] = [];
  #next = 0;

  constructor(permits: number, waitersMax: number = Number.POSITIVE_INFINITY) {
    this.#free = permits;
    this.#waitersMax = waitersMax;
  }

  /** Takes a permit if one is free now. */
  tryAcquire(): boolean {
    if (this.#free === 0) return false;
    this.#free -= 1;
    return true;
  }

  /** Resolves when the caller has a permit. Undefined if the queue is full. */
  acquire(): Promise<void> | undefined {
    if (this.tryAcquire()) return Promise.resolve();
    if (this.#waiters.length - this.#next >= this.#waitersMax) return undefined;
    return new Promise((resolve) => {
      this.#waiters.push(() => {
        resolve();
        return true;
      });
    });
  }

  /** Resolves with whether the caller got a permit in time. Rejects with the signal's reason. Ignores `waitersMax`. */
  async acquireWithin(timeoutMs: number, signal: AbortSignal | undefined, clock?: Clock): Promise<boolean> {
    if (this.tryAcquire()) return true;
    let isWaiting = true;
    let hasPermit = false;
    const until = new Promise<void>((resolve) => {
      this.#waiters.push(() => {
        hasPermit = isWaiting;
        resolve();
        return hasPermit;
      });
    });
    await sleep(timeoutMs, signal, { until, clock });
    isWaiting = false;
    if (hasPermit && signal?.aborted === true) this.release();
    signal?.throwIfAborted();
    return hasPermit;
  }

  release(): void {
    if (!this.#handOver()) this.#free += 1;
  }

  /** Gives a permit to the first waiter. False if there is none. */
  #handOver(): boolean {
    let isTaken = false;
    while (!isTaken && this.#next < this.#waiters.length) isTaken = this.#waiters[this.#next++]?.() === true;
    if (this.#next > this.#waiters.length / 2) {
      this.#waiters = this.#waiters.slice(this.#next);
      this.#next = 0;
    }
    return isTaken;
  }
}
