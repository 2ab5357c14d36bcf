/**
 * @module
 * Timers that fire only when the test advances their clock. Sockets, `setImmediate` and `until` are unaffected.
 */

import { type Clock, install } from "@sinonjs/fake-timers";
import { afterEach } from "mocha";
import { monotonicMs } from "../../src/actors/runtime/clock.ts";
import { realClock, systemClock } from "../../src/base/async/clock.ts";

export type FakeClock = Pick<Clock, "tick" | "countTimers">;

/**
 * Returns a function that a test calls to put all new timers of this thread on a fake clock. Real timers are restored
 * after the test, even if it times out. Call this before any `afterEach` that needs them.
 *
 * `performance.now()` follows the fake clock too. Otherwise, code that pauses after a time slice would wait forever on a
 * busy host. So does `realClock`, which other fake timers leave alone.
 */
export function fakeClocks(): () => FakeClock {
  let clock: Clock | undefined;
  let restoreRealClock: (() => void) | undefined;
  afterEach(() => {
    restoreRealClock?.();
    restoreRealClock = undefined;
    Reflect.deleteProperty(performance, "now");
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
    performance.now = () => installed.now;
    const original = { ...realClock };
    Object.assign(realClock, systemClock);
    restoreRealClock = () => Object.assign(realClock, original);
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
