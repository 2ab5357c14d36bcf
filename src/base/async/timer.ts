/**
 * @module
 * Timers on any platform, and whether a program may end while they run. Only Node's timers know that difference.
 */

import { onAbort } from "./abort.ts";

export type Timer = ReturnType<typeof setTimeout>;

/** The longest that a timer can wait, in milliseconds. */
export const timerMsMax: number = 2 ** 31 - 1;

/** A timer that keeps no program running. */
export function startBackgroundTimer(fired: () => void, ms: number): Timer {
  const timer = setTimeout(fired, ms);
  if (typeof timer === "object" && "unref" in timer) timer.unref();
  return timer;
}

export interface SleepOptions {
  /** Whether the program may exit during the sleep. Default false. */
  readonly background?: boolean | undefined;
  /** Ends the sleep when it settles. */
  readonly until?: Promise<unknown>;
}

/** Resolves after `ms`, or as soon as `signal` aborts. Never rejects. */
export function sleep(ms: number, signal?: AbortSignal, { background, until }: SleepOptions = {}): Promise<void> {
  return new Promise((resolve) => {
    const start = background === true ? startBackgroundTimer : setTimeout;
    const end = (): void => {
      clearTimeout(timer);
      unsubscribe();
      resolve();
    };
    const timer = start(end, ms);
    const unsubscribe = onAbort(signal, () => {
      clearTimeout(timer);
      resolve();
    });
    until?.then(end, end);
  });
}

/** Keeps the program running until what it gives is called, although only background work may be left. */
export function holdProgram(): () => void {
  const timer = setInterval(() => undefined, timerMsMax);
  return () => clearInterval(timer);
}
