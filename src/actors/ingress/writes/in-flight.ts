/**
 * @module
 * Batches that raft has and whose fate is open, and how much of what raft may have they take.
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

  /** Commands that raft has and that are not known to be applied or lost. */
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

  /** The oldest first. */
  values(): Iterable<Batch> {
    return this.#batches.values();
  }

  add(batch: Batch): void {
    this.#newestId = batch.proposalId;
    this.#batches.add(batch.proposalId, batch);
    this.#hold(batch, batch.open, batch.openBytes);
  }

  /** Raft has taken it: from now on, each write that is decided frees its place at once. */
  onTaken(batch: Batch, nowMs: number): void {
    if (batch.taken) return;
    batch.taken = true;
    batch.takenAtMs = nowMs;
    this.#hold(batch, batch.open, batch.openBytes);
  }

  /** One write less whose fate is open. Its place is free at once, or when raft has taken the batch: it may still have to read it. */
  leave(batch: Batch, { command }: PendingWrite): void {
    batch.open--;
    batch.openBytes -= command.length;
    if (batch.taken) this.#hold(batch, batch.open, batch.openBytes);
  }

  /** Raft does not have it any more. */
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
    assert(this.#places >= 0 && this.#bytes >= 0, "a place is freed once");
  }
}
