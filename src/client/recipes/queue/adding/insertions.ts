/**
 * @module
 * Packs new items into transactions.
 */

import { type Operation, transactionWidth } from "../../../api/transaction.ts";
import type { QueueLayout } from "../layout.ts";
import * as transitions from "../transitions.ts";
import { type NewItem } from "./new-item.ts";

/** An item, with the operations that add it unless its id is taken. */
export interface Insertion {
  readonly item: NewItem;
  readonly operations: readonly Operation[];
  /** The operations that a node counts. An item has fewer compares than operations, and their limits are the same. */
  readonly count: number;
  /** The characters of its keys and values. */
  readonly size: number;
}

type Limits = Readonly<Record<"items" | "count" | "size", number>>;

/** More items in one transaction would delay other clients' writes. A larger item is sent alone. */
const runMax = { items: 146, size: 128 * 1024 };
const flightMax: Limits = { items: 2 * runMax.items, count: Number.POSITIVE_INFINITY, size: 4 * runMax.size };
/** Up to this many puts, `putAll` saves too little. */
const fewPutsMax = 128;

export function insertionOf(layout: QueueLayout, item: NewItem): Insertion {
  const operations =
    item.settings.id === undefined ? transitions.add(layout, item) : [{ txn: transitions.addIfNew(layout, item) }];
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
      for (const { key = "" } of operation.txn.if ?? []) total.size += key.length;
      measure(operation.txn.then ?? [], total);
    }
  }
}

/** The keys and values of many plain puts, for `putAll`, which costs every node less than a transaction. */
export function pairsOf(operations: readonly Operation[]): Record<string, string> | undefined {
  if (operations.length <= fewPutsMax) return undefined;
  const pairs: Record<string, string> = {};
  for (const operation of operations) {
    if (!("put" in operation) || Object.keys(operation.put).length > 2) return undefined;
    const { key, value } = operation.put;
    if (typeof key !== "string" || typeof value !== "string") return undefined;
    pairs[key] = value;
  }
  return pairs;
}

/** Splits items, in order, into runs that have at most `width` operations, and no id twice. */
export function runsOf<I extends Insertion>(insertions: Iterable<I>, width: number = transactionWidth): Generator<I[]> {
  return split(insertions, { ...runMax, count: width });
}

/** Splits items, in order, into those that may be in flight together. */
export function flightsOf(insertions: Iterable<Insertion>): Generator<Insertion[]> {
  return split(insertions, flightMax);
}

function* split<I extends Insertion>(insertions: Iterable<I>, max: Limits): Generator<I[]> {
  const run = new Map<string, I>();
  let [count, size] = [0, 0];
  for (const insertion of insertions) {
    const isFull = run.size === max.items || count + insertion.count > max.count || size + insertion.size > max.size;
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
