/**
 * @module
 * Bounds the time of a revision.
 *
 * The history has no times. But the experiment puts this machine's time into a key, one put after another. So a revision
 * is not older than the time in the put before it, and not newer than the time in the second put after it.
 */

/** Cluster time is at most two ticks behind the clock, and never runs faster. */
export const toleranceMs = 200;

export class Times {
  readonly #times: number[] = [];

  /** Stands for the revision that is being replayed. */
  get moment(): number {
    return this.#times.length - 1;
  }

  add(ms: number): void {
    this.#times.push(ms);
  }

  earliest(moment: number): number {
    return this.#times[moment] ?? -Infinity;
  }

  /** Call it once the later revisions are replayed. */
  latest(moment: number): number {
    return this.#times[moment + 2] ?? Infinity;
  }
}
