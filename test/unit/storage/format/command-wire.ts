/**
 * @module
 * A reference for `encodeCommand`: each command as a positional array for the generic encoder. Also generates random
 * commands of all kinds, with numbers and lengths around every CBOR head width.
 */

import * as fc from "fast-check";
import type { Command, Condition, Idempotency, Operation, SessionPosition } from "../../../../src/kv/command.ts";
import { comparesMax, operationsMax, sessionNumberMax } from "../../../../src/kv/limits.ts";
import type { RangeCompare } from "../../../../src/kv/ranges/compare.ts";
import type { RangeOperation, RangeTransaction } from "../../../../src/kv/ranges/transaction.ts";
import type { KeyRange } from "../../../../src/kv/rows/keys.ts";
import { leaseIdOf, leaseIdToWire } from "../../../../src/kv/rows/lease-id.ts";
import {
  type Compare,
  type CountCompare,
  compareOperators,
  measureTransaction,
  numberTargets,
  type Transaction,
  type TransactionOperation,
  wholeRange,
} from "../../../../src/kv/transaction.ts";
import { rangeTransactions } from "../../kv/range-commands.ts";

export function wireOf({ origin, sequence, principal, idempotency, operation }: Command): unknown[] {
  const sent = principal === undefined ? [] : [34, principal.token, principal.index];
  return [
    2,
    origin,
    sequence,
    ...sent,
    ...wireOfIdempotency(idempotency),
    ...wideIdsAsBytes(wireOfOperation(operation)),
  ];
}

/** Lease ids are the only bigints in a command. */
function wideIdsAsBytes(items: readonly unknown[]): unknown[] {
  return items.map((item) => {
    if (Array.isArray(item)) return wideIdsAsBytes(item);
    return typeof item === "bigint" ? leaseIdToWire(item) : item;
  });
}

function wireOfIdempotency(idempotency: Idempotency | undefined): unknown[] {
  if (idempotency === undefined) return [];
  const { key, requestHash, position: sessionPosition } = idempotency;
  return sessionPosition === undefined
    ? [32, key, requestHash]
    : [33, key, requestHash, sessionPosition.number, sessionPosition.awaited];
}

function wireOfOperation(operation: Operation): unknown[] {
  switch (operation.kind) {
    case "put": {
      const { key, value, leaseId, ttlMs, condition } = operation;
      if (operation.keepsExpiry) return [16, key, value, ...wireOfCondition(condition)];
      if (operation.expiresAt !== undefined)
        return [17, key, value, operation.expiresAt, ...wireOfCondition(condition)];
      const lease = ttlMs === undefined ? [1, key, value, leaseId] : [4, key, value, ttlMs];
      return [...lease, ...wireOfCondition(condition)];
    }
    case "increment": {
      const { key, by, leaseId, ttlMs, condition } = operation;
      const lease = ttlMs === undefined ? [0, leaseId] : [1, ttlMs];
      const lifetime = operation.expiresAt === undefined ? lease : [2, operation.expiresAt];
      return [15, key, by < 0 ? 1 : 0, Math.abs(by), ...lifetime, ...wireOfCondition(condition)];
    }
    case "delete":
      return [2, operation.key, ...wireOfCondition(operation.condition)];
    case "take": {
      const { queue, worker, leaseId, now, fills, acceptsSuspect, runningMax, attemptsMax, backoffMs } = operation.take;
      const slots = operation.take.slots.flatMap(({ slot, finished }) => [slot, finished]);
      const items = [queue, worker, leaseId, now, fills, acceptsSuspect, runningMax, attemptsMax, backoffMs, slots];
      const { rate } = operation.take;
      return rate === undefined ? [21, ...items] : [22, ...items, rate.max, rate.perMs];
    }
    case "putAll":
      return [3, operation.pairs.flatMap(({ key, value }) => [key, value])];
    case "deleteRange": {
      const { range, modRevisionMax } = operation;
      return modRevisionMax === undefined ? [5, range.from, range.to] : [23, range.from, range.to, modRevisionMax];
    }
    case "txn":
      if (operation.now !== undefined) return [24, wireOfTransaction(operation.transaction), operation.now];
      return [6, wireOfTransaction(operation.transaction)];
    case "rangeTxn":
      return [20, wireOfRangeTransaction(operation.transaction)];
    case "leaseGrant":
      return operation.leaseId === undefined ? [7, operation.ttlMs] : [19, operation.ttlMs, operation.leaseId];
    case "leaseKeepAlive":
      return [8, operation.leaseIds];
    case "leaseRevoke":
      return [9, operation.leaseId];
    case "leaseExpire":
      return [10, operation.leaseId, operation.renewal];
    case "compact":
      return [11, operation.revision];
    case "sessionOpen":
      return [12, operation.sessionId];
    case "metadata": {
      const { space, name, value, expected } = operation;
      return [
        14,
        { tokens: 1, caches: 2, clientUrls: 3 }[space],
        name,
        value,
        typeof expected === "number" ? 3 + expected : { any: 0, absent: 1, present: 2 }[expected],
      ];
    }
    case "keysExpire":
      return [18, operation.wallTime, operation.keys.flatMap(({ key, modRevision }) => [key, modRevision])];
    case "leasesExpire":
      return [13, operation.leases.flatMap(({ leaseId, renewal }) => [leaseId, renewal])];
  }
}

