/**
 * @module
 * Pauses between a program's callbacks when they have blocked the thread. Callbacks that become due together run
 * without an event-loop iteration between them. Then no keep-alive is sent, and many short ones can outlast a lease.
 */

import type { Clock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";

const busyMsMax = 50;
/** A pause is this share of the work before it, which usually lets a keep-alive make its round trip. */
const pauseShare = 0.05;
const pauseMsMax = 50;

export class Pacer {
  readonly #clock: Clock;
  #busyMs = 0;
  #pause: Promise<void> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `callback` once no pause lasts, and counts the time until it returns. */
  async run<T>(callback: () => T): Promise<Awaited<T>> {
    // The first caller that a pause releases may start the next pause.
    while (this.#pause !== undefined) await this.#pause;
    const startedMs = this.#clock.monotonic();
    let result: T;
    try {
      result = callback();
    } finally {
      this.count(startedMs);
    }
    return await result;
  }

  /** Counts the time since `startedMs` as work. A manual clock moves only while the thread is idle. */
  count(startedMs: number): void {
    const clock = this.#clock;
    if (clock.isManual !== true) this.#busyMs += clock.monotonic() - startedMs;
    if (this.#busyMs < busyMsMax || this.#pause !== undefined) return;
    this.#pause = sleep(Math.min(this.#busyMs * pauseShare, pauseMsMax), undefined, { clock }).then(() => {
      this.#pause = undefined;
    });
    this.#busyMs = 0;
  }
}
