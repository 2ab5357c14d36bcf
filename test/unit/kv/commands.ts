/**
 * @module
 * Generators of random commands: few keys, few leases, and times that advance and sometimes jump.
 */

import * as fc from "fast-check";
import { encode } from "../../../src/base/cbor/codec.ts";
import type {
  Command,
  Condition,
  Idempotency,
  Operation,
  Principal,
  SessionPosition,
} from "../../../src/kv/command.ts";
import { lastingTtlClusterVersion } from "../../../src/kv/limits.ts";
import type { MachineEntry } from "../../../src/kv/machine/machine.ts";
import type { RangeTransaction } from "../../../src/kv/ranges/transaction.ts";
import { indexedHistoryClusterVersion } from "../../../src/kv/rows/history.ts";
import type { KeyRange } from "../../../src/kv/rows/keys.ts";
import { tokenToWire } from "../../../src/kv/token.ts";
import {
  type Compare,
  type CountCompare,
  compareOperators,
  numberTargets,
  type Transaction,
  type TransactionOperation,
  wholeRange,
} from "../../../src/kv/transaction.ts";
import { latin1Of } from "./model.ts";
import { rangeTransactions } from "./range-commands.ts";
import { bytes, origin } from "./support.ts";

/** In CBOR. A backup decodes the configuration, to find the revoked ids. */
const emptyMap = Uint8Array.of(0xa0);

const key: fc.Arbitrary<Uint8Array> = fc.constantFrom("a", "ab", "b", "ba", "c", "ÿ").map(bytes);
/** The history stores the last two only once. */
const value: fc.Arbitrary<Uint8Array> = fc
  .constantFrom("", "1", "2", "a longer value", "x".repeat(120), "y".repeat(300))
  .map(bytes);
const ttlMs = fc.constantFrom(1000, 3000, 100_000);
const expiresAt = fc.constantFrom(0, 5, 2 ** 40);
/** Ids that the first entries would grant, and some that no entry grants. */
const leaseId = fc.oneof(
  { weight: 3, arbitrary: fc.constant(0) },
  { weight: 4, arbitrary: fc.integer({ min: 1, max: 24 }).map((index) => index * 128) },
  { weight: 1, arbitrary: fc.integer({ min: 0, max: 3000 }) },
);
const ended = leaseId.filter((id) => id !== 0);

export const range: fc.Arbitrary<KeyRange> = fc.record({
  from: fc.oneof(fc.constant(new Uint8Array(0)), key),
  to: fc.oneof(fc.constant(null), key),
});

const condition: fc.Arbitrary<Condition> = fc.oneof(
  { weight: 4, arbitrary: fc.constant<Condition>({ kind: "none" }) },
  { weight: 1, arbitrary: fc.constant<Condition>({ kind: "present" }) },
  { weight: 1, arbitrary: fc.constant<Condition>({ kind: "absent" }) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 0, max: 30 }).map((revision): Condition => ({ kind: "modRevision", revision })),
  },
);

const operator = fc.constantFrom(...compareOperators);
const compare: fc.Arbitrary<Compare | CountCompare> = fc.oneof(
  fc.record({ range, count: fc.nat(2), modRevisionMax: fc.nat(20), expiredBy: expiresAt }),
  fc.record({ key, target: fc.constant("value" as const), operator, operand: value }),
  fc.record({ key, target: fc.constantFrom(...numberTargets), operator, operand: fc.integer({ min: 0, max: 12 }) }),
);

const plainOperation: fc.Arbitrary<TransactionOperation> = fc.oneof(
  fc.record({ kind: fc.constant("put" as const), key, value, leaseId, ttlMs: fc.constant(0) }),
  fc.record({ kind: fc.constant("put" as const), key, value, leaseId: fc.constant(0), ttlMs }),
  fc.record({
    kind: fc.constant("put" as const),
    key,
    value,
    leaseId: fc.constant(0),
    ttlMs: fc.constant(0),
    expiresAt,
  }),
  fc.record({ kind: fc.constant("get" as const), key }),
  fc.record({
    kind: fc.constant("range" as const),
    range,
    order: fc.constantFrom("asc" as const, "desc" as const),
    limit: fc.constantFrom(1, 2, 3, 4, wholeRange),
    values: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("delete" as const), key }),
  fc.record({ kind: fc.constant("deleteRange" as const), range }),
);

