/**
 * @module
 * When running items started. Their keys hold no time, so it comes from the history, for workers of every release.
 */

import type { HistoryPage, HistoryPageOptions } from "../../../../client/api/history.ts";
import type { RunningRow } from "../../../../client/inspect/queues.ts";
import { loadEach } from "../../../../client/inspect/scan.ts";

export type ReadHistory = (options: HistoryPageOptions) => Promise<HistoryPage>;

export interface TimedRow extends RunningRow {
  /** By the reader's clock, without outages. Null if the history no longer has it, and undefined if the run has ended. */
  readonly startedMs: number | null | undefined;
}

/** Remembers the times of its last call, so a list that is polled reads each only once. */
export class RunTimes {
  readonly #readHistory: ReadHistory;
  #known: ReadonlyMap<string, TimedRow["startedMs"]> = new Map();

  constructor(readHistory: ReadHistory) {
    this.#readHistory = readHistory;
  }

  async addTo(rows: readonly RunningRow[], signal: AbortSignal): Promise<TimedRow[]> {
    const nameOf = ({ key, fence }: RunningRow): string => `${fence} ${key}`;
    const timed = await loadEach(rows, async (row) => {
      const known = this.#known.get(nameOf(row));
      return { ...row, startedMs: known === undefined ? await this.#read(row, signal) : known };
    });
    this.#known = new Map(timed.map((row) => [nameOf(row), row.startedMs]));
    return timed;
  }

  async #read({ key, fence }: RunningRow, signal: AbortSignal): Promise<TimedRow["startedMs"]> {
    const { since, changes } = await this.#readHistory({ key, limit: 1, signal });
    if (fence <= since) return null;
    const ageMs = changes.find(({ revision }) => revision === fence)?.ageMs;
    return ageMs === undefined ? undefined : Date.now() - ageMs;
  }
}
