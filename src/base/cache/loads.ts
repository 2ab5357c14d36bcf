/**
 * @module
 * Deduplicates loads: one in flight per key, however many callers wait. Each caller has its own timeout.
 */

import { type Clock, systemClock } from "../async/clock.ts";
import { BalsaError } from "../errors/balsa-error.ts";

export class Loads<Result> {
  readonly #inFlight = new Map<string, Promise<Result>>();

  has(key: string): boolean {
    return this.#inFlight.has(key);
  }

  /** The load in flight; undefined if there is none, or it was detached. */
  get(key: string): Promise<Result> | undefined {
    return this.#inFlight.get(key);
  }

  /**
   * Starts a load; none may be in flight for the key. `onLoaded` receives its result unless the load was detached
   * meanwhile. A failure is ignored if no caller waits.
   */
  start(key: string, load: () => Promise<Result>, onLoaded: (result: Result) => void): Promise<Result> {
    const loading = load().then(
      (result) => {
        if (this.#end(key, loading)) onLoaded(result);
        return result;
      },
      (cause: unknown) => {
        this.#end(key, loading);
        throw cause;
      },
    );
    loading.catch(() => undefined);
    this.#inFlight.set(key, loading);
    return loading;
  }

  /** Detaches a load whose result may be stale: its current waiters receive it, but later callers do not. */
  detach(key: string): void {
    this.#inFlight.delete(key);
  }

  detachAll(): void {
    this.#inFlight.clear();
  }

  #end(key: string, loading: Promise<Result>): boolean {
    return this.#inFlight.get(key) === loading && this.#inFlight.delete(key);
  }
}

/** Settles as the load does, or rejects with TIMEOUT after `waitMs`, which may be infinite. The load continues. */
export function withTimeout<Result>(
  loading: Promise<Result>,
  waitMs: number,
  clock: Clock = systemClock,
): Promise<Result> {
  if (waitMs === Number.POSITIVE_INFINITY) return loading;
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(waitMs, () => reject(new BalsaError("TIMEOUT", "the value was not loaded in time")));
    const cancel = (): void => timer.cancel();
    loading.then(cancel, cancel);
    loading.then(resolve, reject);
  });
}
