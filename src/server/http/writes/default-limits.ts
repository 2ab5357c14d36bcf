/**
 * @module
 * Ranges of a transaction that have no `limit`. The default limit must not hide keys that the transaction deletes.
 */

import type { Result } from "../../../kv/result.ts";
import { compareBytes, type KeyRange } from "../../../kv/rows/keys.ts";
import {
  isEmptyRange,
  overlap,
  rangeLimitDefault,
  rangesOf,
  type Transaction,
  type TransactionOperation,
  wholeRange,
} from "../../../kv/transaction.ts";

/** A range without a `limit` that a later deletion of a range may overlap. */
export interface Drain {
  readonly operation: Extract<TransactionOperation, { kind: "range" }>;
  /** The parts of the range that may be deleted. */
  readonly deleted: readonly KeyRange[];
}

/** Runs a read-only transaction. If that fails, the request has its error, and `onResult` is not called. */
export type Read = (transaction: Transaction, onResult: (result: Result) => void) => void;

/** `later` has the deletions that follow a nested transaction. */
function drainsOf({ success, failure }: Transaction, later: readonly KeyRange[] = []): Drain[] {
  return [success, failure].flatMap((branch) =>
    branch.flatMap((operation, at) => {
      const deletions = (): KeyRange[] => [...branch.slice(at + 1).flatMap(deletedRangesOf), ...later];
      if (operation.kind === "txn") return drainsOf(operation.transaction, deletions());
      if (operation.kind !== "range" || operation.hasDefaultLimit !== true) return [];
      const deleted = deletions().flatMap((range) => intersect(range, operation.range));
      return deleted.length > 0 ? [{ operation, deleted }] : [];
    }),
  );
}

export function withDrainLimit(transaction: Transaction, drains: readonly Drain[], limit: number): Transaction {
  const widen = (operation: TransactionOperation): TransactionOperation => {
    if (operation.kind === "txn")
      return { kind: "txn", transaction: withDrainLimit(operation.transaction, drains, limit) };
    const drain = drains.find((each) => each.operation === operation);
    return drain === undefined ? operation : { ...drain.operation, limit };
  };
  const { compares, success, failure } = transaction;
  return { compares, success: success.map(widen), failure: failure.map(widen) };
}

/**
 * Finds the ranges that must return all their keys. These are all drains, unless the response cannot hold them. In that
 * case, a range that loses at most a page of keys keeps the default limit.
 */
export function findWholeDrains(transaction: Transaction, read: Read, onFound: (drains: Drain[]) => void): void {
  const drains = drainsOf(transaction);
  if (drains.every(({ operation, deleted }) => subtract(operation.range, deleted).length === 0)) return onFound(drains);
  const count = ([drain, ...rest]: readonly Drain[], whole: Drain[]): void => {
    if (drain === undefined) return onFound(whole);
    const limit = rangeLimitDefault + 1;
    const success = drain.deleted.map((range) => ({ ...drain.operation, range, limit, values: false }));
    read({ compares: [], success, failure: [] }, (result) =>
      count(rest, itemsIn(result) < limit ? whole : [...whole, drain]),
    );
  };
  read(readsOf(withDrainLimit(transaction, drains, wholeRange)), ({ kind }) =>
    kind === "tooLarge" ? count(drains, []) : onFound(drains),
  );
}

/** The transaction without its writes. Its ranges leave out the keys that earlier operations change. */
function readsOf({ compares, success, failure }: Transaction, earlier: readonly KeyRange[] = []): Transaction {
  const strip = (branch: readonly TransactionOperation[]): TransactionOperation[] =>
    branch.flatMap((operation, at): TransactionOperation[] => {
      const changed = [...earlier, ...branch.slice(0, at).flatMap((each) => rangesOf(each) ?? [])];
      if (operation.kind === "txn") return [{ kind: "txn", transaction: readsOf(operation.transaction, changed) }];
      if (operation.kind !== "range") return operation.kind === "get" ? [operation] : [];
      const parts = subtract(operation.range, changed).map((range) => ({ ...operation, range }));
      // Several parts would multiply a limit.
      return operation.limit === wholeRange ? parts : parts.slice(0, 1);
    });
  return { compares, success: strip(success), failure: strip(failure) };
}

function itemsIn(result: Result): number {
  if (result.kind !== "txn" || result.results === null) return Number.POSITIVE_INFINITY;
  return result.results.reduce((sum, each) => sum + (each.kind === "range" ? each.items.length : 0), 0);
}

/** The common part of two ranges, if they have one. */
function intersect(one: KeyRange, other: KeyRange): KeyRange[] {
  if (!overlap(one, other)) return [];
  const from = compareBytes(one.from, other.from) > 0 ? one.from : other.from;
  const to = one.to === null || (other.to !== null && compareBytes(other.to, one.to) < 0) ? other.to : one.to;
  return [{ from, to }];
}

/** The parts of `range` outside all `holes`. */
function subtract(range: KeyRange, holes: readonly KeyRange[]): KeyRange[] {
  const around = (part: KeyRange, hole: KeyRange): KeyRange[] => {
    if (!overlap(part, hole)) return [part];
    const above = hole.to === null ? [] : [{ from: hole.to, to: part.to }];
    return [{ from: part.from, to: hole.from }, ...above].filter((each) => !isEmptyRange(each));
  };
  return holes.reduce((parts, hole) => parts.flatMap((part) => around(part, hole)), [range]);
}

function deletedRangesOf(operation: TransactionOperation): KeyRange[] {
  if (operation.kind === "deleteRange") return [operation.range];
  if (operation.kind !== "txn") return [];
  return [...operation.transaction.success, ...operation.transaction.failure].flatMap(deletedRangesOf);
}
