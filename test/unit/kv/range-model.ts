/**
 * @module
 * A naive model of range transactions: it copies, sorts and compares everything.
 */

import type { RangeCompare } from "../../../src/kv/ranges/compare.ts";
import type { RangeOperation, RangeRead, RangeTransaction } from "../../../src/kv/ranges/transaction.ts";
import type { KeyRange } from "../../../src/kv/rows/keys.ts";
import type { LeaseId } from "../../../src/kv/rows/lease-id.ts";
import type { KeyRecord } from "../../../src/kv/rows/record.ts";

type Plain = Readonly<Record<string, unknown>>;
type ModelRecord = Omit<KeyRecord, "value"> & { readonly value: string };
type Records = ReadonlyMap<string, ModelRecord>;
type Item = ModelRecord & { readonly key: string };

/** The state before the transaction, and a working copy of its records that `put` and `delete` change. */
export interface ModelStore {
  readonly before: {
    readonly records: Records;
    readonly leases: ReadonlyMap<LeaseId, unknown>;
    readonly revision: number;
    readonly compactedRevision: number;
  };
  readonly records: Records;
  put(key: string, value: string, leaseId: LeaseId, expiresAt: number | undefined): void;
  delete(key: string): void;
  putKeys(): readonly string[];
}

export function runRangeTransaction(store: ModelStore, transaction: RangeTransaction): Plain {
  if (conflicts(transaction)) return { kind: "keyChangedTwice" };
  const { records, leases, revision, compactedRevision } = store.before;
  const path = pathTaken(records, transaction);
  for (const put of path.filter((each) => each.kind === "put")) {
    if ((put.value === null || put.leaseId === null) && !records.has(text(put.key))) return { kind: "keyNotFound" };
    if (put.leaseId && !leases.has(put.leaseId)) return { kind: "leaseNotFound", leaseId: put.leaseId };
  }
  for (const read of path.filter((each) => each.kind === "range")) {
    if (read.revision > revision) return { kind: "wrongRevision", revision };
    if (read.revision !== 0 && read.revision < (compactedRevision || -1))
      return { kind: "alreadyCompacted", compactedRevision };
  }
  for (const [at, put] of path.entries()) {
    if (put.kind !== "put" || (put.value !== null && put.leaseId !== null)) continue;
    const isDeleted = path.slice(0, at).some((each) => each.kind === "delete" && contains(each.range, text(put.key)));
    if (isDeleted) return { kind: "keyNotFound" };
  }
  return { ...run(store, { kind: "txn", transaction }), kind: "rangeTxn" };
}

/** Compares all pairs of operations in each branch. */
function conflicts({ success, failure }: RangeTransaction): boolean {
  return [success, failure].some((branch) =>
    branch.some((putting, putAt) => {
      if (putting.kind === "txn" && conflicts(putting.transaction)) return true;
      const keys = flatten(putting).flatMap((each) => (each.kind === "put" ? text(each.key) : []));
      return branch.some((other, otherAt) => {
        const isLaterTxn = putAt < otherAt && putting.kind === "txn" && other.kind === "txn";
        const collides = (each: RangeOperation, key: string): boolean =>
          each.kind === "put"
            ? text(each.key) === key
            : each.kind === "delete" && !isLaterTxn && each.range.to !== null && contains(each.range, key);
        return putAt !== otherAt && flatten(other).some((each) => keys.some((key) => collides(each, key)));
      });
    }),
  );
}

function flatten(operation: RangeOperation): readonly RangeOperation[] {
  if (operation.kind !== "txn") return [operation];
  return [...operation.transaction.success, ...operation.transaction.failure].flatMap(flatten);
}

/** Keeps each key's last change, as a change from the state before the transaction. */
export function netChanges<Change extends { readonly key: string }>(
  changes: readonly Change[],
  before: Records,
): Change[] {
  return changes
    .filter(({ key }, at) => changes.findLastIndex((other) => other.key === key) === at)
    .map((change, ordinal) => ({ ...change, ordinal, previous: before.get(change.key) ?? null }));
}

function pathTaken(records: Records, { compares, success, failure }: RangeTransaction): RangeOperation[] {
  const branch = compares.every((compare) => holds(records, compare)) ? success : failure;
  return branch.flatMap((each) => (each.kind === "txn" ? pathTaken(records, each.transaction) : each));
}

function run(store: ModelStore, operation: RangeOperation): Plain {
  switch (operation.kind) {
    case "put": {
      const key = text(operation.key);
      const old = store.records.get(key);
      const value = operation.value === null ? (old?.value ?? "") : text(operation.value);
      if (operation.leaseId === null) store.put(key, value, old?.leaseId ?? 0, old?.expiresAt);
      else store.put(key, value, operation.leaseId, undefined);
      return { kind: "put", previous: operation.previous && old !== undefined ? { key, ...old } : null };
    }
    case "delete": {
      const items = itemsIn(store.records, operation.range);
      // The keys that this transaction has put come last, in the order of their puts.
      const keys = items.filter(({ modRevision }) => modRevision <= store.before.revision).map(({ key }) => key);
      for (const key of [...keys, ...store.putKeys().filter((each) => contains(operation.range, each))])
        store.delete(key);
      return { kind: "delete", deleted: items.length, previous: operation.previous ? items : [] };
    }
    case "range":
      return select(operation.revision <= 0 ? store.records : new Map(), operation);
    case "txn": {
      const { compares, success, failure } = operation.transaction;
      const succeeded = compares.every((compare) => holds(store.before.records, compare));
      return { kind: "txn", succeeded, results: (succeeded ? success : failure).map((each) => run(store, each)) };
    }
  }
}

function select(records: Records, read: RangeRead): Plain {
  const all = itemsIn(records, read.range);
  const matching = all.filter((item) =>
    (["createRevision", "modRevision"] as const).every(
      (field) => item[field] >= read[field].min && item[field] <= (read[field].max || Number.POSITIVE_INFINITY),
    ),
  );
  const sign = read.order === "asc" ? 1 : -1;
  matching.sort(
    (one, other) => sign * (+(one[read.sortBy] > other[read.sortBy]) - +(one[read.sortBy] < other[read.sortBy])),
  );
  if (read.returns === "count") return { kind: "range", items: [], count: all.length, more: false };
  const kept = matching.slice(0, read.limit || matching.length);
  const items = kept.map((item) => (read.returns === "keys" ? { ...item, value: null } : item));
  return { kind: "range", items, count: all.length, more: items.length < matching.length };
}

export function holds(records: Records, compare: RangeCompare): boolean {
  const items = itemsIn(records, compare.range);
  if (items.length === 0 && compare.target === "value") return false;
  const operand = compare.target === "value" ? text(compare.operand) : compare.operand;
  return (items.length === 0 ? [0] : items.map((item) => item[compare.target])).every(
    (found) =>
      ({ "=": found === operand, "!=": found !== operand, "<": found < operand, ">": found > operand })[
        compare.operator
      ],
  );
}

function itemsIn(records: Records, range: KeyRange): Item[] {
  const items = [...records].filter(([key]) => contains(range, key)).map(([key, record]) => ({ key, ...record }));
  return items.sort((one, other) => (one.key < other.key ? -1 : 1));
}

function contains({ from, to }: KeyRange, key: string): boolean {
  return key >= text(from) && (to === null || key < text(to));
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}
