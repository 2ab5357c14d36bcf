/**
 * @module
 * The error codes of results that changed nothing, and errors that carry the store's revision.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import { machineLimits, pageBytesMax, pageKeysMax } from "../../kv/limits.ts";
import type { Result } from "../../kv/result.ts";
import type { LeaseId } from "../../kv/rows/lease-id.ts";

/** An error caused by the state. Like every response about data, it reports the revision that it refers to. */
export class StateError extends BalsaError {
  /** The store's revision when the error was detected. */
  readonly revision: number;

  constructor(code: ErrorCode, detail: string, revision: number) {
    super(code, detail);
    this.revision = revision;
  }
}

/** Plain data, not an Error: failed conditions are frequent, and need no stack trace. */
export type ResultError = readonly [code: ErrorCode, detail: string];

/** The error for a result that changed nothing; INTERNAL for any other. `isInSession`: the write was in a write session. */
export function errorOfResult(result: Result, isInSession: boolean): ResultError {
  switch (result.kind) {
    case "conditionFailed":
      return ["PRECONDITION_FAILED", conditionDetail(result.modRevision)];
    case "notAnInteger":
      return ["BAD_REQUEST", notAnIntegerDetails[result.what]];
    case "leaseNotFound":
      return ["LEASE_NOT_FOUND", `there is no lease ${result.leaseId}`];
    case "leaseExists":
      return ["PRECONDITION_FAILED", `lease ${result.leaseId} exists already`];
    case "leaseFull":
      return ["BAD_REQUEST", leaseFullDetail(result)];
    case "alreadyCompacted":
      return ["COMPACTED", compactedDetail(result.compactedRevision)];
    case "wrongRevision":
      return ["BAD_REQUEST", `a store can be compacted from revision 1 to its current revision, ${result.revision}`];
    case "keyNotFound":
      return ["BAD_REQUEST", "a put can keep the value or the lease only of a key that exists"];
    case "keyChangedTwice":
      return ["BAD_REQUEST", "one path through the transaction changes a key twice"];
    case "tooLarge":
      return ["BAD_REQUEST", tooLargeDetail(result)];
    case "idempotencyMismatch":
      return ["IDEMPOTENCY_MISMATCH", mismatchDetail(isInSession)];
    case "sessionsFull":
      return ["OVERLOADED", "the storage for idempotency keys and write sessions is full: retry later"];
    case "sessionForgotten":
      return ["SESSION_EXPIRED", sessionExpiredDetail];
    case "metadataRejected":
      if (result.reason === "full") return ["BAD_REQUEST", metadataFullDetail];
      return ["INTERNAL", `unexpected result: the metadata item is ${result.reason}`];
    case "tokenRevoked":
      return ["UNAUTHENTICATED", "the token has been revoked"];
    case "forbidden":
      return ["FORBIDDEN", leaseForbiddenDetail];
    case "put":
    case "incremented":
    case "putAll":
    case "deleted":
    case "txn":
    case "rangeTxn":
    case "taken":
    case "compacted":
    case "leaseGranted":
    case "leasesRenewed":
    case "leaseEnded":
    case "sessionOpened":
    case "metadataItemChanged":
      return ["INTERNAL", `unexpected result: ${result.kind}`];
  }
}

export function leaseNotFound(leaseId: LeaseId, revision: number): StateError {
  return new StateError("LEASE_NOT_FOUND", `there is no lease ${leaseId}`, revision);
}

export function compactedDetail(compactedRevision: number): string {
  return `the history before revision ${compactedRevision} is compacted`;
}

const leaseForbiddenDetail =
  "the token lacks write permission for a key that the lease holds, or the lease was created by a token with other write prefixes";

const notAnIntegerDetails = {
  value:
    "the key's value is not a safe integer in decimal digits, such as 7 or -3, without a newline (echo adds one), spaces, quotes, + or leading zeros",
  sum: `the sum would not be a safe integer, from ${Number.MIN_SAFE_INTEGER} to ${Number.MAX_SAFE_INTEGER}`,
} as const;

const metadataFullDetail = "the storage for tokens and cache groups is full: remove unused ones";

const sessionExpiredDetail =
  "the write session has expired or no longer accepts this write's number, or the outcome under this idempotency key names a lease from before a restore. This request was not executed, but an earlier attempt may have been";

function mismatchDetail(isInSession: boolean): string {
  return `this ${isInSession ? "number of the session" : "Idempotency-Key"} was sent with another request`;
}

function conditionDetail(modRevision: number): string {
  return modRevision === 0 ? "the key does not exist" : `the key is at revision ${modRevision}`;
}

function leaseFullDetail({ leaseId }: Extract<Result, { kind: "leaseFull" }>): string {
  const { leaseKeysMax, leaseBytesMax } = machineLimits;
  return `lease ${leaseId} holds as many keys, or bytes, as one may: ${leaseKeysMax} keys or ${leaseBytesMax} bytes`;
}

function tooLargeDetail({ what }: Extract<Result, { kind: "tooLarge" }>): string {
  const { deletedKeysMax, deletedBytesMax, resultBytesMax, resultKeysMax } = machineLimits;
  const { rangeResultBytesMax, scannedKeysMax, scannedBytesMax, keptBytesMax } = machineLimits;
  switch (what) {
    case "deletion":
      return `it would delete more than ${deletedKeysMax} keys or ${deletedBytesMax} bytes in one command: delete smaller ranges, or in pages with deleteRange(range, { atomic: false }) or balsa del --no-atomic`;
    case "replacement":
      return `it would replace more than ${machineLimits.replacedBytesMax} bytes of values in one command: put fewer keys`;
    case "answer":
      return `its response would be larger than ${resultBytesMax} bytes or ${resultKeysMax} keys: ask for fewer keys, or without their values`;
    case "rangeResults":
      return `its response would be larger than ${rangeResultBytesMax} bytes: ask for fewer keys, or without their values`;
    case "scan":
      return `it would read more than ${scannedKeysMax} keys or ${scannedBytesMax} bytes in one command: use smaller ranges`;
    case "page":
      return `with max-mod-revision, the range may hold ${pageKeysMax} keys or ${pageBytesMax} bytes: use smaller ranges`;
    case "keptValues":
      return `its puts would keep more than ${keptBytesMax} bytes of values in one command: put fewer keys`;
  }
}