function wireOfCondition(condition: Condition): unknown[] {
  const code = ["none", "modRevision", "absent", "present"].indexOf(condition.kind);
  return [code, condition.kind === "modRevision" ? condition.revision : 0];
}

function wireOfTransaction({ compares, success, failure }: Transaction): unknown[] {
  const wireOfCompare = ({ key, target, operator, operand }: Compare): unknown[] => [
    key,
    ["value", "version", "createRevision", "modRevision"].indexOf(target),
    ["=", "!=", "<", ">"].indexOf(operator),
    operand,
  ];
  const wireOfAny = (compare: Compare | CountCompare): unknown[] =>
    "range" in compare
      ? [compare.range.from, compare.range.to, compare.count, compare.modRevisionMax, compare.expiredBy]
      : wireOfCompare(compare);
  return [compares.map(wireOfAny), success.map(wireOfStep), failure.map(wireOfStep)];
}

function wireOfStep(operation: TransactionOperation): unknown[] {
  switch (operation.kind) {
    case "put":
      if (operation.joinsLine) return [9, operation.key, operation.value];
      if (operation.track) return [10, operation.key, operation.value];
      if (operation.expiresAt !== undefined) return [7, operation.key, operation.value, operation.expiresAt];
      return [1, operation.key, operation.value, operation.leaseId, operation.ttlMs];
    case "get":
      return [2, operation.key];
    case "range": {
      const { range, order, limit, values } = operation;
      if (limit === wholeRange) return [8, range.from, range.to, order === "desc", values];
      return [3, range.from, range.to, order === "desc", limit, values];
    }
    case "delete":
      return [4, operation.key];
    case "deleteRange":
      return [5, operation.range.from, operation.range.to];
    case "txn":
      return [6, wireOfTransaction(operation.transaction)];
  }
}

function wireOfRangeTransaction({ compares, success, failure }: RangeTransaction): unknown[] {
  return [compares.map(wireOfRangeCompare), success.map(wireOfRangeStep), failure.map(wireOfRangeStep)];
}

function wireOfRangeCompare({ range, target, operator, operand }: RangeCompare): unknown[] {
  const targetCode = ["value", "leaseId", "version", "createRevision", "modRevision"].indexOf(target);
  const start = [range.from, range.to, targetCode, ["=", "!=", "<", ">"].indexOf(operator)];
  if (target === "value") return [...start, operand];
  return target === "leaseId" ? [...start, leaseIdToWire(operand)] : [...start, operand < 0, Math.abs(operand)];
}

function wireOfRangeStep(operation: RangeOperation): unknown[] {
  switch (operation.kind) {
    case "put": {
      const { key, value, previous, leaseId } = operation;
      return leaseId === null ? [5, key, value, previous] : [1, key, value, previous, leaseIdToWire(leaseId)];
    }
    case "range": {
      const { range, revision, order, limit, createRevision, modRevision } = operation;
      const sortBy = ["key", "version", "createRevision", "modRevision", "value"].indexOf(operation.sortBy);
      const returns = ["count", "keys", "values"].indexOf(operation.returns);
      const bounds = [createRevision.min, createRevision.max, modRevision.min, modRevision.max];
      const signed = [revision < 0, Math.abs(revision)];
      return [2, range.from, range.to, ...signed, sortBy, order === "desc", limit, returns, ...bounds];
    }
    case "delete":
      return [3, operation.range.from, operation.range.to, operation.previous];
    case "txn":
      return [4, wireOfRangeTransaction(operation.transaction)];
  }
}

