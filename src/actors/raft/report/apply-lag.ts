/**
 * @module
 * Measures how long the store takes to apply entries. They are sent to it once they are committed and locally durable.
 */

import type { LogIndex } from "../../../raft/types.ts";
import type { Board } from "../../runtime/shared-counters.ts";

interface HandedOn {
  readonly lastIndex: LogIndex;
  readonly atMs: number;
}

/** The maximum number of batches in flight that are timed; further ones are not. */
const batchesMax = 1024;

export class ApplyLag {
  readonly #board: Board;
  /** Ascending in both fields. */
  #underWay: HandedOn[] = [];

  constructor(board: Board) {
    this.#board = board;
  }

  /** All entries up to `lastIndex` were sent to the store. */
  onHandedOn(lastIndex: LogIndex, nowMs: number): void {
    if (this.#underWay.length < batchesMax) this.#underWay.push({ lastIndex, atMs: nowMs });
  }

  /** All entries up to `index` are applied, the last of them at `appliedAtMs`. */
  onApplied(index: LogIndex, appliedAtMs: number): void {
    let applied = 0;
    for (const { lastIndex, atMs } of this.#underWay) {
      if (lastIndex > index) break;
      this.#board.record("applyLag", (appliedAtMs - atMs) * 1000);
      applied += 1;
    }
    if (applied > 0) this.#underWay.splice(0, applied);
  }

  /** An installed snapshot has replaced the batches in flight, which will never be applied. */
  onReplaced(): void {
    this.#underWay = [];
  }
}
