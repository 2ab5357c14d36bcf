/**
 * @module
 * Takes long reads out of a transaction that writes. In the state machine they would delay all later commands, on every
 * node. Only the node that received the request needs their results, and it can read those from the history once the
 * transaction has its revision.
 */

import { machineLimits } from "../../../kv/limits.ts";
import { rangeOfKey } from "../../../kv/permission.ts";
import { needsValues } from "../../../kv/ranges/selection.ts";
import {
  isSingleKey,
  operationsIn,
  type RangeOperation,
  type RangeRead,
  type RangeTransaction,
} from "../../../kv/ranges/transaction.ts";
import { compareBytes, type KeyRange } from "../../../kv/rows/keys.ts";
import type { ReadView } from "../../../kv/state-view.ts";
import { isEmptyRange } from "../../../kv/transaction.ts";
import type { ServiceOptions } from "../options.ts";

/** How much the state machine scans for the reads that could be deferred. About ten milliseconds of work. */
const inlineScan = { rowsMax: 1024, bytesMax: 4 * 1024 * 1024 };
/** Bounds the time to examine a transaction with thousands of operations. */
const examinedMax = 128;

/** For each read, whether it sees the state before or after the transaction. */
export type DeferredReads = ReadonlyMap<RangeRead, "before" | "after">;

/**
 * The reads whose results one revision determines: no write to their range precedes them, or none follows. Their limits
 * must also keep the results within the state machine's bound, because nothing can reject the transaction afterwards.
 */
export function deferrableReads(
  transaction: RangeTransaction,
  { keyBytesMax, valueBytesMax }: Pick<ServiceOptions, "keyBytesMax" | "valueBytesMax">,
): DeferredReads {
  const operations = operationsIn(transaction);
  const deferrable = new Map<RangeRead, "before" | "after">();
  let examined = 0;
  let freeBytes = machineLimits.rangeResultBytesMax;
  for (const [at, read] of operations.entries()) {
    if (read.kind !== "range" || read.revision !== 0 || isSingleKey(read.range) || isEmptyRange(read.range)) continue;
    const itemsMax = read.returns === "count" ? 0 : read.limit || Number.POSITIVE_INFINITY;
    const bytesMax = itemsMax * (keyBytesMax + (needsValues(read) ? valueBytesMax : 0));
    if (bytesMax > freeBytes) continue;
    if (++examined > examinedMax) break;
    const changesRange = (other: (typeof operations)[number]): boolean =>
      other.kind !== "range" && overlap(other.kind === "put" ? rangeOfKey(other.key) : other.range, read.range);
    if (operations.findLastIndex(changesRange) < at) deferrable.set(read, "after");
    else if (operations.findIndex(changesRange) > at) deferrable.set(read, "before");
    else continue;
    freeBytes -= bytesMax;
  }
  return deferrable;
}

/** The reads that would scan too much. An outdated view costs only time. */
export async function longReads(view: ReadView, reads: DeferredReads): Promise<DeferredReads> {
  const long = new Map(reads);
  let { rowsMax } = inlineScan;
  for (const read of reads.keys()) {
    const cursor = view.range({ range: read.range, revision: view.revision, order: "asc", values: false });
    try {
      const { items, done } = await cursor.next({ ...inlineScan, rowsMax });
      if (!done) continue;
      long.delete(read);
      rowsMax -= items.length;
    } finally {
      await cursor.close();
    }
  }
  return long;
}

/** Each deferred read becomes a count of its first key, which keeps the positions of the results. */
export function withoutDeferred(transaction: RangeTransaction, deferred: DeferredReads): RangeTransaction {
  const replaced = (operation: RangeOperation): RangeOperation => {
    if (operation.kind === "txn") return { kind: "txn", transaction: withoutDeferred(operation.transaction, deferred) };
    if (operation.kind !== "range" || !deferred.has(operation)) return operation;
    return { ...operation, range: rangeOfKey(operation.range.from), returns: "count" };
  };
  const { compares, success, failure } = transaction;
  return { compares, success: success.map(replaced), failure: failure.map(replaced) };
}

function overlap(one: KeyRange, other: KeyRange): boolean {
  const startsBeforeEnd = ({ from }: KeyRange, { to }: KeyRange): boolean => to === null || compareBytes(from, to) < 0;
  return startsBeforeEnd(one, other) && startsBeforeEnd(other, one);
}
