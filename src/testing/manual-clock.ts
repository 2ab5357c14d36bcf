/**
 * @module
 * A clock that moves only when told to. It jumps from one timer to the next, so idle time costs nothing.
 */

import { scheduler } from "node:timers/promises";
import type { ClockTimer } from "../base/async/clock.ts";
import type { ServerClock } from "../base/async/server-clock.ts";

/** Time moves on after this many busy event-loop iterations, since a program may send requests without end. */
const iterationsMax = 20_000;
/** The same limit while the program has not been idle since it last reached one. */
const busyIterationsMax = 100;

interface Timer {
  readonly dueMs: number;
  readonly callback: () => void;
  readonly isFirst: boolean;
}

interface Poll {
  readonly intervalMs: number;
  readonly check: () => void;
  dueMs: number;
}

export class ManualClock implements ServerClock {
  readonly isManual = true;
  isClosed = false;
  readonly #wallOffsetMs: number;
  /** Starts above 0, which the service takes for "never". */
  #monotonicMs = 1;
  /** The next one is last. Timers that are due together fire in the order of their creation, unless `isFirst`. */
  readonly #timers: Timer[] = [];
  readonly #polls = new Set<Poll>();
  #deferred = 0;

  constructor(nowMs: number) {
    this.#wallOffsetMs = nowMs - this.#monotonicMs;
  }

  now(): number {
    return this.#wallOffsetMs + this.#monotonicMs;
  }

  monotonic(): number {
    return this.#monotonicMs;
  }

  /** A timer without a delay needs no `advance`. No timer keeps the process alive. */
  setTimer(ms: number, callback: () => void, { isFirst = false }: { readonly isFirst?: boolean } = {}): ClockTimer {
    const timer: Timer = { dueMs: this.#monotonicMs + (ms > 0 ? Math.ceil(ms) : 0), callback, isFirst };
    this.#timers.splice(this.#positionOf(isFirst ? timer.dueMs - 1 : timer.dueMs), 0, timer);
    if (timer.dueMs === this.#monotonicMs) this.defer(() => this.#remove(timer) && callback());
    const handle: ClockTimer = { cancel: () => void this.#remove(timer), ref: () => handle, unref: () => handle };
    return handle;
  }

  /** Uses `scheduler.yield`, because the fake timers of test runners replace `setImmediate`. */
  defer(work: () => void): void {
    this.#deferred += 1;
    void scheduler.yield().then(() => {
      this.#deferred -= 1;
      return work();
    });
  }

  pace(): Promise<void> {
    return new Promise((resolve) => this.defer(resolve));
  }

  poll(intervalMs: number, check: () => void): () => void {
    const poll = { intervalMs, check, dueMs: this.#monotonicMs + intervalMs };
    this.#polls.add(poll);
    return () => void this.#polls.delete(poll);
  }

  /** Fires the timers of the next `ms` in order, and lets the work of each settle. One call at a time. */
  async advance(ms: number): Promise<void> {
    const endMs = this.#monotonicMs + ms;
    let isIdle = await this.settle();
    for (;;) {
      const next = this.#timers.at(-1);
      const due = next !== undefined && next.dueMs <= this.#monotonicMs ? next : undefined;
      const hasPolled = due?.isFirst !== true && this.#runPolls();
      if (!hasPolled && due !== undefined) this.#timers.pop()?.callback();
      if (hasPolled || due !== undefined) isIdle = await this.settle(isIdle ? iterationsMax : busyIterationsMax);
      else if (this.#monotonicMs === endMs) return;
      else this.#monotonicMs = Math.min(endMs, next?.dueMs ?? endMs);
    }
  }

  /** Waits until no promise or deferred callback can run. Returns false if it gave up. */
  async settle(iterations: number = iterationsMax): Promise<boolean> {
    for (let done = 0; done < iterations; done++) {
      await scheduler.yield();
      if (this.#deferred === 0) return true;
    }
    return false;
  }

  /** Fires the remaining timers early, without moving the time, so that no call sleeps forever. Drops the polls. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.#polls.clear();
    for (const timer of this.#timers.toReversed()) {
      if (!this.#remove(timer)) continue;
      timer.callback();
      await this.settle(busyIterationsMax);
    }
    this.#timers.length = 0;
  }

  /** Returns whether any was due. */
  #runPolls(): boolean {
    const due = [...this.#polls].filter(({ dueMs }) => dueMs <= this.#monotonicMs);
    for (const poll of due) {
      poll.dueMs = this.#monotonicMs + poll.intervalMs;
      poll.check();
    }
    return due.length > 0;
  }

  #remove(timer: Timer): boolean {
    const at = this.#timers.indexOf(timer, this.#positionOf(timer.dueMs));
    if (at >= 0) this.#timers.splice(at, 1);
    return at >= 0;
  }

  /** The position of the first timer that is due at or before `dueMs`. */
  #positionOf(dueMs: number): number {
    let low = 0;
    let high = this.#timers.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#timers[middle]?.dueMs ?? 0) > dueMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
