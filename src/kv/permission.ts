/**
 * @module
 * The single permission check: a decision from a decoded request and a token's permissions. Ingress calls it when a
 * request arrives, and again before it serves a read. The state machine calls it again when it applies a write.
 *
 * Results are never filtered: a request that exceeds the permissions in any part is rejected entirely. Permission to
 * write a key includes learning whether it exists and at which revision, since conditions reveal that. Its value needs
 * read permission.
 */

import type { Operation } from "./command.ts";
import { prefixOfQueue, queuePrefixOfKey } from "./queue/take.ts";
import type { RangeCompare } from "./ranges/compare.ts";
import { isSingleKey, operationsIn, type RangeOperation, type RangeTransaction } from "./ranges/transaction.ts";
import { compareBytes, type KeyRange, successorOf } from "./rows/keys.ts";
import type { LeaseId } from "./rows/lease-id.ts";
import {
  type Compare,
  type CountCompare,
  isEmptyRange,
  isInRange,
  rangeOfPrefix,
  type Transaction,
  type TransactionOperation,
} from "./transaction.ts";

export interface Permissions {
  /** The prefixes of the keys that may be read. The empty prefix matches every key. */
  readonly read: readonly Uint8Array[];
  readonly write: readonly Uint8Array[];
  /** May read the status of the node and its cluster. */
  readonly observe: boolean;
  /** May do everything. */
  readonly admin: boolean;
}

export type AccessRequest =
  | { readonly kind: "observe" }
  | { readonly kind: "admin" }
  /** A list, watch or read at any revision, with or without values. */
  | { readonly kind: "read"; readonly range: KeyRange }
  /** The keys in the response to a lease read. */
  | { readonly kind: "readKeys"; readonly keys: readonly Uint8Array[] }
  | { readonly kind: "operation"; readonly operation: Operation };

/** Whether the entire request is allowed, apart from the leases that an operation uses (`leasesUsed`). */
export function isAllowed(request: AccessRequest, permissions: Permissions): boolean {
  if (permissions.admin) return true;
  switch (request.kind) {
    case "observe":
      return permissions.observe;
    case "admin":
      return false;
    case "read":
      return covers(permissions.read, request.range);
    case "readKeys":
      return request.keys.every((key) => isCovered(permissions.read, key));
    case "operation":
      return mayOperate(request.operation, permissions);
  }
}

/** One use of a lease by an operation. */
export interface LeaseUse {
  readonly leaseId: LeaseId;
  /** The key that is attached; absent when the lease is kept alive or revoked. */
  readonly key?: Uint8Array;
}

/**
 * The leases whose keys also need write permission, because revoking a lease deletes them and renewing it preserves
 * them.
 */
export function leasesUsed(operation: Operation | TransactionOperation): readonly LeaseUse[] {
  switch (operation.kind) {
    case "put":
    case "increment":
      return operation.leaseId === 0 ? [] : [operation];
    case "txn":
      return [...operation.transaction.success, ...operation.transaction.failure].flatMap(leasesUsed);
    case "rangeTxn":
      return operationsIn(operation.transaction).flatMap((each) =>
        each.kind === "put" && each.leaseId !== null && each.leaseId !== 0
          ? { leaseId: each.leaseId, key: each.key }
          : [],
      );
    case "take":
      return [{ leaseId: operation.take.leaseId, key: prefixOfQueue(operation.take) }];
    case "leaseKeepAlive":
      return operation.leaseIds.map((leaseId) => ({ leaseId }));
    case "leaseRevoke":
      return [operation];
    case "get":
    case "range":
    case "delete":
    case "putAll":
    case "deleteRange":
    case "leaseGrant":
    case "leaseExpire":
    case "leasesExpire":
    case "keysExpire":
    case "sessionOpen":
    case "metadata":
    case "compact":
      return [];
  }
}

function mayOperate(operation: Operation | TransactionOperation, permissions: Permissions): boolean {
  const { write } = permissions;
  switch (operation.kind) {
    case "put":
      return changesQueue(operation) ? covers(write, rangeOfQueue(operation.key)) : isCovered(write, operation.key);
    case "delete":
      return isCovered(write, operation.key);
    case "increment":
      // Its result reveals the value.
      return isCovered(write, operation.key) && isCovered(permissions.read, operation.key);
    case "putAll":
      return operation.pairs.every(({ key }) => isCovered(write, key));
    case "deleteRange":
      return covers(write, operation.range);
    case "get":
      return isCovered(permissions.read, operation.key);
    case "range":
      return covers(permissions.read, operation.range) || isConditionRead(operation, permissions);
    case "txn":
      return mayTransact(operation.transaction, permissions);
    case "rangeTxn":
      return mayTransactRanges(operation.transaction, permissions);
    case "take": {
      const range = rangeOfPrefix(prefixOfQueue(operation.take));
      return covers(write, range) && covers(permissions.read, range);
    }
    case "leaseGrant":
    case "leaseKeepAlive":
    case "leaseRevoke":
    case "sessionOpen":
      return write.length > 0;
    case "leaseExpire":
    case "leasesExpire":
    case "keysExpire":
    case "metadata":
    case "compact":
      return false;
  }
}

