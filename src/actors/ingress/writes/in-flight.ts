/**
 * @module
 * The proposed batches with an undecided outcome, and how much of the in-flight limits they use.
 */

import { assert } from "../../../base/errors/assert.ts";
import { ById } from "../by-id.ts";
import type { Batch, PendingWrite } from "./batch.ts";

export interface UnderWayLimits {
  readonly proposalsInFlightMax: number;
  readonly proposedBytesMax: number;
}

export class UnderWay {
  readonly #limits: UnderWayLimits;
  readonly #batches = new ById<Batch>();
  #places = 0;
  #bytes = 0;
  #newestId = 0;

  constructor(limits: UnderWayLimits) {
    this.#limits = limits;
  }

  /** The number of proposed commands that are not known to be applied or lost. */
  get places(): number {
    return this.#places;
  }

  /** Whether the newest batch is not decided yet. */
  get isNewestOpen(): boolean {
    return this.#batches.get(this.#newestId) !== undefined;
  }

  hasRoom(): boolean {
    return this.#places < this.#limits.proposalsInFlightMax && this.#bytes < this.#limits.proposedBytesMax;
  }

  get(proposalId: number): Batch | undefined {
    return this.#batches.get(proposalId);
  }

  /** Oldest first. */
  values(): Iterable<Batch> {
    return this.#batches.values();
  }

  add(batch: Batch): void {
    this.#newestId = batch.proposalId;
    this.#batches.add(batch.proposalId, batch);
    this.#hold(batch, batch.open, batch.openBytes);
  }

  /** Raft has accepted the batch. From now on, each decided write frees its slot at once. */
  onTaken(batch: Batch, nowMs: number): void {
    if (batch.taken) return;
    batch.taken = true;
    batch.takenAtMs = nowMs;
    this.#hold(batch, batch.open, batch.openBytes);
  }

  /**
   * Removes a decided write. Its slot is freed once raft has accepted the batch: until then raft may still have to read
   * it.
   */
  leave(batch: Batch, { command }: PendingWrite): void {
    batch.open--;
    batch.openBytes -= command.length;
    if (batch.taken) this.#hold(batch, batch.open, batch.openBytes);
  }

  /** Removes a batch that raft no longer has. */
  drop(batch: Batch): void {
    this.#batches.delete(batch.proposalId);
    this.#hold(batch, 0, 0);
  }

  #hold(batch: Batch, places: number, bytes: number): void {
    this.#places += places - batch.places;
    this.#bytes += bytes - batch.bytes;
    batch.places = places;
    batch.bytes = bytes;
    if (batch.open === 0 && batch.taken) this.#batches.delete(batch.proposalId);
    assert(this.#places >= 0 && this.#bytes >= 0, "a slot is freed once");
  }
}
