/**
 * @module
 * A naive model of authorization: either the token permits all of a write, or nothing happens.
 */

import { decode } from "../../../../src/base/cbor/codec.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import type { KeyRange } from "../../../../src/kv/rows/keys.ts";
import type { LeaseId } from "../../../../src/kv/rows/lease-id.ts";
import { decodeToken } from "../../../../src/kv/token.ts";
import { rangeOfPrefix, type TransactionOperation } from "../../../../src/kv/transaction.ts";
import { latin1Of, type ModelLease, type ModelRecord } from "../../../unit/kv/model.ts";

export interface AuthorizationState {
  readonly records: ReadonlyMap<string, ModelRecord>;
  readonly leases: ReadonlyMap<LeaseId, ModelLease>;
  /** The write prefixes of the token that created a lease, by the lease's id. */
  readonly owners: ReadonlyMap<LeaseId, readonly Uint8Array[]>;
}

/** Everything that an operation touches, in any branch. */
interface Touched {
  readonly written: KeyRange[];
  readonly read: KeyRange[];
  /** Keys whose existence and revisions it reveals. */
  readonly seen: KeyRange[];
  readonly leaseIds: LeaseId[];
  readonly attached: { readonly leaseId: LeaseId; readonly key: Uint8Array }[];
}

/** `document` is the encoded token; empty if no token has that name and index. */
export function authorizeInModel(
  operation: Operation,
  document: string,
  { records, leases, owners }: AuthorizationState,
): "tokenRevoked" | "forbidden" | null {
  const token = decodeToken(Buffer.from(document, "latin1"), { decode });
  if (token === undefined) return "tokenRevoked";
  const { admin, read, write } = token.permissions;
  if (admin) return null;
  const touched = touchedBy(operation);
  if (touched === "cluster" || (touched === "nothing" && write.length === 0)) return "forbidden";
  if (touched === "nothing") return null;
  const ofLeases = [...records].filter(([, { leaseId }]) => leases.has(leaseId) && touched.leaseIds.includes(leaseId));
  const written = [...touched.written, ...ofLeases.map(([key]) => rangeOfKey(Buffer.from(key, "latin1")))];
  const ownerOf = (leaseId: LeaseId): readonly Uint8Array[] =>
    (leases.has(leaseId) && owners.get(leaseId)) || [new Uint8Array(0)];
  const overlaps = (leaseId: LeaseId): boolean =>
    ownerOf(leaseId).some((own) => isWithin(rangeOfKey(own), write)) ||
    write.some((prefix) => isWithin(rangeOfKey(prefix), ownerOf(leaseId)));
  const isAllowed =
    touched.attached.every(({ leaseId, key }) => isWithin(rangeOfKey(key), ownerOf(leaseId))) &&
    touched.leaseIds.every((id) => ofLeases.some(([, { leaseId }]) => leaseId === id) || overlaps(id)) &&
    (touched.leaseIds.length === 0 || write.length > 0) &&
    written.every((range) => isWithin(range, write)) &&
    touched.read.every((range) => isWithin(range, read)) &&
    touched.seen.every((range) => isWithin(range, read) || isWithin(range, write));
  return isAllowed ? null : "forbidden";
}

function touchedBy(operation: Operation): Touched | "nothing" | "cluster" {
  const touched: Touched = { written: [], read: [], seen: [], leaseIds: [], attached: [] };
  switch (operation.kind) {
    case "put":
      touch(touched, { ...operation, ttlMs: 0 });
      return touched;
    case "increment":
      touch(touched, { ...operation, kind: "put", value: new Uint8Array(), ttlMs: 0 });
      touched.read.push(rangeOfKey(operation.key));
      return touched;
    case "delete":
      touched.written.push(rangeOfKey(operation.key));
      return touched;
    case "putAll":
      touched.written.push(...operation.pairs.map(({ key }) => rangeOfKey(key)));
      return touched;
    case "deleteRange":
      touched.written.push(operation.range);
      return touched;
    case "txn":
      touch(touched, operation);
      return touched;
    case "rangeTxn":
    case "take":
      throw new RangeError("the simulated clients send no range transactions and no takes");
    case "leaseKeepAlive":
      touched.leaseIds.push(...operation.leaseIds);
      return touched;
    case "leaseRevoke":
      touched.leaseIds.push(operation.leaseId);
      return touched;
    case "leaseGrant":
    case "sessionOpen":
      return "nothing";
    case "leaseExpire":
    case "leasesExpire":
    case "keysExpire":
    case "metadata":
    case "compact":
      return "cluster";
  }
}

function touch(touched: Touched, operation: TransactionOperation): void {
  switch (operation.kind) {
    case "put":
      touched.written.push(rangeOfKey(operation.key));
      if (operation.leaseId === 0) return;
      touched.leaseIds.push(operation.leaseId);
      touched.attached.push(operation);
      return;
    case "delete":
      return void touched.written.push(rangeOfKey(operation.key));
    case "deleteRange":
      return void touched.written.push(operation.range);
    case "get":
      return void touched.read.push(rangeOfKey(operation.key));
    case "range":
      return void touched.read.push(operation.range);
    case "txn": {
      const { compares, success, failure } = operation.transaction;
      for (const compare of compares) {
        if ("range" in compare) touched.read.push(compare.range);
        else touched[compare.target === "value" ? "read" : "seen"].push(rangeOfKey(compare.key));
      }
      for (const each of [...success, ...failure]) touch(touched, each);
    }
  }
}

/**
 * Whether every possible key in the range starts with one of the prefixes. The first key that does not is the start of
 * the range or the end of a prefix.
 */
function isWithin({ from, to }: KeyRange, prefixes: readonly Uint8Array[]): boolean {
  const starts = prefixes.map(latin1Of);
  const ends = prefixes.flatMap((prefix) => rangeOfPrefix(prefix).to ?? []).map(latin1Of);
  const first = latin1Of(from);
  const inRange = ends.filter((key) => key >= first && (to === null || key < latin1Of(to)));
  return [first, ...inRange].every((key) => starts.some((start) => key.startsWith(start)));
}

function rangeOfKey(key: Uint8Array): KeyRange {
  return { from: key, to: Uint8Array.of(...key, 0) };
}