function transactionOf(operation: fc.Arbitrary<TransactionOperation>): fc.Arbitrary<Transaction> {
  return fc.record({
    compares: fc.array(compare, { maxLength: 2 }),
    success: fc.array(operation, { maxLength: 3 }),
    failure: fc.array(operation, { maxLength: 2 }),
  });
}

export const transaction: fc.Arbitrary<Transaction> = transactionOf(
  fc.oneof(
    { weight: 4, arbitrary: plainOperation },
    {
      weight: 1,
      arbitrary: fc.record({ kind: fc.constant("txn" as const), transaction: transactionOf(plainOperation) }),
    },
  ),
);

/** A read-only transaction. */
export const readOnlyTransaction: fc.Arbitrary<Transaction> = transactionOf(
  plainOperation.filter(({ kind }) => kind === "get" || kind === "range"),
);

const increment = {
  kind: fc.constant("increment" as const),
  key,
  by: fc.constantFrom(1, 0, -3, 10, Number.MAX_SAFE_INTEGER),
  condition,
};

export const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 1, arbitrary: fc.record({ ...increment, leaseId: fc.constant(0), expiresAt }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("put" as const),
      key,
      value,
      leaseId: fc.constant(0),
      expiresAt,
      condition,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("keysExpire" as const),
      wallTime: expiresAt,
      keys: fc.array(fc.record({ key, modRevision: fc.integer({ min: 1, max: 8 }) }), {
        minLength: 1,
        maxLength: 30,
        size: "max",
      }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ ...increment, leaseId }) },
  { weight: 1, arbitrary: fc.record({ ...increment, leaseId: fc.constant(0), ttlMs }) },
  {
    weight: 1,
    arbitrary: fc
      .record({ key, value, condition })
      .map((fields): Operation => ({ kind: "put", ...fields, leaseId: 0, keepsExpiry: true })),
  },
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("put" as const), key, value, leaseId, condition }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("put" as const),
      key,
      value,
      leaseId: fc.constant(0),
      ttlMs,
      condition,
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("delete" as const), key, condition }) },
  {
    weight: 1,
    arbitrary: fc
      .uniqueArray(key, { minLength: 1, maxLength: 4, selector: String })
      .map((keys): Operation => ({ kind: "putAll", pairs: keys.map((each) => ({ key: each, value: bytes("all") })) })),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("deleteRange" as const), range }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("deleteRange" as const), range, modRevisionMax: fc.nat(12) }) },
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("txn" as const), transaction }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("leaseGrant" as const), ttlMs }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("leaseKeepAlive" as const),
      leaseIds: fc.array(ended, { minLength: 1, maxLength: 3 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("leaseRevoke" as const), leaseId: ended }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("leaseExpire" as const),
      leaseId: ended,
      renewal: fc.integer({ min: 0, max: 1 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("leasesExpire" as const),
      leases: fc.array(fc.record({ leaseId: ended, renewal: fc.integer({ min: 0, max: 1 }) }), {
        minLength: 1,
        maxLength: 5,
      }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("compact" as const), revision: fc.integer({ min: 0, max: 15 }) }),
  },
);

/** Encoded tokens that permit everything, all key operations, and nothing; and a value that is not a token. */
const [adminToken, keysToken, uselessToken] = [
  { admin: true, prefixes: [] },
  { admin: false, prefixes: [bytes("")] },
  { admin: false, prefixes: [] },
].map(({ admin, prefixes }) => {
  const permissions = { read: prefixes, write: prefixes, observe: false, admin };
  return encode(tokenToWire({ hash: new Uint8Array(32), endsAtMs: 0, permissions }));
}) as [Uint8Array, Uint8Array, Uint8Array];

const metadataName = fc.constantFrom("one", "two", "three").map(bytes);
const metadataChange: fc.Arbitrary<Operation> = fc.record({
  kind: fc.constant("metadata" as const),
  space: fc.constantFrom("tokens" as const, "tokens" as const, "caches" as const),
  name: metadataName,
  value: fc.constantFrom(adminToken, adminToken, keysToken, keysToken, uselessToken, bytes("other"), null),
  expected: fc.constantFrom("any" as const, "any" as const, "absent" as const, "present" as const, 1, 2, 3),
});
/** The first commands of a log create metadata items, so some of these tokens exist. */
const principal: fc.Arbitrary<Principal> = fc.record({ token: metadataName, index: fc.integer({ min: 1, max: 6 }) });

