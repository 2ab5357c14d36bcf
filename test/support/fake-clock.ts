/**
 * @module
 * Timers that fire only when the test advances their clock. Sockets, `setImmediate` and `until` are unaffected.
 */

import { type Clock, install } from "@sinonjs/fake-timers";
import { afterEach } from "mocha";
import { monotonicMs } from "../../src/actors/runtime/clock.ts";

export type FakeClock = Pick<Clock, "tick" | "countTimers">;

export interface FakeClockOptions {
  /** Whether `performance.now()` also follows the fake clock, starting from the real time. */
  readonly withNow?: boolean;
}

/**
 * Returns a function that a test calls to put all new timers of this thread on a fake clock. Real timers are restored
 * after the test, even if it times out. Call this before any `afterEach` that needs them.
 */
export function fakeClocks({ withNow = false }: FakeClockOptions = {}): () => FakeClock {
  let clock: Clock | undefined;
  afterEach(() => {
    if (withNow) Reflect.deleteProperty(performance, "now");
    clock?.uninstall();
    clock = undefined;
  });
  return () => {
    if (clock !== undefined) return clock;
    const installed = install({
      // A whole number keeps differences exact.
      now: Math.ceil(performance.now()),
      toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"],
      shouldClearNativeTimers: true,
    });
    if (withNow) performance.now = () => installed.now;
    clock = installed;
    return clock;
  };
}

/**
 * Returns a function that a test calls to stop `process.hrtime`, the clock of the actors. That function returns another,
 * which advances the clock by some milliseconds. Timers stay real, and the clock is restored after the test.
 */
export function fakeMonotonicClocks(): () => (ms: number) => void {
  let clock: Clock | undefined;
  afterEach(() => {
    clock?.uninstall();
    clock = undefined;
  });
  return () => {
    const realMs = Math.ceil(monotonicMs());
    const installed = install({ toFake: ["hrtime"] });
    // It starts at zero, and must not go back.
    installed.tick(realMs);
    clock = installed;
    return (ms) => void installed.tick(ms);
  };
}
