/**
 * @module
 * The keys and ranges that a write may change, and their names in the audit log.
 */

import { isUtf8 } from "node:buffer";
import type { Operation } from "../../../kv/command.ts";
import { rangeOfKey } from "../../../kv/permission.ts";
import { prefixOfQueue } from "../../../kv/queue/take.ts";
import { isSingleKey, type RangeOperation } from "../../../kv/ranges/transaction.ts";
import { compareBytes, type KeyRange } from "../../../kv/rows/keys.ts";
import { rangeOfPrefix, type TransactionOperation } from "../../../kv/transaction.ts";

type AnyOperation = Operation | TransactionOperation | RangeOperation;

/** A result, as far as it shows the branches that a transaction took. */
interface Path {
  readonly kind: string;
  readonly succeeded?: boolean;
  /** Null for a retry whose results were too large to save. */
  readonly results?: readonly Path[] | null;
}

/** Includes both branches of a transaction, unless `path` shows which one ran. The keys of a lease are not included. */
export function writtenRanges(operation: AnyOperation, path?: Path): readonly KeyRange[] {
  switch (operation.kind) {
    case "put":
    case "increment":
      return [rangeOfKey(operation.key)];
    case "delete":
    case "deleteRange":
      return ["key" in operation ? rangeOfKey(operation.key) : operation.range];
    case "putAll":
      return operation.pairs.map(({ key }) => rangeOfKey(key));
    case "take":
      return [rangeOfPrefix(prefixOfQueue(operation.take))];
    case "txn":
    case "rangeTxn": {
      const { success, failure } = operation.transaction;
      const ran = path?.succeeded === undefined ? [...success, ...failure] : path.succeeded ? success : failure;
      return ran.flatMap((each, at) => writtenRanges(each, path?.results?.[at]));
    }
    case "get":
    case "range":
    case "leaseGrant":
    case "leaseKeepAlive":
    case "leaseRevoke":
    case "leaseExpire":
    case "leasesExpire":
    case "keysExpire":
    case "sessionOpen":
    case "metadata":
    case "compact":
      return [];
  }
}

/** JSON, so that no key can pass for two, or for a range. A key that is UTF-8 is a string, and all else is an object. */
export function formatAuditedRange(range: KeyRange): string {
  const { from, to } = range;
  if (isSingleKey(range)) return JSON.stringify(isUtf8(from) ? Buffer.from(from).toString() : fieldOf("key", from));
  const afterPrefix = rangeOfPrefix(from).to;
  const isPrefix = to === null || afterPrefix === null ? to === afterPrefix : compareBytes(to, afterPrefix) === 0;
  if (isPrefix) return JSON.stringify(fieldOf("prefix", from));
  return JSON.stringify({ ...fieldOf("start", from), ...(to && fieldOf("end", to)) });
}

function fieldOf(name: string, bytes: Uint8Array): Record<string, string> {
  const buffer = Buffer.from(bytes);
  return isUtf8(buffer) ? { [name]: buffer.toString() } : { [`${name}Base64`]: buffer.toString("base64") };
}