const requestHash = fc.constantFrom(1, 1, 1, 2).map((byte) => new Uint8Array(16).fill(byte));
const sessionId = fc.constantFrom(1, 2, 3, 4, 5, 6).map((byte) => new Uint8Array(16).fill(byte));
/** Close together, so that writes repeat, arrive late, and arrive in any order. */
const position = fc
  .record({ awaited: fc.integer({ min: 1, max: 12 }), ahead: fc.integer({ min: 0, max: 5 }) })
  .map(({ awaited, ahead }): SessionPosition => ({ number: awaited + ahead, awaited }));
const idempotency: fc.Arbitrary<Idempotency> = fc.oneof(
  fc.record({ key: fc.constantFrom("one", "two", "three").map(bytes), requestHash }),
  fc.record({ key: sessionId, requestHash, position }),
);

const rangeTxn: fc.Arbitrary<Operation> = fc.record({
  kind: fc.constant("rangeTxn" as const),
  transaction: rangeTransactions({ key, value, range, leaseId }),
});

const command: fc.Arbitrary<Omit<Command, "origin" | "sequence">> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ operation }) },
  { weight: 3, arbitrary: fc.record({ operation: rangeTxn }) },
  { weight: 1, arbitrary: fc.record({ operation: rangeTxn, principal }) },
  { weight: 2, arbitrary: fc.record({ operation, idempotency }) },
  {
    weight: 1,
    arbitrary: fc.record({ operation: fc.record({ kind: fc.constant("sessionOpen" as const), sessionId }) }),
  },
  { weight: 2, arbitrary: fc.record({ operation: metadataChange }) },
  { weight: 1, arbitrary: fc.record({ operation: fc.oneof(operation, metadataChange), principal }) },
  { weight: 1, arbitrary: fc.record({ operation: fc.oneof(operation, metadataChange), principal, idempotency }) },
);

interface Step {
  readonly elapsed: number;
  readonly newTerm: boolean;
  readonly command: Omit<Command, "origin" | "sequence"> | null;
}

const step: fc.Arbitrary<Step> = fc.record({
  elapsed: fc.oneof(
    { weight: 6, arbitrary: fc.integer({ min: 0, max: 1500 }) },
    { weight: 1, arbitrary: fc.constant(700_000) },
  ),
  newTerm: fc.integer({ min: 0, max: 9 }).map((drawn) => drawn === 0),
  command: fc.oneof({ weight: 12, arbitrary: command }, { weight: 1, arbitrary: fc.constant(null) }),
});

const logSteps = fc.array(step, { maxLength: 40, size: "max" });

/** A log. The history changes its format at some entry, which may lie beyond the end. Then leases stop restarting. */
export const entries: fc.Arbitrary<MachineEntry[]> = fc.tuple(logSteps, fc.nat(20)).map(([steps, upgradeAt]) => {
  let time = 0;
  let term = 1;
  return steps.map((each, at): MachineEntry => {
    time += each.elapsed;
    if (each.newTerm) term++;
    if (at === upgradeAt + 1)
      return { kind: "configuration", term, time, clusterVersion: lastingTtlClusterVersion, configuration: emptyMap };
    if (each.command === null) return { kind: "noop", term, time };
    const clusterVersion = at < upgradeAt ? 1 : indexedHistoryClusterVersion;
    return { kind: "command", term, time, clusterVersion, command: { origin, sequence: at + 1, ...each.command } };
  });
});

/** Batch sizes, used cyclically. */
export const batchSizes: fc.Arbitrary<number[]> = fc.array(fc.integer({ min: 1, max: 9 }), {
  minLength: 1,
  maxLength: 8,
});

/** A naive model of authorization: the reason to reject a command with this token, or null. */
export function authorizeNaively(operation: Operation, token: string): "tokenRevoked" | "forbidden" | null {
  if (token === latin1Of(adminToken)) return null;
  if (token === latin1Of(keysToken))
    return ["metadata", "compact", "leaseExpire", "leasesExpire", "keysExpire"].includes(operation.kind)
      ? "forbidden"
      : null;
  if (token !== latin1Of(uselessToken)) return "tokenRevoked";
  return (operation.kind === "txn" || operation.kind === "rangeTxn") && isNothing(operation.transaction)
    ? null
    : "forbidden";
}

function isNothing({ compares, success, failure }: Transaction | RangeTransaction): boolean {
  return (
    compares.length === 0 && [...success, ...failure].every((one) => one.kind === "txn" && isNothing(one.transaction))
  );
}
