/**
 * @module
 * Portable timers, and control over whether they keep the process alive. Only Node's timers make that distinction.
 */

import { onAbort } from "./abort.ts";
import { type Clock, realClock, timerMsMax } from "./clock.ts";

export { timerMsMax };

export type Timer = ReturnType<typeof setTimeout>;

/** Starts a timer that does not keep the process alive. */
export function startBackgroundTimer(callback: () => void, ms: number): Timer {
  const timer = setTimeout(callback, ms);
  if (typeof timer === "object" && "unref" in timer) timer.unref();
  return timer;
}

export interface SleepOptions {
  /** Whether the program may exit during the sleep. Default false. */
  readonly background?: boolean | undefined;
  /** Ends the sleep when it settles. */
  readonly until?: Promise<unknown>;
  /** Default: `realClock`. */
  readonly clock?: Clock | undefined;
}

/** Resolves after `ms`, or as soon as `signal` aborts. Never rejects. */
export function sleep(ms: number, signal?: AbortSignal, options: SleepOptions = {}): Promise<void> {
  const { background, until, clock = realClock } = options;
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      unsubscribe();
      resolve();
    };
    const timer = clock.setTimer(ms, end);
    if (background === true) timer.unref();
    const unsubscribe = onAbort(signal, () => {
      timer.cancel();
      resolve();
    });
    until?.then(end, end);
  });
}

/** Keeps the process alive until the returned function is called, even if only background work remains. */
export function holdProcess(): () => void {
  const timer = realClock.setTimer(Number.POSITIVE_INFINITY, () => undefined);
  return () => timer.cancel();
}
