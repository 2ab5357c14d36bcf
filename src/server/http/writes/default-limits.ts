/**
 * @module
 * Ranges of a transaction that have no `limit`. The default limit must not hide keys that the transaction deletes.
 */

import type { KeyRange } from "../../../kv/rows/keys.ts";
import { overlap, type Transaction, type TransactionOperation, wholeRange } from "../../../kv/transaction.ts";

/**
 * Gives `limit` to each such range that a later deletion of a range may overlap. `later` has the deletions that follow a
 * nested transaction.
 */
export function withDrainLimit(transaction: Transaction, limit: number, later: readonly KeyRange[] = []): Transaction {
  const widen = (branch: readonly TransactionOperation[]): TransactionOperation[] =>
    branch.map((operation, at) => {
      const deleted = (): KeyRange[] => [...branch.slice(at + 1).flatMap(deletedRangesOf), ...later];
      if (operation.kind === "txn")
        return { kind: "txn", transaction: withDrainLimit(operation.transaction, limit, deleted()) };
      if (operation.kind !== "range" || operation.hasDefaultLimit !== true) return operation;
      return deleted().some((range) => overlap(range, operation.range)) ? { ...operation, limit } : operation;
    });
  return { compares: transaction.compares, success: widen(transaction.success), failure: widen(transaction.failure) };
}

/** The ranges with the limit `wholeRange`, from all branches and without their values. */
export function wholeRangesOf({ success, failure }: Transaction): TransactionOperation[] {
  return [...success, ...failure].flatMap((operation) => {
    if (operation.kind === "txn") return wholeRangesOf(operation.transaction);
    return operation.kind === "range" && operation.limit === wholeRange ? [{ ...operation, values: false }] : [];
  });
}

function deletedRangesOf(operation: TransactionOperation): KeyRange[] {
  if (operation.kind === "deleteRange") return [operation.range];
  if (operation.kind !== "txn") return [];
  return [...operation.transaction.success, ...operation.transaction.failure].flatMap(deletedRangesOf);
}
