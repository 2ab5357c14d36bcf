/**
 * @module
 * Timers that fire only when the test moves their clock. Sockets, `setImmediate` and `until` go on as they are.
 */

import { type Clock, install } from "@sinonjs/fake-timers";
import { afterEach } from "mocha";

export type FakeClock = Pick<Clock, "tick" | "countTimers">;

/**
 * Gives what a test calls to put all new timers of this thread on a fake clock. Real ones are back after the test, also
 * when it times out. Call this before any `afterEach` that needs them.
 */
export function fakeClocks(): () => FakeClock {
  let clock: Clock | undefined;
  afterEach(() => {
    clock?.uninstall();
    clock = undefined;
  });
  return () => {
    clock ??= install({
      toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"],
      shouldClearNativeTimers: true,
    });
    return clock;
  };
}
