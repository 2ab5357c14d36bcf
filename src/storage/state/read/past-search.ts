/**
 * @module
 * Finds a key's record at a past revision. It searches from both ends: back from the present, version by version, and
 * forward from that revision, chunk by chunk, to the key's first change above it. The first is fast for a key that
 * seldom changed, the second for one that changed ten thousand times since.
 */

import { assert } from "../../../base/errors/assert.ts";
import { type CurrentRecord, RecordFormatError } from "../../../kv/rows/record.ts";
import type { RowCursor } from "../state-storage.ts";
import { type HistoryReader, replacedAfter, verifiedChunk } from "./history-reader.ts";

/**
 * How many backward steps come before the forward search starts. Most keys have changed only a few times, if at all.
 */
const backwardOnlySteps = 2;
const chunksPerRead = 16;

export class PastSearch {
  readonly #history: HistoryReader;
  readonly #key: Uint8Array;
  readonly #revision: number;
  #record: CurrentRecord | null;
  #stepsBack = 0;
  #forward: RowCursor | null = null;

  /** `record` is the key's current record, or null if it has none. */
  constructor(history: HistoryReader, key: Uint8Array, record: CurrentRecord | null, revision: number) {
    this.#history = history;
    this.#key = key;
    this.#record = record;
    this.#revision = revision;
  }

  /** Whether `record` is the key's record at the revision. */
  get found(): boolean {
    return this.#record === null || this.#record.modRevision <= this.#revision;
  }

  /** Null if the key did not exist. */
  get record(): CurrentRecord | null {
    return this.#record;
  }

  /**
   * Steps back one version. From the third step on, it also searches one batch of chunks forward. Throws
   * `RecordFormatError`.
   */
  async step(): Promise<void> {
    const record = this.#record;
    assert(record !== null && !this.found, "a finished search takes no more steps");
    this.#record = await this.#history.stepBack(this.#key, record, this.#revision);
    if (!this.found && ++this.#stepsBack > backwardOnlySteps) await this.#stepForward();
  }

  /** Call it when the search is done, before the read view is closed. */
  async close(): Promise<void> {
    await this.#forward?.close();
  }

  async #stepForward(): Promise<void> {
    this.#forward ??= await this.#history.chunksAbove(this.#revision);
    const rows = await this.#forward.next(chunksPerRead);
    if (rows.length === 0) throw new RecordFormatError(`the history has lost changes above revision ${this.#revision}`);
    for (const row of rows) {
      const replaced = replacedAfter(verifiedChunk(row.key, row.value), this.#key, this.#revision);
      if (replaced === undefined) continue;
      this.#record = replaced;
      return;
    }
  }
}
