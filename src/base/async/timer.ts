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

export interface PauseOptions {
  /** Whether the program may end meanwhile. Default false. */
  readonly background?: boolean | undefined;
  /** Ends the pause when it settles. */
  readonly until?: Promise<unknown>;
}

/** Rejects with the signal's reason. */
export function pause(ms: number, signal?: AbortSignal, { background, until }: PauseOptions = {}): Promise<void> {
  return new Promise((resolve, reject) => {
    const start = background === true ? startBackgroundTimer : setTimeout;
    const end = (): void => {
      clearTimeout(timer);
      undo();
      resolve();
    };
    const timer = start(end, ms);
    until?.then(end, end);
    const undo = onAbort(signal, () => {
      clearTimeout(timer);
      reject(signal?.reason as Error);
    });
  });
}

/** Keeps the program running until what it gives is called, although only background work may be left. */
export function holdProgram(): () => void {
  const timer = setInterval(() => undefined, timerMsMax);
  return () => clearInterval(timer);
}
