/**
 * @module
 * The result of a command, as the node that proposed it receives it.
 */

import { takeResultFromWire, takeResultToWire } from "./queue/result-wire.ts";
import type { TakeResult } from "./queue/take.ts";
import { branchFromWire, branchToWire } from "./ranges/result-wire.ts";
import type { BranchResults } from "./ranges/transaction.ts";
import { bytesAt, itemFromWire, itemToWire, leaseIdIn, listOf, numberAt } from "./result-fields.ts";
import { type LeaseId, leaseIdToWire } from "./rows/lease-id.ts";
import type { KeyItem } from "./rows/record.ts";

/** The result of one operation in a transaction, at the same position. */
export type TransactionResult =
  /** `leaseId` is the lease that the put granted, or 0. */
  | { readonly kind: "put"; readonly modRevision: number; readonly leaseId: LeaseId }
  | { readonly kind: "get"; readonly item: KeyItem | null }
  /**
   * `isCut`: the range has more keys. It is set only from `rangeLimitDefault` items on. Such a result is too large to be
   * stored for a retry, so the field never reaches the state.
   */
  | { readonly kind: "range"; readonly items: readonly KeyItem[]; readonly isCut?: true }
  | { readonly kind: "delete"; readonly deleted: number }
  | { readonly kind: "txn"; readonly succeeded: boolean; readonly results: readonly TransactionResult[] };

/** `ttlMs` 0: there is no such lease. */
export interface RenewedLease {
  readonly leaseId: LeaseId;
  readonly ttlMs: number;
}

export type Result =
  /** `leaseId` is the lease that the put granted. */
  | { readonly kind: "put"; readonly modRevision: number; readonly leaseId?: LeaseId }
  | { readonly kind: "incremented"; readonly value: number }
  /** The result of `delete` and `deleteRange`. */
  | { readonly kind: "deleted"; readonly deleted: number }
  | { readonly kind: "putAll" }
  /** `results` is null for a retry whose results were too large to save. */
  | { readonly kind: "txn"; readonly succeeded: boolean; readonly results: readonly TransactionResult[] | null }
  | ({ readonly kind: "rangeTxn" } & BranchResults)
  | ({ readonly kind: "taken" } & TakeResult)
  | { readonly kind: "leaseGranted"; readonly leaseId: LeaseId; readonly ttlMs: number }
  /** In request order. */
  | { readonly kind: "leasesRenewed"; readonly leases: readonly RenewedLease[] }
  /** The lease was revoked or expired. `deleted` is the number of its keys. */
  | { readonly kind: "leaseEnded"; readonly deleted: number }
  | { readonly kind: "compacted"; readonly compactedRevision: number }
  | { readonly kind: "sessionOpened"; readonly sessionId: Uint8Array }
  /** `existed`: whether the metadata item existed before. */
  | { readonly kind: "metadataItemChanged"; readonly existed: boolean }
  | Rejection;

/** The results of commands that changed nothing. */
export type Rejection =
  /** The key's current `modRevision`; 0 if it does not exist. */
  | { readonly kind: "conditionFailed"; readonly modRevision: number }
  /** The key's value, or the sum, is not a safe integer. */
  | { readonly kind: "notAnInteger"; readonly what: "value" | "sum" }
  | { readonly kind: "leaseNotFound"; readonly leaseId: LeaseId }
  /** The lease has reached its limit of keys or bytes. */
  | { readonly kind: "leaseFull"; readonly leaseId: LeaseId }
  /** A grant chose the id of an existing lease. */
  | { readonly kind: "leaseExists"; readonly leaseId: LeaseId }
  | { readonly kind: "alreadyCompacted"; readonly compactedRevision: number }
  /** `compact` named revision 0 or a future one, or a range transaction a future one. `revision` is the store's current revision. */
  | { readonly kind: "wrongRevision"; readonly revision: number }
  /** A put was to keep the value or the lease of a key that does not exist. */
  | { readonly kind: "keyNotFound" }
  /** Some path through the transaction changes a key twice. */
  | { readonly kind: "keyChangedTwice" }
  /** The command would process more keys or bytes than the limits allow. */
  | { readonly kind: "tooLarge"; readonly what: (typeof exceededLimits)[number] }
  /** The idempotency key belongs to another request. This result is not saved. */
  | { readonly kind: "idempotencyMismatch" }
  /** No capacity for another idempotency record or write session; retry later. This result is not saved. */
  | { readonly kind: "sessionsFull" }
  /** The write session is unknown, or no longer awaits this number. The write may be a repeat. */
  | { readonly kind: "sessionForgotten" }
  /** The metadata item's existence differs from what was expected, or there is no capacity for it. */
  | { readonly kind: "metadataRejected"; readonly reason: MetadataRejection }
  /** The command's token has been revoked. This result is not saved. */
  | { readonly kind: "tokenRevoked" }
  /** The token lacks permission for part of the command. This result is not saved. */
  | { readonly kind: "forbidden" };

