/**
 * @module
 * The detail of a FORBIDDEN response: the missing permission, and the first key or range that needs it. It never names the
 * keys of a lease, which the token may not be allowed to see.
 */

import { isUtf8 } from "node:buffer";
import { quoted } from "../../../base/errors/secret.ts";
import type { Operation } from "../../../kv/command.ts";
import {
  type AccessRequest,
  changesQueue,
  isAllowed,
  mayCompareRange,
  mayRunRangePart,
  type Permissions,
  rangeOfKey,
  rangeOfQueue,
} from "../../../kv/permission.ts";
import { prefixOfQueue } from "../../../kv/queue/take.ts";
import type { RangeTransaction } from "../../../kv/ranges/transaction.ts";
import { compareBytes, type KeyRange } from "../../../kv/rows/keys.ts";
import { rangeOfPrefix, type Transaction, type TransactionOperation } from "../../../kv/transaction.ts";
import type { Grant } from "./token-table.ts";

const keyCharsMax = 200;

/** `accessRequest` must be one that the token is denied. */
export function forbiddenDetail({ name, token }: Grant, accessRequest: AccessRequest): string {
  return `the token ${JSON.stringify(name)} lacks ${missingFor(accessRequest, token.permissions)}`;
}

function missingFor(accessRequest: AccessRequest, permissions: Permissions): string {
  switch (accessRequest.kind) {
    case "admin":
    case "observe":
      return `the ${accessRequest.kind} permission`;
    case "read":
      return on("read", accessRequest.range);
    case "readKeys":
      return "read permission for a key that the lease holds";
    case "operation":
      return missingForOperation(accessRequest.operation, permissions);
  }
}

function missingForOperation(operation: Operation | TransactionOperation, permissions: Permissions): string {
  switch (operation.kind) {
    case "get":
      return on("read", rangeOfKey(operation.key));
    case "range":
      return on("read", operation.range);
    case "put":
    case "delete":
      return on("write", changesQueue(operation) ? rangeOfQueue(operation.key) : rangeOfKey(operation.key));
    case "increment":
      return on("read and write", rangeOfKey(operation.key));
    case "deleteRange":
      return on("write", operation.range);
    case "putAll": {
      const success = operation.pairs.map(({ key }) => ({ kind: "delete", key }) as const);
      return missingIn({ compares: [], success, failure: [] }, permissions);
    }
    case "txn":
      return missingIn(operation.transaction, permissions);
    case "rangeTxn":
      return missingInRanges(operation.transaction, permissions);
    case "take":
      return on("read and write", rangeOfPrefix(prefixOfQueue(operation.take)));
    case "leaseGrant":
    case "leaseKeepAlive":
    case "leaseRevoke":
    case "sessionOpen":
      return "write permission for any prefix, which leases and sessions need";
    case "leaseExpire":
    case "leasesExpire":
    case "keysExpire":
    case "metadata":
    case "compact":
      return "the admin permission";
  }
}

/** Authorizes each part as a transaction of its own, so that the rules stay in `isAllowed`. */
function missingIn({ compares, success, failure }: Transaction, permissions: Permissions): string {
  const isDenied = (part: Partial<Transaction>): boolean => {
    const transaction = { compares: [], success: [], failure: [], ...part };
    return !isAllowed({ kind: "operation", operation: { kind: "txn", transaction } }, permissions);
  };
  const compare = compares.find((each) => isDenied({ compares: [each] }));
  if (compare !== undefined && "range" in compare) return on("read", compare.range);
  if (compare !== undefined) return on(compare.target === "value" ? "read" : "read or write", rangeOfKey(compare.key));
  const denied = [...success, ...failure].find((each) => isDenied({ success: [each] }));
  if (denied === undefined) return "a permission for this transaction";
  return missingForOperation(denied, permissions);
}

function missingInRanges({ compares, success, failure }: RangeTransaction, permissions: Permissions): string {
  const compare = compares.find((each) => !mayCompareRange(each, permissions));
  if (compare !== undefined) return on("read", compare.range);
  const denied = [...success, ...failure].find((each) => !mayRunRangePart(each, permissions));
  if (denied === undefined) return "a permission for this transaction";
  if (denied.kind === "txn") return missingInRanges(denied.transaction, permissions);
  if (denied.kind === "range") return on("read", denied.range);
  return on(
    denied.previous ? "read and write" : "write",
    denied.kind === "put" ? rangeOfKey(denied.key) : denied.range,
  );
}

function on(permission: string, range: KeyRange): string {
  return `${permission} permission for ${describeRange(range)}`;
}

function describeRange({ from, to }: KeyRange): string {
  if (to === null) return from.length === 0 ? "all keys" : `the keys from ${describeKey(from)} on`;
  const endsAs = (other: KeyRange): boolean => other.to !== null && compareBytes(other.to, to) === 0;
  if (endsAs(rangeOfKey(from))) return `the key ${describeKey(from)}`;
  if (endsAs(rangeOfPrefix(from))) return `the prefix ${describeKey(from)}`;
  return `the range from ${describeKey(from)} to ${describeKey(to)}`;
}

/** Escapes the control characters that JSON leaves as they are: the detail is printed on terminals. */
export function describeKey(key: Uint8Array): string {
  const bytes = Buffer.from(key);
  if (!isUtf8(bytes)) return `${quoted(bytes.toString("base64"), keyCharsMax)} (base64)`;
  const escaped = (character: string): string => `\\u{${character.codePointAt(0)?.toString(16)}}`;
  return quoted(bytes.toString(), keyCharsMax).replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, escaped);
}
