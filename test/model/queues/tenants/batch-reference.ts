/**
 * @module
 * Checks the guarantees of batches. A batch lasts as long as its record, so a later one of the same id is another object.
 */

import { check, checkEqual, finallyQueues, type Value } from "./guarantees.ts";

type End = "done" | "dead" | "removed";

/** The public part of a batch's record. */
export type Stored = Readonly<Record<End | "total", number>>;

interface Batch {
  readonly id: string;
  readonly total: number;
  readonly counts: Record<End, number>;
  stored: Record<End, number>;
  /** By index, the call that has added the item. */
  readonly calls: number[];
  /** The items that have not ended. */
  readonly open: Set<Value>;
  isFinished: boolean;
  /** Whether `cancelBatch` has been called, and how many items it has kept from being added. */
  isCancelled: boolean;
  dropped: number;
  /** Whether `cancelBatch` has certainly found it unfinished. */
  isMarked: boolean;
  /** Whether a client of 0.13 has replaced one of its items. */
  mayMiscount: boolean;
}

export class BatchReference {
  readonly #events: Set<string>;
  readonly #batches = new Map<string, Batch>();
  /** By the call that its value names, the batch of each last step. */
  readonly #finished = new Map<number, Batch>();

  readonly #changed = new Set<string>();

  constructor(events: Set<string>) {
    this.#events = events;
  }

  /** The record was put. */
  ensure(id: string, { total, done, dead, removed }: Stored): void {
    this.#changed.add(id);
    const [batch, stored] = [this.#batches.get(id), { done, dead, removed }];
    if (batch !== undefined) return void Object.assign(batch, { stored });
    const counts = { done: 0, dead: 0, removed: 0 };
    this.#batches.set(id, {
      id,
      total,
      counts,
      stored,
      calls: [],
      open: new Set(),
      isFinished: false,
      isCancelled: false,
      dropped: 0,
      isMarked: false,
      mayMiscount: false,
    });
    if (total === 0) this.#events.add("empty batch");
  }

  /** The record was deleted. */
  remove(id: string): void {
    if (this.#batches.get(id)?.open.size) this.#events.add("removed batch with items");
    this.#batches.delete(id);
    this.#changed.add(id);
  }

  /** The ids of the batches whose record has changed since the last call, or should have. */
  takeChanged(): string[] {
    const ids = [...this.#changed];
    this.#changed.clear();
    return ids;
  }

  get(
    id: string,
  ): Readonly<Pick<Batch, "total" | "calls" | "isFinished" | "isCancelled" | "isMarked" | "dropped">> | undefined {
    return this.#batches.get(id);
  }

  /** The batch that waits for this item. */
  awaiting(value: Value): Pick<Batch, "calls" | "isMarked"> | undefined {
    return this.#batches.values().find(({ open }) => open.has(value));
  }

  cancel(id: string): void {
    const batch = this.#batches.get(id);
    if (batch !== undefined) batch.isCancelled = true;
  }

  add(value: Value, { id, index, total, call }: NonNullable<Value["batch"]>): void {
    const batch = this.#batches.get(id);
    const detail = `item ${index} of ${total} is added to ${id}, which has ${batch?.calls.length} of ${batch?.total}`;
    check(
      "a batch is added once",
      batch?.total === total && batch.calls.length === index && batch.dropped === 0,
      detail,
    );
    if (index > 0 && batch.calls.at(-1) !== call) this.#events.add("batch that another call continues");
    batch.calls.push(call);
    batch.open.add(value);
    this.#changed.add(id);
  }

  replace(old: Value, value: Value): void {
    for (const batch of this.#batches.values()) {
      if (!batch.open.delete(old)) continue;
      batch.open.add(value);
      batch.mayMiscount = true;
    }
  }

  end(value: Value | undefined, end: End): void {
    if (value === undefined) return;
    const batch = [...this.#batches.values()].find(({ open }) => open.delete(value));
    if (batch !== undefined) this.#changed.add(batch.id);
    if (batch !== undefined) batch.counts[end] += 1;
    else if (this.#batches.has(value.batch?.id ?? "")) this.#events.add("end that does not count");
  }

  /** `added` has the commit's new items, of both queues. */
  endCommit(added: readonly { readonly queue: string; readonly value: Value }[]): void {
    const guarantee = "finally is added exactly once";
    const steps = added.flatMap(({ queue, value }) => (value.finallyOf ? [{ queue, ...value.finallyOf }] : []));
    for (const batch of this.#batches.values()) {
      const { id, total, calls, open } = batch;
      this.#countDropped(batch);
      if (!batch.mayMiscount) checkEqual("each item counts once", batch.stored, batch.counts);
      if (batch.isFinished || calls.length + batch.dropped < total || open.size > 0) continue;
      batch.isFinished = true;
      const queue = finallyQueues.get(id);
      if (queue === undefined) continue;
      const at = steps.findIndex((step) => step.id === id && step.queue === queue);
      const step = at < 0 ? undefined : steps.splice(at, 1)[0];
      check(guarantee, step !== undefined, `${id} has ended without it`);
      check(guarantee, step.call === (calls[0] ?? step.call), `${id} has that of a repeated call`);
      this.#finished.set(step.call, batch);
      this.#events.add(`finally in ${queue}`);
    }
    check(guarantee, steps.length === 0, `${steps[0]?.id} has not ended in this commit`);
  }

  /** A call of `addBatch` has resolved. */
  checkAdded(id: string): void {
    const batch = this.#batches.get(id);
    const isAdded = batch !== undefined && batch.calls.length + batch.dropped === batch.total;
    check("a batch is added once", isAdded, `${id} lacks items`);
  }

  /** `actual` is what `queue.batch` gives. */
  checkRecord(id: string, actual: object | undefined): void {
    const batch = this.#batches.get(id);
    const counts = batch?.mayMiscount ? actual : batch?.counts;
    const added = batch && batch.calls.length + batch.dropped;
    const expected = batch && { ...counts, total: batch.total, added, finished: batch.isFinished };
    checkEqual("each item counts once", actual, expected);
  }

  /** `actual` is `job.batch`. */
  checkJob({ finallyOf }: Value, actual: object | undefined): void {
    const batch = finallyOf && this.#finished.get(finallyOf.call);
    const expected = batch && { ...(batch.mayMiscount ? actual : batch.counts), id: batch.id, total: batch.total };
    checkEqual("a job shows its group and batch", actual, expected);
  }

  /** Any one commit after the start of `cancelBatch` may count the items that were not added. */
  #countDropped(batch: Batch): void {
    const { total, calls, counts, stored } = batch;
    const missing = total - calls.length - batch.dropped;
    if (!batch.isCancelled || missing === 0 || stored.removed !== counts.removed + missing) return;
    counts.removed += missing;
    batch.dropped = missing;
    batch.isMarked = true;
    this.#events.add("cancelled batch that was partly added");
  }
}