/** Checks both branches, whichever is taken. */
function mayTransact({ compares, success, failure }: Transaction, permissions: Permissions): boolean {
  return (
    compares.every((compare) => mayCompare(compare, permissions)) &&
    [...success, ...failure].every((operation) => mayOperate(operation, permissions))
  );
}

function mayCompare(compare: Compare | CountCompare, { read, write }: Permissions): boolean {
  if ("range" in compare) return covers(read, compare.range);
  return isCovered(read, compare.key) || (compare.target !== "value" && isCovered(write, compare.key));
}

/** A read of one key without its value needs only write permission. `If-Match` with several tags uses it. */
function isConditionRead(
  { range, values }: Extract<TransactionOperation, { kind: "range" }>,
  { write }: Permissions,
): boolean {
  return !values && isSingleKey(range) && isCovered(write, range.from);
}

/** Checks both branches, whichever is taken. */
function mayTransactRanges({ compares, success, failure }: RangeTransaction, permissions: Permissions): boolean {
  return (
    compares.every((compare) => mayCompareRange(compare, permissions)) &&
    [...success, ...failure].every((operation) => mayRunRangePart(operation, permissions))
  );
}

/** Write permission is enough only for one key, and not for its value. */
export function mayCompareRange({ range, target }: RangeCompare, { read, write }: Permissions): boolean {
  return covers(read, range) || (target !== "value" && isSingleKey(range) && isCovered(write, range.from));
}

/** A write that returns the previous values also needs read permission. */
export function mayRunRangePart(operation: RangeOperation, permissions: Permissions): boolean {
  const { read, write } = permissions;
  switch (operation.kind) {
    case "put":
      return isCovered(write, operation.key) && (!operation.previous || isCovered(read, operation.key));
    case "delete":
      return covers(write, operation.range) && (!operation.previous || covers(read, operation.range));
    case "range":
      return covers(read, operation.range);
    case "txn":
      return mayTransactRanges(operation.transaction, permissions);
  }
}

/** Whether the put may change other keys of its queue. */
export function changesQueue(put: object): boolean {
  return "joinsLine" in put || "track" in put;
}

/** The keys of the queue that has this key. */
export function rangeOfQueue(key: Uint8Array): KeyRange {
  return rangeOfPrefix(queuePrefixOfKey(key) ?? key);
}

/** The range of one key. */
export function rangeOfKey(key: Uint8Array): KeyRange {
  return { from: key, to: successorOf(key) };
}

/** The ranges of the keys that have none of the prefixes, in order. */
export function rangesOutside(prefixes: readonly Uint8Array[]): readonly KeyRange[] {
  const ranges = prefixes.map(rangeOfPrefix).sort((one, other) => compareBytes(one.from, other.from));
  const gaps: KeyRange[] = [];
  let from: Uint8Array = new Uint8Array(0);
  for (const range of ranges) {
    if (compareBytes(from, range.from) < 0) gaps.push({ from, to: range.from });
    if (range.to === null) return gaps;
    if (compareBytes(from, range.to) < 0) from = range.to;
  }
  return [...gaps, { from, to: null }];
}

function isCovered(prefixes: readonly Uint8Array[], key: Uint8Array): boolean {
  return prefixes.some((prefix) => isInRange(key, rangeOfPrefix(prefix)));
}

/**
 * Whether every possible key in the range has one of the prefixes. An empty range needs at least one prefix of any
 * kind.
 */
function covers(prefixes: readonly Uint8Array[], range: KeyRange): boolean {
  if (isEmptyRange(range)) return prefixes.length > 0;
  const ranges = prefixes.map(rangeOfPrefix);
  let from = range.from;
  for (;;) {
    const at = from;
    const containing = ranges.find((each) => isInRange(at, each));
    if (containing === undefined) return false;
    const { to } = containing;
    if (to === null || (range.to !== null && compareBytes(range.to, to) <= 0)) return true;
    from = to;
  }
}
