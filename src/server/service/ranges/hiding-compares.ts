/**
 * @module
 * Rewrites the compares that leave out expired keys, so that a write never commits while such a key exists.
 *
 * Only the leader's clock deletes a key, and a caller chooses `expiredBy`. So a key that a compare leaves out could
 * outlive the commit, be found by a node or a new leader whose clock is behind, and be renewed.
 */

import { countedKeysMax, wideTransactionMax } from "../../../kv/limits.ts";
import {
  type Compare,
  type CountCompare,
  measureTransaction,
  type Transaction,
  type TransactionOperation,
} from "../../../kv/transaction.ts";

/** The compares of all branches that have an `expiredBy`. */
export function hidingComparesOf({ compares, success, failure }: Transaction): CountCompare[] {
  const nested = [...success, ...failure].flatMap((one) =>
    one.kind === "txn" ? hidingComparesOf(one.transaction) : [],
  );
  return [...compares.filter(isHiding), ...nested];
}

/**
 * In the result, a compare fails if it would leave out a key.
 *
 * `areDeleted`: a state at or after each `modRevisionMax` had no such key. One that was put later fails by its revision.
 */
export function withoutHiddenKeys(transaction: Transaction, areDeleted: boolean): Transaction {
  if (areDeleted) return rewritten(transaction, (compare) => [{ ...compare, expiredBy: 0 }]);
  // The second compare alone would let an expired key take the place of a deleted one.
  const doubled = rewritten(transaction, (compare) => [compare, { ...compare, expiredBy: 0 }]);
  const { compares, countedKeys } = measureTransaction(doubled);
  if (compares <= wideTransactionMax && countedKeys <= countedKeysMax) return doubled;
  // Any key fails this compare. The caller's next attempt comes after the deletions.
  return rewritten(transaction, (compare) => [{ ...compare, modRevisionMax: 0, expiredBy: 0 }]);
}

function isHiding(compare: Compare | CountCompare): compare is CountCompare {
  return "range" in compare && compare.expiredBy > 0;
}

function rewritten(transaction: Transaction, replace: (compare: CountCompare) => CountCompare[]): Transaction {
  const inBranch = (operation: TransactionOperation): TransactionOperation =>
    operation.kind === "txn" ? { ...operation, transaction: rewritten(operation.transaction, replace) } : operation;
  return {
    compares: transaction.compares.flatMap<Compare | CountCompare>((one) => (isHiding(one) ? replace(one) : one)),
    success: transaction.success.map(inBranch),
    failure: transaction.failure.map(inBranch),
  };
}