/** These values are stored. Only range transactions exceed `rangeResults`, `scan` and `keptValues`. */
const exceededLimits = ["deletion", "answer", "rangeResults", "scan", "keptValues", "page", "replacement"] as const;

export type MetadataRejection = "present" | "absent" | "full";

const metadataRejections: readonly MetadataRejection[] = ["present", "absent", "full"];

interface ResultFormat<Value = Result> {
  /** Saved results are stored with this code, so it must never be reused. */
  readonly code: number;
  toWire(code: number, result: Value): unknown[];
  fromWire(wire: readonly unknown[]): Value;
}

/** The format of a result that has no field but its kind. */
function formatWithoutFields<Kind extends Result["kind"]>(
  kind: Kind,
  code: number,
): ResultFormat<{ readonly kind: Kind }> {
  return { code, toWire: () => [code], fromWire: () => ({ kind }) };
}

const formats: { readonly [Kind in Result["kind"]]: ResultFormat<Extract<Result, { readonly kind: Kind }>> } = {
  put: {
    code: 1,
    toWire: (code, { modRevision, leaseId }) =>
      leaseId === undefined ? [code, modRevision] : [code, modRevision, leaseIdToWire(leaseId)],
    fromWire(wire) {
      const modRevision = numberAt(wire, 1);
      return wire.length === 2
        ? { kind: "put", modRevision }
        : { kind: "put", modRevision, leaseId: leaseIdIn(wire, 2) };
    },
  },
  deleted: {
    code: 2,
    toWire: (code, { deleted }) => [code, deleted],
    fromWire: (wire) => ({ kind: "deleted", deleted: numberAt(wire, 1) }),
  },
  putAll: formatWithoutFields("putAll", 3),
  conditionFailed: {
    code: 4,
    toWire: (code, { modRevision }) => [code, modRevision],
    fromWire: (wire) => ({ kind: "conditionFailed", modRevision: numberAt(wire, 1) }),
  },
  txn: {
    code: 5,
    toWire: (code, { succeeded, results }) => [code, succeeded, results?.map(transactionResultToWire) ?? null],
    fromWire: (wire) => ({
      kind: "txn",
      succeeded: wire[1] === true,
      results: wire[2] === null ? null : listOf(wire[2]).map(transactionResultFromWire),
    }),
  },
  leaseGranted: {
    code: 6,
    toWire: (code, { leaseId, ttlMs }) => [code, leaseIdToWire(leaseId), ttlMs],
    fromWire: (wire) => ({ kind: "leaseGranted", leaseId: leaseIdIn(wire, 1), ttlMs: numberAt(wire, 2) }),
  },
  leasesRenewed: {
    code: 7,
    toWire: (code, { leases }) => [code, leases.flatMap(({ leaseId, ttlMs }) => [leaseIdToWire(leaseId), ttlMs])],
    fromWire: (wire) => ({ kind: "leasesRenewed", leases: renewedLeasesFromWire(listOf(wire[1])) }),
  },
  leaseEnded: {
    code: 8,
    toWire: (code, { deleted }) => [code, deleted],
    fromWire: (wire) => ({ kind: "leaseEnded", deleted: numberAt(wire, 1) }),
  },
  compacted: {
    code: 9,
    toWire: (code, { compactedRevision }) => [code, compactedRevision],
    fromWire: (wire) => ({ kind: "compacted", compactedRevision: numberAt(wire, 1) }),
  },
  leaseNotFound: {
    code: 10,
    toWire: (code, { leaseId }) => [code, leaseIdToWire(leaseId)],
    fromWire: (wire) => ({ kind: "leaseNotFound", leaseId: leaseIdIn(wire, 1) }),
  },
  leaseFull: {
    code: 11,
    toWire: (code, { leaseId }) => [code, leaseIdToWire(leaseId)],
    fromWire: (wire) => ({ kind: "leaseFull", leaseId: leaseIdIn(wire, 1) }),
  },
  alreadyCompacted: {
    code: 12,
    toWire: (code, { compactedRevision }) => [code, compactedRevision],
    fromWire: (wire) => ({ kind: "alreadyCompacted", compactedRevision: numberAt(wire, 1) }),
  },
  wrongRevision: {
    code: 13,
    toWire: (code, { revision }) => [code, revision],
    fromWire: (wire) => ({ kind: "wrongRevision", revision: numberAt(wire, 1) }),
  },
  keyChangedTwice: formatWithoutFields("keyChangedTwice", 14),
  tooLarge: {
    code: 15,
    toWire: (code, { what }) => [code, what],
    fromWire: (wire) => ({ kind: "tooLarge", what: exceededLimits.find((each) => each === wire[1]) ?? "answer" }),
  },
  idempotencyMismatch: formatWithoutFields("idempotencyMismatch", 16),
  sessionsFull: formatWithoutFields("sessionsFull", 17),
  sessionOpened: {
    code: 18,
    toWire: (code, { sessionId }) => [code, sessionId],
    fromWire: (wire) => ({ kind: "sessionOpened", sessionId: bytesAt(wire, 1) }),
  },
  sessionForgotten: formatWithoutFields("sessionForgotten", 19),
  metadataItemChanged: {
    code: 20,
    toWire: (code, { existed }) => [code, existed],
    fromWire: (wire) => ({ kind: "metadataItemChanged", existed: wire[1] === true }),
  },
  metadataRejected: {
    code: 21,
    toWire: (code, { reason }) => [code, metadataRejections.indexOf(reason)],
    fromWire: (wire) => ({ kind: "metadataRejected", reason: metadataRejections[numberAt(wire, 1)] ?? "full" }),
  },
  tokenRevoked: formatWithoutFields("tokenRevoked", 22),
  forbidden: formatWithoutFields("forbidden", 23),
  incremented: {
    code: 24,
    toWire: (code, { value }) => [code, value < 0, Math.abs(value)],
    fromWire: (wire) => ({ kind: "incremented", value: wire[1] === true ? -numberAt(wire, 2) : numberAt(wire, 2) }),
  },
  notAnInteger: {
    code: 25,
    toWire: (code, { what }) => [code, what],
    fromWire: (wire) => ({ kind: "notAnInteger", what: wire[1] === "sum" ? "sum" : "value" }),
  },
  leaseExists: {
    code: 26,
    toWire: (code, { leaseId }) => [code, leaseIdToWire(leaseId)],
    fromWire: (wire) => ({ kind: "leaseExists", leaseId: leaseIdIn(wire, 1) }),
  },
  rangeTxn: {
    code: 27,
    toWire: (code, branch) => branchToWire(code, branch),
    fromWire: (wire) => ({ kind: "rangeTxn", ...branchFromWire(wire) }),
  },
  keyNotFound: formatWithoutFields("keyNotFound", 28),
  taken: { code: 29, toWire: takeResultToWire, fromWire: (wire) => ({ kind: "taken", ...takeResultFromWire(wire) }) },
};

