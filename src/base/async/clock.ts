/**
 * @module
 * The client's source of time and timers, so that `memoryCluster` can replace the system's with a manual one.
 */

/** The longest that a platform timer can wait, in milliseconds. */
export const timerMsMax: number = 2 ** 31 - 1;

/** Wall clocks that differ by no more than this count as agreeing. */
export const clockToleranceMs = 1_000;

export interface ClockTimer {
  /** Does nothing if the timer has fired or is cancelled. */
  cancel(): void;
  /** Keeps the process alive until the timer fires. This is the default. */
  ref(): ClockTimer;
  /** Lets the process exit before the timer fires. Only Node's timers make that distinction. */
  unref(): ClockTimer;
}

export interface Clock {
  /** Set by `memoryCluster`. Its streams never break unnoticed, so they need no timeout for silence. */
  readonly isManual?: boolean;
  /** Set once `memoryCluster` closes. Its timers then fire early, so that no call waits forever. */
  readonly isClosed?: boolean;
  /** The wall time in milliseconds since 1970. It can jump. */
  now(): number;
  /** Milliseconds since an arbitrary start, not negative. It never goes back. */
  monotonic(): number;
  /**
   * Calls `callback` once after `ms`, which may have any size, and never synchronously. On a manual clock, a timer that
   * `isFirst` precedes everything else that is due at the same time.
   */
  setTimer(ms: number, callback: () => void, options?: { readonly isFirst?: boolean }): ClockTimer;
}

type Timeout = ReturnType<typeof setTimeout>;

interface Timers {
  setTimeout(callback: () => void, ms: number): Timeout;
  clearTimeout(timeout: Timeout): void;
}

class SystemTimer implements ClockTimer {
  readonly #timers: Timers;
  #timeout: Timeout;
  #isBackground = false;

  constructor(timers: Timers, ms: number, callback: () => void) {
    this.#timers = timers;
    this.#timeout = this.#start(ms, callback);
  }

  cancel(): void {
    // Node.js keeps a list for each duration. It frees that of an unreferenced timer only when the timer would have fired.
    if (this.#isBackground) this.ref();
    this.#timers.clearTimeout(this.#timeout);
  }

  ref(): ClockTimer {
    this.#isBackground = false;
    if (typeof this.#timeout === "object" && "ref" in this.#timeout) this.#timeout.ref();
    return this;
  }

  unref(): ClockTimer {
    this.#isBackground = true;
    if (typeof this.#timeout === "object" && "unref" in this.#timeout) this.#timeout.unref();
    return this;
  }

  /** A platform timer beyond `timerMsMax` fires at once, so a longer wait is a chain of timers. */
  #start(ms: number, callback: () => void): Timeout {
    if (!(ms > timerMsMax)) return this.#timers.setTimeout(callback, ms > 0 ? ms : 0);
    return this.#timers.setTimeout(() => {
      this.#timeout = this.#start(ms - timerMsMax, callback);
      if (this.#isBackground) this.unref();
    }, timerMsMax);
  }
}

/** Uses the global timers, so a test's fake ones drive it. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  setTimer: (ms, callback) => new SystemTimer(globalThis, ms, callback),
};

/** Keeps the functions of this moment, which a test may replace later. */
function capturedClock(): Clock {
  const { setTimeout: set, clearTimeout: clear } = globalThis;
  // A fake has another name. It must not be kept, since it stops once the test removes it.
  if (set.name !== "setTimeout") return systemClock;
  // Browsers reject a call as the method of another object.
  const timers: Timers = { setTimeout: (callback, ms) => set(callback, ms), clearTimeout: (timeout) => clear(timeout) };
  return {
    ...systemClock,
    monotonic: performance.now.bind(performance),
    setTimer: (ms, callback) => new SystemTimer(timers, ms, callback),
  };
}

/** Ignores the fake timers that a test turns on after Balsa's import. A node needs that to start and to stop. */
export const realClock: Clock = capturedClock();

/**
 * The `Date.now` of Balsa's import, which later fake timers leave alone. It returns NaN if `Date` was already the fake of
 * Jest, Vitest or Sinon (`isFake`), or of node:test (`isMock`).
 */
export const importedNow: () => number = "isFake" in Date || "isMock" in Date ? () => Number.NaN : Date.now;