const boundaries = [0, 23, 24, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32, 2 ** 47 + 1, 2 ** 53 - 1];
const wholeNumber: fc.Arbitrary<number> = fc.oneof(fc.constantFrom(...boundaries), fc.maxSafeNat());
const anyLeaseId = fc.oneof(wholeNumber, fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(leaseIdOf));
const content: fc.Arbitrary<Uint8Array> = fc.oneof(
  { weight: 8, arbitrary: fc.uint8Array({ maxLength: 40 }) },
  { weight: 1, arbitrary: fc.constantFrom(255, 256, 5000, 65_535, 65_536).map((length) => new Uint8Array(length)) },
);
const key = fc.uint8Array({ minLength: 1, maxLength: 40 });
const sessionId = fc.uint8Array({ minLength: 16, maxLength: 16 });
const ttlMs = fc.constantFrom(1000, 65_536, 365 * 86_400_000);
const expiresAt = fc.constantFrom(0, 65_536, 253_402_300_799_999);
const range: fc.Arbitrary<KeyRange> = fc.record({ from: content, to: fc.option(content) });
const condition: fc.Arbitrary<Condition> = fc.oneof(
  fc.constantFrom<Condition>({ kind: "none" }, { kind: "absent" }, { kind: "present" }),
  wholeNumber.map((revision): Condition => ({ kind: "modRevision", revision })),
);
const operator = fc.constantFrom(...compareOperators);
const compare: fc.Arbitrary<Compare | CountCompare> = fc.oneof(
  fc.record({ range, count: fc.nat(30), modRevisionMax: wholeNumber, expiredBy: wholeNumber }),
  fc.record({ key, target: fc.constant("value" as const), operator, operand: content }),
  fc.record({ key, target: fc.constantFrom(...numberTargets), operator, operand: wholeNumber }),
);

const { transaction } = fc.letrec<{ readonly transaction: Transaction; readonly step: TransactionOperation }>(
  (tie) => ({
    transaction: fc.record({
      compares: fc.array(compare, { maxLength: 3 }),
      success: fc.array(tie("step"), { maxLength: 3 }),
      failure: fc.array(tie("step"), { maxLength: 3 }),
    }),
    step: fc.oneof(
      { maxDepth: 3 },
      fc.record({ kind: fc.constant("put" as const), key, value: content, leaseId: anyLeaseId, ttlMs: wholeNumber }),
      fc.record({
        kind: fc.constant("put" as const),
        key,
        value: content,
        leaseId: fc.constant(0),
        ttlMs: fc.constant(0),
        expiresAt,
      }),
      fc
        .record({ key, value: content })
        .map((pair): TransactionOperation => ({ kind: "put", ...pair, leaseId: 0, ttlMs: 0, joinsLine: true })),
      fc
        .record({ key, value: content })
        .map((pair): TransactionOperation => ({ kind: "put", ...pair, leaseId: 0, ttlMs: 0, track: true })),
      fc.record({ kind: fc.constant("get" as const), key }),
      fc.record({
        kind: fc.constant("range" as const),
        range,
        order: fc.constantFrom("asc" as const, "desc" as const),
        limit: fc.oneof(fc.integer({ min: 1, max: 10_000 }), fc.constant(wholeRange)),
        values: fc.boolean(),
      }),
      fc.record({ kind: fc.constant("delete" as const), key }),
      fc.record({ kind: fc.constant("deleteRange" as const), range }),
      fc.record({ kind: fc.constant("txn" as const), transaction: tie("transaction") }),
    ),
  }),
);

function isWithinBounds(each: Transaction): boolean {
  const { operations, compares } = measureTransaction(each);
  return operations <= operationsMax && compares <= comparesMax;
}

const increment = { kind: fc.constant("increment" as const), key, by: fc.maxSafeInteger(), condition };

