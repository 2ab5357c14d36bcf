/**
 * @module
 * The service's source of time, timers and event-loop iterations, so that `memoryCluster` can run it on a manual clock.
 */

import { type Clock, systemClock } from "./clock.ts";

export interface ServerClock extends Clock {
  /** Calls `callback` in the next event-loop iteration. */
  defer(callback: () => void): void;
  /** A short pause that only limits the load. A manual clock skips it. */
  pace(ms: number): Promise<void>;
  /**
   * Calls `check` every `ms` in the background, until the returned function is called. A manual clock combines the calls
   * of a period in which nothing else happens.
   */
  poll(ms: number, check: () => void): () => void;
}

export const systemServerClock: ServerClock = {
  ...systemClock,
  defer: (callback) => void setImmediate(callback),
  pace: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  poll: (ms, check) => {
    const timer = setInterval(check, ms).unref();
    return () => clearInterval(timer);
  },
};
