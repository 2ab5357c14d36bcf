/**
 * @module
 * Splits long work into time slices, so that it does not block the thread.
 */

import { type ServerClock, systemServerClock } from "./server-clock.ts";

/** The longest that other work waits, in milliseconds. */
const sliceMs = 2;

export class TimeSlice {
  readonly #clock: ServerClock;
  #startedAtMs: number;

  constructor(clock: ServerClock = systemServerClock) {
    this.#clock = clock;
    this.#startedAtMs = clock.monotonic();
  }

  /** Whether the slice is used up, and the caller should yield. */
  get isExpired(): boolean {
    return this.#clock.monotonic() - this.#startedAtMs >= sliceMs;
  }

  /** Yields for one event-loop iteration, and starts a new slice. */
  async next(): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.defer(resolve));
    this.#startedAtMs = this.#clock.monotonic();
  }
}
