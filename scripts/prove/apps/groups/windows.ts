/**
 * @module
 * Checks the starts of a group against its rate, without reading the windows that the nodes store.
 */

/// <reference lib="es2026.collection" />

import { rate } from "./plan.ts";
import { type Times, toleranceMs } from "./times.ts";

export class Windows {
  readonly #times: Times;
  /** By group, the moment of each start. */
  readonly #starts = new Map<number, number[]>();

  constructor(times: Times) {
    this.#times = times;
  }

  addStart(group: number): void {
    this.#starts.getOrInsert(group, []).push(this.#times.moment);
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
    for (const [at, moment] of starts.entries()) {
      const previousEnd = at === 0 ? -Infinity : Math.min(...openings.slice(-rate.max)) + rate.perMs;
      const earliest = Math.max(previousEnd, this.#times.earliest(moment) - toleranceMs);
      openings.push(earliest <= this.#times.latest(moment) ? earliest : Infinity);
      if (Math.min(...openings.slice(-rate.max)) === Infinity) return at;
    }
    return undefined;
  }
}
