/**
 * @module
 * Measures how long the store takes to apply entries. They are sent to it once they are committed and locally durable.
 */

import type { LogIndex } from "../../../raft/types.ts";
import type { SharedCounters } from "../../runtime/shared-counters.ts";

interface SentBatch {
  readonly lastIndex: LogIndex;
  readonly atMs: number;
}

/** The maximum number of batches in flight that are timed; further ones are not. */
const batchesMax = 1024;

export class ApplyLag {
  readonly #counters: SharedCounters;
  /** Ascending in both fields. */
  #inFlight: SentBatch[] = [];

  constructor(counters: SharedCounters) {
    this.#counters = counters;
  }

  /** All entries up to `lastIndex` were sent to the store. */
  onSent(lastIndex: LogIndex, nowMs: number): void {
    if (this.#inFlight.length < batchesMax) this.#inFlight.push({ lastIndex, atMs: nowMs });
  }

  /** All entries up to `index` are applied, the last of them at `appliedAtMs`. */
  onApplied(index: LogIndex, appliedAtMs: number): void {
    let applied = 0;
    for (const { lastIndex, atMs } of this.#inFlight) {
      if (lastIndex > index) break;
      this.#counters.record("applyLag", (appliedAtMs - atMs) * 1000);
      applied += 1;
    }
    if (applied > 0) this.#inFlight.splice(0, applied);
  }

  /** An installed snapshot has replaced the batches in flight, which will never be applied. */
  onReplaced(): void {
    this.#inFlight = [];
  }
}
