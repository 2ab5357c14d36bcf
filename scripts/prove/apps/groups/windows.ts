/**
 * @module
 * Checks the starts of a group against its rate, without reading the windows that the nodes store.
 *
 * The history has no times. But the experiment puts this machine's time into a key, one put after another. So a revision
 * is not older than the time in the put before it, and not newer than the time in the second put after it.
 */

/// <reference lib="es2026.collection" />

import { rate } from "./plan.ts";

/** Cluster time is at most two ticks behind the clock, and never runs faster. */
const toleranceMs = 200;

export class Windows {
  readonly #times: number[] = [];
  /** By group, the position in `#times` of the last put before each start. */
  readonly #starts = new Map<number, number[]>();

  addTime(ms: number): void {
    this.#times.push(ms);
  }

  addStart(group: number): void {
    this.#starts.getOrInsert(group, []).push(this.#times.length - 1);
  }

  /** Describes each group whose starts fit no sequence of windows. Then forgets them, as a restore does. */
  takeExcesses(): string[] {
    const excesses = [...this.#starts].flatMap(([group, starts]) => {
      const at = this.#firstExcess(starts);
      return at === undefined ? [] : `start ${at + 1} of group ${group}`;
    });
    this.#starts.clear();
    return excesses;
  }

  #firstExcess(starts: readonly number[]): number | undefined {
    /** For each start, the earliest time at which it can have opened a window. */
    const openings: number[] = [];
    for (const [at, put] of starts.entries()) {
      const previousEnd = at === 0 ? -Infinity : Math.min(...openings.slice(-rate.max)) + rate.perMs;
      const earliest = Math.max(previousEnd, (this.#times[put] ?? -Infinity) - toleranceMs);
      openings.push(earliest <= (this.#times[put + 2] ?? Infinity) ? earliest : Infinity);
      if (Math.min(...openings.slice(-rate.max)) === Infinity) return at;
    }
    return undefined;
  }
}
