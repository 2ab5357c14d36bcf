/**
 * @module
 * One load at a time for each key, however many wait for it. Each waits no longer than it wants to.
 */

import { BalsaError } from "../errors/balsa-error.ts";

/** Rejected with when a caller's time is over; the load goes on for the others. */
export function tooLate(): BalsaError {
  return new BalsaError("TIMEOUT", "the value was not loaded in time");
}

export class Loads<Result> {
  readonly #underWay = new Map<string, Promise<Result>>();

  get size(): number {
    return this.#underWay.size;
  }

  has(key: string): boolean {
    return this.#underWay.has(key);
  }

  /** The load under way; undefined when there is none, or when it was let go. */
  get(key: string): Promise<Result> | undefined {
    return this.#underWay.get(key);
  }

  /**
   * Begins a load; there must be none under way. `onLoaded` is given its result unless the key was let go meanwhile. Who
   * nobody waits for may fail: that is told to nobody.
   */
  begin(key: string, load: () => Promise<Result>, onLoaded: (result: Result) => void): Promise<Result> {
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
    this.#underWay.set(key, loading);
    return loading;
  }

  /** What is being loaded may be old: those who wait get it, and nobody else does. */
  letGo(key: string): void {
    this.#underWay.delete(key);
  }

  letAllGo(): void {
    this.#underWay.clear();
  }

  #end(key: string, loading: Promise<Result>): boolean {
    return this.#underWay.get(key) === loading && this.#underWay.delete(key);
  }
}

/** Settles as the load does, or rejects with TIMEOUT after `waitMs`: infinite, or at most 2^31 - 1. */
export function within<Result>(loading: Promise<Result>, waitMs: number): Promise<Result> {
  if (waitMs === Number.POSITIVE_INFINITY) return loading;
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(tooLate()), Math.max(0, waitMs));
    loading.then(
      (result) => {
        clearTimeout(timer);
        resolve(result);
      },
      (cause: unknown) => {
        clearTimeout(timer);
        reject(cause);
      },
    );
  });
}
