/**
 * @module
 * Range transactions: shorthands, and generators over the keys and values of `commands.ts`.
 */

import * as fc from "fast-check";
import { rangeOfKey } from "../../../src/kv/permission.ts";
import type { RangeCompare } from "../../../src/kv/ranges/compare.ts";
import { sortTargets } from "../../../src/kv/ranges/selection.ts";
import type {
  RangeDelete,
  RangeOperation,
  RangePut,
  RangeRead,
  RangeTransaction,
} from "../../../src/kv/ranges/transaction.ts";
import type { KeyRange } from "../../../src/kv/rows/keys.ts";
import type { LeaseId } from "../../../src/kv/rows/lease-id.ts";
import { compareOperators, numberTargets, rangeOfPrefix } from "../../../src/kv/transaction.ts";
import { bytes } from "./support.ts";

/** One key, or a prefix if the text ends with `*`. */
export function keys(text: string): KeyRange {
  return text.endsWith("*") ? rangeOfPrefix(bytes(text.slice(0, -1))) : rangeOfKey(bytes(text));
}

export function putKey(key: string, changes: Partial<RangePut> = {}): RangePut {
  return { kind: "put", key: bytes(key), value: bytes("new"), leaseId: 0, previous: false, ...changes };
}

export function readKeys(text: string, changes: Partial<RangeRead> = {}): RangeRead {
  const all = { min: 0, max: 0 };
  const selection = { sortBy: "key", order: "asc", limit: 0, returns: "values" } as const;
  return {
    kind: "range",
    range: keys(text),
    revision: 0,
    ...selection,
    createRevision: all,
    modRevision: all,
    ...changes,
  };
}

export function deleteKeys(text: string, previous = false): RangeDelete {
  return { kind: "delete", range: keys(text), previous };
}

export function always(...success: readonly RangeOperation[]): RangeTransaction {
  return { compares: [], success, failure: [] };
}

export function nested(transaction: RangeTransaction): RangeOperation {
  return { kind: "txn", transaction };
}

interface Generators {
  readonly key: fc.Arbitrary<Uint8Array>;
  readonly value: fc.Arbitrary<Uint8Array>;
  readonly range: fc.Arbitrary<KeyRange>;
  readonly leaseId: fc.Arbitrary<LeaseId>;
}

/** Mostly `usual`, so that most transactions pass validation. */
function rarely<Value>(rare: fc.Arbitrary<Value>, usual: fc.Arbitrary<Value>): fc.Arbitrary<Value> {
  return fc.oneof({ weight: 5, arbitrary: usual }, { weight: 1, arbitrary: rare });
}

export function rangeTransactions({ key, value, leaseId, ...others }: Generators): fc.Arbitrary<RangeTransaction> {
  const range = fc.oneof(others.range, key.map(rangeOfKey));
  const endless = key.map((from) => ({ from, to: null }));
  const operator = fc.constantFrom(...compareOperators);
  const revision = rarely(fc.nat(8), fc.constant(0));
  const bounds = fc.record({ min: revision, max: revision });
  const compare: fc.Arbitrary<RangeCompare> = fc.oneof(
    fc.record({ range, operator, target: fc.constant("value" as const), operand: value }),
    fc.record({ range, operator, target: fc.constant("leaseId" as const), operand: rarely(fc.constant(-5n), leaseId) }),
    fc.record({ range, operator, target: fc.constantFrom(...numberTargets), operand: fc.integer({ min: -1, max: 5 }) }),
  );
  const simple: fc.Arbitrary<RangeOperation> = fc.oneof(
    fc.record({
      kind: fc.constant("put" as const),
      key,
      value: rarely(fc.constant(null), value),
      leaseId: rarely(fc.constant(null), rarely(leaseId, fc.constant(0))),
      previous: fc.boolean(),
    }),
    fc.record({ kind: fc.constant("delete" as const), range: fc.oneof(range, endless), previous: fc.boolean() }),
    fc.record({
      kind: fc.constant("range" as const),
      range: rarely(range, fc.oneof(range, fc.constant(keys("*")))),
      revision: rarely(fc.constantFrom(-1, -2), revision),
      sortBy: fc.constantFrom(...sortTargets),
      order: fc.constantFrom("asc" as const, "desc" as const),
      limit: fc.nat(3),
      returns: fc.constantFrom("count" as const, "keys" as const, "values" as const),
      createRevision: bounds,
      modRevision: bounds,
    }),
  );
  const transactionOf = (operation: fc.Arbitrary<RangeOperation>): fc.Arbitrary<RangeTransaction> =>
    fc.record({
      compares: fc.array(compare, { maxLength: 2 }),
      success: fc.array(operation, { maxLength: 3 }),
      failure: fc.array(operation, { maxLength: 3 }),
    });
  return transactionOf(rarely(transactionOf(simple).map(nested), simple));
}
