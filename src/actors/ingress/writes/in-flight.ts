/**
 * @module
 * The proposed batches with an undecided outcome, and how much of the in-flight limits they use.
 */

import { IdMap } from "../../../base/async/id-map.ts";
import { assert } from "../../../base/errors/assert.ts";
import type { PendingWrite, WriteBatch } from "./batch.ts";

export interface InFlightLimits {
  readonly proposalsInFlightMax: number;
  readonly proposedBytesMax: number;
}

export class InFlightBatches {
  readonly #limits: InFlightLimits;
  readonly #batches = new IdMap<WriteBatch>();
  #slots = 0;
  #bytes = 0;
  #newestId = 0;

  constructor(limits: InFlightLimits) {
    this.#limits = limits;
  }

  /** The number of proposed commands that are not known to be applied or lost. */
  get slots(): number {
    return this.#slots;
  }

  /** Whether the newest batch is not decided yet. */
  get isNewestOpen(): boolean {
    return this.#batches.get(this.#newestId) !== undefined;
  }

  hasCapacity(): boolean {
    return this.#slots < this.#limits.proposalsInFlightMax && this.#bytes < this.#limits.proposedBytesMax;
  }

  get(proposalId: number): WriteBatch | undefined {
    return this.#batches.get(proposalId);
  }

  /** Oldest first. */
  values(): Iterable<WriteBatch> {
    return this.#batches.values();
  }

  add(batch: WriteBatch): void {
    this.#newestId = batch.proposalId;
    this.#batches.add(batch.proposalId, batch);
    this.#setUsage(batch, batch.open, batch.openBytes);
  }

  /** Raft has accepted the batch. From now on, each decided write frees its slot at once. */
  onAccepted(batch: WriteBatch, nowMs: number): void {
    if (batch.accepted) return;
    batch.accepted = true;
    batch.acceptedAtMs = nowMs;
    this.#setUsage(batch, batch.open, batch.openBytes);
  }

  /**
   * Removes a decided write. Its slot is freed once raft has accepted the batch: until then raft may still have to read
   * it.
   */
  removeWrite(batch: WriteBatch, { command }: PendingWrite): void {
    batch.open--;
    batch.openBytes -= command.length;
    if (batch.accepted) this.#setUsage(batch, batch.open, batch.openBytes);
  }

  /** Removes a batch that raft no longer has. */
  drop(batch: WriteBatch): void {
    this.#batches.delete(batch.proposalId);
    this.#setUsage(batch, 0, 0);
  }

  #setUsage(batch: WriteBatch, slots: number, bytes: number): void {
    this.#slots += slots - batch.slots;
    this.#bytes += bytes - batch.bytes;
    batch.slots = slots;
    batch.bytes = bytes;
    if (batch.open === 0 && batch.accepted) this.#batches.delete(batch.proposalId);
    assert(this.#slots >= 0 && this.#bytes >= 0, "a slot is freed once");
  }
}
