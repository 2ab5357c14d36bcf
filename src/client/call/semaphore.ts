/**
 * @module
 * How many calls of a client are under way at once. The others wait, in the order in which they came: a connection for
 * each of thousands of calls would keep this program so busy that none is answered in time.
 */

import { pause } from "../../base/async/timer.ts";

/** A call that waits. */
interface Waiting {
  /** Gives it the place. */
  readonly enter: () => void;
  isGone: boolean;
}

export class Places {
  #free: number;
  /** Those before `#next` have their place, or have gone. */
  #waiting: Waiting[] = [];
  #next = 0;

  constructor(count: number) {
    this.#free = count;
  }

  /** Takes a place, if one is free at once. */
  take(): boolean {
    if (this.#free === 0) return false;
    this.#free -= 1;
    return true;
  }

  /** Resolves with whether there was a place within that time. Rejects with the signal's reason. */
  async wait(timeoutMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    let hasPlace = false;
    let resolve: () => void = () => undefined;
    const until = new Promise<void>((settle) => {
      resolve = settle;
    });
    const enter = (): void => {
      hasPlace = true;
      resolve();
    };
    const waiting: Waiting = { enter, isGone: false };
    this.#waiting.push(waiting);
    try {
      await pause(timeoutMs, signal, { until });
      return hasPlace;
    } catch (cause) {
      if (hasPlace) this.give();
      throw cause;
    } finally {
      waiting.isGone = true;
    }
  }

  /** Gives a place back: to the first that waits. */
  give(): void {
    const next = this.#first();
    if (next === undefined) this.#free += 1;
    else next.enter();
  }

  /** Lets all in that wait. */
  open(): void {
    for (let next = this.#first(); next !== undefined; next = this.#first()) next.enter();
  }

  #first(): Waiting | undefined {
    while (this.#next < this.#waiting.length) {
      const first = this.#waiting[this.#next];
      this.#next += 1;
      if (first?.isGone === false) return first;
    }
    this.#waiting = [];
    this.#next = 0;
    return undefined;
  }
}
