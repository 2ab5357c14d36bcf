/**
 * @module
 * A timeout for a response. After a thread was blocked, timers run before sockets and ports are read, so a plain timer
 * would discard a response that has arrived.
 */

import type { Clock, ClockTimer } from "./clock.ts";

/** The end of the wait is a timer of its own, so the event loop reads at least once before the timeout. */
const lastWaitMs = 100;
/** A timer that is later than this shows that the thread was blocked. */
const lateMsMax = 50;
/** A thread that blocks in every event-loop iteration still gets its timeout. */
const extensionsMax = 8;

/**
 * Calls `onTimeout` after `ms`. If the thread was blocked then, it waits as much longer as it is late, up to `ms` again:
 * the request may not have left before the block.
 */
export function setResponseTimer(clock: Clock, ms: number, onTimeout: () => void): ClockTimer {
  // A manual clock moves only while the thread is idle.
  return clock.isManual === true ? clock.setTimer(ms, onTimeout) : new ResponseTimer(clock, ms, onTimeout);
}

class ResponseTimer implements ClockTimer {
  readonly #clock: Clock;
  readonly #ms: number;
  readonly #onTimeout: () => void;
  #timer: ClockTimer;
  #isBackground = false;
  #extensions = 0;

  constructor(clock: Clock, ms: number, onTimeout: () => void) {
    this.#clock = clock;
    this.#ms = ms;
    this.#onTimeout = onTimeout;
    const restMs = Math.max(1, Math.min(lastWaitMs, Math.floor(ms / 2)));
    this.#timer = this.#wait(ms - restMs, restMs);
  }

  cancel(): void {
    this.#timer.cancel();
  }

  ref(): ClockTimer {
    this.#isBackground = false;
    this.#timer.ref();
    return this;
  }

  unref(): ClockTimer {
    this.#isBackground = true;
    this.#timer.unref();
    return this;
  }

  #wait(ms: number, restMs: number): ClockTimer {
    const dueMs = this.#clock.monotonic() + ms;
    return this.#clock.setTimer(ms, () => {
      const lateMs = this.#clock.monotonic() - dueMs;
      const isExtended = lateMs > lateMsMax && this.#extensions++ < extensionsMax;
      const nextMs = isExtended ? Math.max(lastWaitMs, Math.ceil(Math.min(lateMs, this.#ms))) : restMs;
      if (nextMs === 0) return this.#onTimeout();
      this.#timer = this.#wait(nextMs, 0);
      if (this.#isBackground) this.#timer.unref();
    });
  }
}
