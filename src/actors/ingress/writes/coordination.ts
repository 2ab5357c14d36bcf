/**
 * @module
 * Recognizes the small writes by which recipes coordinate. They stay allowed on a nearly full disk, since an app needs
 * its workers, schedules and locks to free space. The keys decide (docs/reference/formats.md), so clients of every
 * release benefit.
 */

import {
  changeKeyOf,
  isBatchCountsKey,
  isHolderKey,
  isQueueRecordKey,
  isScheduleKey,
  isSocketServerKey,
} from "../../../base/recipe-keys.ts";
import type { Operation } from "../../../kv/command.ts";
import { keyName } from "../../../kv/rows/keys.ts";
import type { Transaction, TransactionOperation } from "../../../kv/transaction.ts";

type Put = Extract<Operation | TransactionOperation, { kind: "put" }>;

/** A queue's record fits, with the longest id and a short error. */
const valueBytesMax = 8 * 1024;

const tick = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
/** Inside a JSON string, the quotes would be escaped. */
const stack = /"stack":"[^"]/;

/** Whether all that the operation may add serves to coordinate. */
export function onlyCoordinates(operation: Operation): boolean {
  if (operation.kind === "put") return isRecord(operation);
  if (operation.kind === "txn") return hasOnlyRecords(operation.transaction);
  return operation.kind === "leaseGrant" || operation.kind === "sessionOpen";
}

function hasOnlyRecords(transaction: Transaction): boolean {
  return [transaction.success, transaction.failure].every((branch) =>
    branch.every((operation) => {
      if (operation.kind === "txn") return hasOnlyRecords(operation.transaction);
      if (operation.kind !== "put") return true;
      return (
        isRecord(operation) ||
        isTickClaim(operation, transaction) ||
        isRecount(operation, transaction) ||
        isMovedChange(operation, branch)
      );
    }),
  );
}

function isRecord({ key, value, leaseId }: Put): boolean {
  if (value.length > valueBytesMax) return false;
  const name = keyName(key);
  if (isQueueRecordKey(name) || isScheduleKey(name)) return !stack.test(keyName(value));
  return leaseId !== 0 && (isHolderKey(name) || (value.length === 0 && isSocketServerKey(name)));
}

/** node-cron and `@Cron` store the last tick by compare-and-set, below any prefix. */
function isTickClaim({ key, value }: Put, { compares: [compare], success }: Transaction): boolean {
  if (compare === undefined || "range" in compare) return false;
  if (success.length !== 1 || compare.target !== "modRevision" || value.length > valueBytesMax) return false;
  return keyName(compare.key) === keyName(key) && tick.test(keyName(value));
}

/** `cancelBatch` counts the items that were never added, by a compare-and-set of the batch's existing record. */
function isRecount(put: Put, { compares: [compare], success }: Transaction): boolean {
  if (compare === undefined || "range" in compare || compare.target !== "modRevision") return false;
  const name = keyName(put.key);
  const replaces =
    success[0] === put && keyName(compare.key) === name && compare.operator === "=" && compare.operand > 0;
  return replaces && put.value.length <= valueBytesMax && isBatchCountsKey(name);
}

/** The change of a running item moves from `next/` to `item/` after the attempt, so the data does not grow. */
function isMovedChange({ key }: Put, branch: readonly TransactionOperation[]): boolean {
  const source = changeKeyOf(keyName(key));
  return branch.some((operation) => operation.kind === "delete" && keyName(operation.key) === source);
}
