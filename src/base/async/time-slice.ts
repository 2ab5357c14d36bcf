/**
 * @module
 * Splits long work into time slices, so that it does not block the thread.
 */

import { setImmediate } from "node:timers/promises";

/** The longest that other work waits, in milliseconds. */
const sliceMs = 2;

export class TimeSlice {
  #startedAtMs = performance.now();

  /** Whether the slice is used up, and the caller should yield. */
  get isExpired(): boolean {
    return performance.now() - this.#startedAtMs >= sliceMs;
  }

  /** Yields for one event-loop iteration, and starts a new slice. */
  async next(): Promise<void> {
    await setImmediate();
    this.#startedAtMs = performance.now();
  }
}
