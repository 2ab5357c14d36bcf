/**
 * @module
 * Timers that fire only when the test moves their clock. Sockets, `setImmediate` and `until` go on as they are.
 */

import { type Clock, install } from "@sinonjs/fake-timers";
import { afterEach } from "mocha";

export type FakeClock = Pick<Clock, "tick" | "countTimers">;

export interface FakeClockOptions {
  /** Whether `performance.now()` follows the fake clock, too. It goes on from the real time. */
  readonly withNow?: boolean;
}

/**
 * Gives what a test calls to put all new timers of this thread on a fake clock. Real ones are back after the test, also
 * when it times out. Call this before any `afterEach` that needs them.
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