const operation: fc.Arbitrary<Operation> = fc.oneof(
  fc.record({ ...increment, leaseId: anyLeaseId }),
  fc.record({ ...increment, leaseId: fc.constant(0), expiresAt }),
  fc.record({ kind: fc.constant("put" as const), key, value: content, leaseId: fc.constant(0), expiresAt, condition }),
  fc.record({
    kind: fc.constant("keysExpire" as const),
    wallTime: wholeNumber,
    keys: fc.array(fc.record({ key, modRevision: wholeNumber }), { minLength: 1 }),
  }),
  fc.record({ ...increment, leaseId: fc.constant(0), ttlMs }),
  fc
    .record({ key, value: content, condition })
    .map((fields): Operation => ({ kind: "put", ...fields, leaseId: 0, keepsExpiry: true })),
  fc.record({ kind: fc.constant("put" as const), key, value: content, leaseId: anyLeaseId, condition }),
  fc.record({ kind: fc.constant("put" as const), key, value: content, leaseId: fc.constant(0), ttlMs, condition }),
  fc.record({ kind: fc.constant("delete" as const), key, condition }),
  fc
    .uniqueArray(fc.record({ key, value: content }), {
      minLength: 1,
      maxLength: 20,
      selector: (pair) => String(pair.key),
    })
    .map((pairs): Operation => ({ kind: "putAll", pairs })),
  fc.record({ kind: fc.constant("deleteRange" as const), range }),
  fc.record({ kind: fc.constant("deleteRange" as const), range, modRevisionMax: fc.constantFrom(...boundaries) }),
  fc.record({ kind: fc.constant("txn" as const), transaction: transaction.filter(isWithinBounds) }),
  fc.record({ kind: fc.constant("txn" as const), transaction: transaction.filter(isWithinBounds), now: wholeNumber }),
  fc.record({ kind: fc.constant("leaseGrant" as const), ttlMs }),
  fc.record({ kind: fc.constant("leaseGrant" as const), ttlMs, leaseId: anyLeaseId }),
  fc.record({
    kind: fc.constant("leaseKeepAlive" as const),
    leaseIds: fc.array(anyLeaseId, { minLength: 1, maxLength: 300 }),
  }),
  fc.record({ kind: fc.constant("leaseRevoke" as const), leaseId: anyLeaseId }),
  fc.record({ kind: fc.constant("leaseExpire" as const), leaseId: anyLeaseId, renewal: wholeNumber }),
  fc.record({
    kind: fc.constant("leasesExpire" as const),
    leases: fc.array(fc.record({ leaseId: anyLeaseId, renewal: wholeNumber }), { minLength: 1, maxLength: 300 }),
  }),
  fc.record({ kind: fc.constant("compact" as const), revision: wholeNumber }),
  fc.record({ kind: fc.constant("sessionOpen" as const), sessionId }),
  fc.record({
    kind: fc.constant("metadata" as const),
    space: fc.constantFrom("tokens" as const, "caches" as const),
    name: key,
    value: fc.option(fc.uint8Array({ maxLength: 300 })),
    expected: fc.oneof(fc.constantFrom("any" as const, "absent" as const, "present" as const), fc.nat()),
  }),
);

const head = {
  origin: fc.oneof(fc.constantFrom(0, 2 ** 48 - 1), fc.integer({ min: 0, max: 2 ** 48 - 1 })),
  sequence: wholeNumber.filter((sequence) => sequence > 0),
  operation,
};
const requestHash = fc.uint8Array({ minLength: 16, maxLength: 16 });
const sessionPosition = fc
  .record({ awaited: wholeNumber, ahead: fc.integer({ min: 0, max: 4095 }) })
  .map(({ awaited: drawn, ahead }): SessionPosition => {
    const awaited = Math.min(Math.max(drawn, 1), sessionNumberMax - ahead);
    return { number: awaited + ahead, awaited };
  });
const idempotency: fc.Arbitrary<Idempotency> = fc.oneof(
  fc.record({ key: fc.uint8Array({ minLength: 1, maxLength: 128 }), requestHash }),
  fc.record({ key: sessionId, requestHash, position: sessionPosition }),
);

const principal = fc.record({ token: fc.uint8Array({ minLength: 1, maxLength: 256 }), index: wholeNumber });

const rangeTxn: fc.Arbitrary<Operation> = fc.record({
  kind: fc.constant("rangeTxn" as const),
  transaction: rangeTransactions({ key, value: content, range, leaseId: anyLeaseId }),
});

const segment = fc.uint8Array({ minLength: 1, maxLength: 30, min: 0x30 });
const positive = wholeNumber.filter((number) => number > 0);
const takeFields = {
  queue: segment,
  worker: segment,
  leaseId: anyLeaseId.filter((id) => id !== 0),
  now: wholeNumber,
  fills: fc.boolean(),
  acceptsSuspect: fc.boolean(),
  runningMax: fc.nat(10_000),
  attemptsMax: wholeNumber,
  backoffMs: wholeNumber,
  slots: fc.uniqueArray(fc.record({ slot: wholeNumber, finished: wholeNumber }), { selector: ({ slot }) => slot }),
};
const take: fc.Arbitrary<Operation> = fc.record({
  kind: fc.constant("take" as const),
  take: fc.oneof(
    fc.record(takeFields),
    fc.record({ ...takeFields, rate: fc.record({ max: positive, perMs: positive }) }),
  ),
});

export const anyCommand: fc.Arbitrary<Command> = fc.oneof(
  fc.record({ ...head, operation: take }),
  fc.record({ ...head, operation: rangeTxn }),
  fc.record(head),
  fc.record({ ...head, idempotency }),
  fc.record({ ...head, principal }),
  fc.record({ ...head, principal, idempotency }),
);
