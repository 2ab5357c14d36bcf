/**
 * @module
 * Checks the commits between the start and the end of a call of `cancelBatch`.
 */

import type { BatchReference } from "./batch-reference.ts";
import type { Commit } from "./commit.ts";
import { type Cancellation, cancelledKey, cancellingKey, check } from "./guarantees.ts";
import type { Item } from "./item.ts";

const guarantee = "cancelBatch ends the items that wait or run";

export class CancelReference {
  readonly #items: ReadonlyMap<string, Item>;
  readonly #batches: BatchReference;
  readonly #events: Set<string>;
  /** The items that the cancellation of their own batch has given a place, or made the front of their line. */
  readonly #advanced = new WeakSet<Item>();
  #call: { readonly id: string; readonly hasRecord: boolean; removed: number; lastRemoval?: Commit } | undefined;

  constructor(items: ReadonlyMap<string, Item>, batches: BatchReference, events: Set<string>) {
    this.#items = items;
    this.#batches = batches;
    this.#events = events;
  }

  applyMarks(commit: Commit): void {
    const id = commit.below(cancellingKey).puts.get("");
    if (id !== undefined) {
      this.#call = { id, hasRecord: this.#batches.get(id) !== undefined, removed: 0 };
      this.#batches.cancel(id);
    }
    const json = commit.below(cancelledKey).puts.get("");
    if (json !== undefined) this.#finish(JSON.parse(json) as Cancellation);
  }

  /** For an item that is deleted without an acknowledgement. */
  remove(item: Item, commit: Commit): void {
    const call = this.#call;
    if (call === undefined) return;
    const isMember = item.value.batch?.id === call.id;
    check(guarantee, isMember && item.state !== "dead", `it removes ${item.state} item ${item.value.serial}`);
    Object.assign(this.#batches.awaiting(item.value) ?? {}, { isMarked: true });
    call.removed += 1;
    call.lastRemoval = commit;
  }

  /** For an item that has waited behind others. */
  advance(item: Item, commit: Commit): void {
    if (this.#call?.lastRemoval === commit && item.value.batch?.id === this.#call.id) this.#advanced.add(item);
  }

  start(item: Item): void {
    check("cancelling makes no item start", !this.#advanced.has(item), `item ${item.value.serial} starts`);
  }

  #finish({ id, count }: Cancellation): void {
    const { hasRecord, removed } = this.#call ?? {};
    this.#call = undefined;
    check(guarantee, count === (hasRecord ? removed : undefined), `it returns ${count} for ${removed} of ${id}`);
    if (count === undefined) return;
    this.#batches.checkAdded(id);
    for (const { value, state, isLastAttempt } of this.#items.values()) {
      if (value.batch?.id !== id) continue;
      check(guarantee, state === "dead" || (state === "orphan" && isLastAttempt === true), `${id} has a ${state} item`);
      this.#events.add("cancelled batch with dead items");
    }
    if (count > 1) this.#events.add("cancelled batch");
  }
}