const byCode = new Map<unknown, ResultFormat>(Object.values(formats).map((format) => [format.code, format]));
if (byCode.size !== Object.keys(formats).length) throw new RangeError("two kinds of results have one code");

/** Encodes a result as a positional list: for a `WireResult` from store to ingress, and for saved results. */
export function resultToWire(result: Result): unknown[] {
  const format: ResultFormat = formats[result.kind];
  return format.toWire(format.code, result);
}

/** The inverse of `resultToWire`. Throws a RangeError for anything else. */
export function resultFromWire(wire: readonly unknown[]): Result {
  const format = byCode.get(wire[0]);
  if (format === undefined) throw new RangeError(`unknown result ${String(wire[0])}`);
  return format.fromWire(wire);
}

const transactionCodes = { put: 1, get: 2, range: 3, delete: 4, txn: 5 } as const;

function transactionResultToWire(result: TransactionResult): unknown[] {
  const code = transactionCodes[result.kind];
  switch (result.kind) {
    case "put":
      return [code, result.modRevision, leaseIdToWire(result.leaseId)];
    case "get":
      return [code, result.item === null ? null : itemToWire(result.item)];
    case "range":
      return [code, result.items.map(itemToWire), ...(result.isCut ? [true] : [])];
    case "delete":
      return [code, result.deleted];
    case "txn":
      return [code, result.succeeded, result.results.map(transactionResultToWire)];
  }
}

function transactionResultFromWire(wire: unknown): TransactionResult {
  const items = listOf(wire);
  const code = items[0] as (typeof transactionCodes)[TransactionResult["kind"]];
  switch (code) {
    case transactionCodes.put:
      return { kind: "put", modRevision: numberAt(items, 1), leaseId: leaseIdIn(items, 2) };
    case transactionCodes.get:
      return { kind: "get", item: items[1] === null ? null : itemFromWire(items[1]) };
    case transactionCodes.range:
      return {
        kind: "range",
        items: listOf(items[1]).map(itemFromWire),
        ...(items[2] === true ? { isCut: true } : null),
      };
    case transactionCodes.delete:
      return { kind: "delete", deleted: numberAt(items, 1) };
    case transactionCodes.txn:
      return { kind: "txn", succeeded: items[1] === true, results: listOf(items[2]).map(transactionResultFromWire) };
    default:
      throw new RangeError(`unknown result ${String(code satisfies never)} of an operation`);
  }
}

function renewedLeasesFromWire(flat: readonly unknown[]): readonly RenewedLease[] {
  const leases: RenewedLease[] = [];
  for (let at = 0; at < flat.length; at += 2)
    leases.push({ leaseId: leaseIdIn(flat, at), ttlMs: numberAt(flat, at + 1) });
  return leases;
}
