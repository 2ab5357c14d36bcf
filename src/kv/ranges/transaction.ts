/**
 * @module
 * Range transactions, since cluster version 8: every compare, read and deletion applies to a range of keys.
 *
 * Unlike in a `Transaction`, all compares see the state before the whole transaction, also nested ones. So the path
 * through it is known before any operation runs. Deletions may overlap.
 */

import { compareBytes, type KeyRange } from "../rows/keys.ts";
import type { LeaseId } from "../rows/lease-id.ts";
import type { KeyItem } from "../rows/record.ts";
import type { RangeCompare } from "./compare.ts";
import type { Selected, Selection } from "./selection.ts";

export interface RangePut {
  readonly kind: "put";
  readonly key: Uint8Array;
  /** Null: the key keeps its value, and must exist. */
  readonly value: Uint8Array | null;
  /** 0: no lease. Null: the key keeps its lease and expiry, and must exist. */
  readonly leaseId: LeaseId | null;
  /** Whether to return the key as it was. */
  readonly previous: boolean;
}

export interface RangeRead extends Selection {
  readonly kind: "range";
  readonly range: KeyRange;
  /** 0 or less: the current state, with the changes of earlier operations. But see `isCompacted`. */
  readonly revision: number;
}

export interface RangeDelete {
  readonly kind: "delete";
  readonly range: KeyRange;
  /** Whether to return the deleted keys. */
  readonly previous: boolean;
}

export type RangeOperation =
  RangePut | RangeRead | RangeDelete | { readonly kind: "txn"; readonly transaction: RangeTransaction };

/** Atomic, in one revision. Each operation sees the effects of the earlier ones. */
export interface RangeTransaction {
  readonly compares: readonly RangeCompare[];
  /** Runs if all compares hold. */
  readonly success: readonly RangeOperation[];
  /** Runs if any compare fails. */
  readonly failure: readonly RangeOperation[];
}

/** The result of one operation, at the same position. `previous` is null or empty unless it was requested. */
export type RangeOperationResult =
  | { readonly kind: "put"; readonly previous: KeyItem | null }
  | ({ readonly kind: "range" } & Selected)
  | { readonly kind: "delete"; readonly deleted: number; readonly previous: readonly KeyItem[] }
  | ({ readonly kind: "txn" } & BranchResults);

export interface BranchResults {
  readonly succeeded: boolean;
  readonly results: readonly RangeOperationResult[];
}

/** The puts, reads and deletions of both branches and of nested transactions, in order. */
export function operationsIn({ success, failure }: RangeTransaction): readonly (RangePut | RangeRead | RangeDelete)[] {
  return [...success, ...failure].flatMap((each) => (each.kind === "txn" ? operationsIn(each.transaction) : each));
}

/** A result, as far as it shows changes. */
type Outline =
  | { readonly kind: "put" | "range" }
  | { readonly kind: "delete"; readonly deleted: number }
  | { readonly kind: "txn"; readonly results: readonly Outline[] };

/** Whether the operation changed a key. The transaction then has a new revision. */
export function changesKeys(result: Outline): boolean {
  if (result.kind === "txn") return result.results.some(changesKeys);
  return result.kind === "put" || (result.kind === "delete" && result.deleted > 0);
}

/** The longest of its three lists, plus the greatest width of a nested transaction. */
export function measureWidth({ compares, success, failure }: RangeTransaction): number {
  let nested = 0;
  for (const operation of [...success, ...failure])
    if (operation.kind === "txn") nested = Math.max(nested, measureWidth(operation.transaction));
  return Math.max(compares.length, success.length, failure.length) + nested;
}

/** Counts compares and operations in both branches and in nested transactions. A nested one is an operation too. */
export function countParts({ compares, success, failure }: RangeTransaction): number {
  let parts = compares.length;
  for (const operation of [...success, ...failure])
    parts += operation.kind === "txn" ? 1 + countParts(operation.transaction) : 1;
  return parts;
}

/** Whether a read's revision is too old. As in etcd, a store that was never compacted counts as compacted at -1. */
export function isCompacted(revision: number, compactedRevision: number): boolean {
  return revision !== 0 && revision < (compactedRevision === 0 ? -1 : compactedRevision);
}

/** Whether `from` is the only possible key in the range. */
export function isSingleKey({ from, to }: KeyRange): boolean {
  return to?.length === from.length + 1 && to.at(-1) === 0 && compareBytes(to.subarray(0, -1), from) === 0;
}
