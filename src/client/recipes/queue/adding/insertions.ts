/**
 * @module
 * Packs new items into transactions.
 */

import type { Operation } from "../../../api/transaction.ts";
import type { QueueLayout } from "../layout.ts";
import { type NewItem, putIfNew, putItem } from "./new-item.ts";

/** An item, with the operations that add it unless its id is taken. */
export interface Insertion {
  readonly item: NewItem;
  readonly operations: readonly Operation[];
  /** The operations that a node counts. An item has fewer compares than operations, and their limits are the same. */
  readonly count: number;
  /** The characters of its keys and values. */
  readonly size: number;
}

/** The size of a transaction's items. A larger item is sent alone. */
const sizeMax = 128 * 1024;

export function insertionOf(layout: QueueLayout, item: NewItem): Insertion {
  const operations = item.settings.id === undefined ? putItem(layout, item) : [putIfNew(layout, item)];
  const insertion = { item, operations, count: 0, size: 0 };
  measure(operations, insertion);
  return insertion;
}

/** Builds each item's operations only when they are needed. */
export function* insertionsOf(layout: QueueLayout, items: Iterable<NewItem>): Generator<Insertion> {
  for (const item of items) yield insertionOf(layout, item);
}

function measure(operations: readonly Operation[], total: { count: number; size: number }): void {
  total.count += operations.length;
  for (const operation of operations) {
    if ("put" in operation) total.size += operation.put.key.length + operation.put.value.length;
    else if ("delete" in operation && "key" in operation.delete) total.size += operation.delete.key.length;
    else if ("txn" in operation) {
      for (const { key } of operation.txn.if ?? []) total.size += key.length;
      measure(operation.txn.then ?? [], total);
    }
  }
}

/** Splits items, in order, into runs that have no id twice, and fill at most this many transactions of this width. */
export function* runsOf<I extends Insertion>(
  insertions: Iterable<I>,
  operationsMax: number,
  transactions = 1,
): Generator<I[]> {
  const run = new Map<string, I>();
  let [count, size] = [0, 0];
  for (const insertion of insertions) {
    const isFull =
      count + insertion.count > transactions * operationsMax || size + insertion.size > transactions * sizeMax;
    if (run.size > 0 && (isFull || run.has(insertion.item.id))) {
      yield [...run.values()];
      run.clear();
      [count, size] = [0, 0];
    }
    run.set(insertion.item.id, insertion);
    count += insertion.count;
    size += insertion.size;
  }
  if (run.size > 0) yield [...run.values()];
}
