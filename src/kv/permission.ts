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
import { compareBytes, type KeyRange, successorOf } from "./rows/keys.ts";
import {
  type Compare,
  isEmptyRange,
  isInRange,
  rangeOfPrefix,
  type Transaction,
  type TransactionOperation,
} from "./transaction.ts";

export interface Rights {
  /** The prefixes of the keys that may be read. The empty prefix matches every key. */
  readonly read: readonly Uint8Array[];
  readonly write: readonly Uint8Array[];
  /** May read the status of the node and its cluster. */
  readonly observe: boolean;
  /** May do everything. */
  readonly admin: boolean;
}

export type Asked =
  | { readonly kind: "observe" }
  | { readonly kind: "admin" }
  /** A list, watch or read at any revision, with or without values. */
  | { readonly kind: "read"; readonly range: KeyRange }
  /** The keys in the response to a lease read. */
  | { readonly kind: "readKeys"; readonly keys: readonly Uint8Array[] }
  | { readonly kind: "operation"; readonly operation: Operation };

/** Whether the entire request is allowed, apart from the leases that an operation uses (`leasesUsed`). */
export function isAllowed(asked: Asked, rights: Rights): boolean {
  if (rights.admin) return true;
  switch (asked.kind) {
    case "observe":
      return rights.observe;
    case "admin":
      return false;
    case "read":
      return covers(rights.read, asked.range);
    case "readKeys":
      return asked.keys.every((key) => isCovered(rights.read, key));
    case "operation":
      return mayOperate(asked.operation, rights);
  }
}

/** One use of a lease by an operation. */
export interface LeaseUse {
  readonly leaseId: number;
  /** The key that is attached; absent when the lease is kept alive or revoked. */
  readonly key?: Uint8Array;
}

/**
 * The leases whose keys also need write permission, because revoking a lease deletes them and renewing it preserves
 * them.
 */
export function leasesUsed(operation: Operation): readonly LeaseUse[] {
  switch (operation.kind) {
    case "put":
      return operation.leaseId === 0 ? [] : [operation];
    case "txn":
      return leasesIn(operation.transaction);
    case "leaseKeepAlive":
      return operation.leaseIds.map((leaseId) => ({ leaseId }));
    case "leaseRevoke":
      return [operation];
    case "delete":
    case "putAll":
    case "deleteRange":
    case "leaseGrant":
    case "leaseExpire":
    case "leasesExpire":
    case "sessionOpen":
    case "setting":
    case "compact":
      return [];
  }
}

function leasesIn({ success, failure }: Transaction): readonly LeaseUse[] {
  return [...success, ...failure].flatMap(leasesOfPart);
}

function leasesOfPart(operation: TransactionOperation): readonly LeaseUse[] {
  switch (operation.kind) {
    case "put":
      return operation.leaseId === 0 ? [] : [operation];
    case "txn":
      return leasesIn(operation.transaction);
    case "get":
    case "range":
    case "delete":
    case "deleteRange":
      return [];
  }
}

function mayOperate(operation: Operation, rights: Rights): boolean {
  const { write } = rights;
  switch (operation.kind) {
    case "put":
    case "delete":
      return isCovered(write, operation.key);
    case "putAll":
      return operation.pairs.every(({ key }) => isCovered(write, key));
    case "deleteRange":
      return covers(write, operation.range);
    case "txn":
      return mayTransact(operation.transaction, rights);
    case "leaseGrant":
    case "leaseKeepAlive":
    case "leaseRevoke":
    case "sessionOpen":
      return write.length > 0;
    case "leaseExpire":
    case "leasesExpire":
    case "setting":
    case "compact":
      return false;
  }
}

/** Checks both branches, whichever is taken. */
function mayTransact({ compares, success, failure }: Transaction, rights: Rights): boolean {
  return (
    compares.every((compare) => mayCompare(compare, rights)) &&
    [...success, ...failure].every((operation) => mayDo(operation, rights))
  );
}

function mayCompare({ key, target }: Compare, { read, write }: Rights): boolean {
  return isCovered(read, key) || (target !== "value" && isCovered(write, key));
}

function mayDo(operation: TransactionOperation, rights: Rights): boolean {
  switch (operation.kind) {
    case "put":
    case "delete":
      return isCovered(rights.write, operation.key);
    case "deleteRange":
      return covers(rights.write, operation.range);
    case "get":
      return isCovered(rights.read, operation.key);
    case "range":
      return covers(rights.read, operation.range) || tellsAsConditions(operation, rights);
    case "txn":
      return mayTransact(operation.transaction, rights);
  }
}

/** A read of one key without its value needs only write permission. `If-Match` with several tags uses it. */
function tellsAsConditions(
  { range, values }: Extract<TransactionOperation, { kind: "range" }>,
  { write }: Rights,
): boolean {
  const { from, to } = rangeOfKey(range.from);
  return !values && range.to !== null && to !== null && compareBytes(range.to, to) === 0 && isCovered(write, from);
}

/** The range of one key. */
export function rangeOfKey(key: Uint8Array): KeyRange {
  return { from: key, to: successorOf(key) };
}

/** The ranges of the keys that have none of the prefixes, in order. */
export function outside(prefixes: readonly Uint8Array[]): readonly KeyRange[] {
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
    const around = ranges.find((each) => isInRange(at, each));
    if (around === undefined) return false;
    const { to } = around;
    if (to === null || (range.to !== null && compareBytes(range.to, to) <= 0)) return true;
    from = to;
  }
}
