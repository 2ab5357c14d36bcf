/**
 * @module
 * Portable timers, and control over whether they keep the process alive. Only Node's timers make that distinction.
 */

import { onAbort } from "./abort.ts";

export type Timer = ReturnType<typeof setTimeout>;

/** The longest that a timer can wait, in milliseconds. */
export const timerMsMax: number = 2 ** 31 - 1;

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

/** Keeps the process alive until the returned function is called, even if only background work remains. */
export function holdProcess(): () => void {
  const timer = setInterval(() => undefined, timerMsMax);
  return () => clearInterval(timer);
}
