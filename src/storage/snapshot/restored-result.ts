/**
 * @module
 * The saved result of an idempotency record, as a restored cluster gives it to a repeat. Every founder must compute the
 * same bytes, so these rules are part of cluster version 17.
 */

import { decodeUntrusted, encode } from "../../base/cbor/codec.ts";
import { CodecError } from "../../base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../base/cbor/well-formed.ts";
import { type Result, resultFromWire, resultToWire, type TransactionResult } from "../../kv/result.ts";
import { listOf } from "../../kv/result-fields.ts";
import type { KeyItem } from "../../kv/rows/record.ts";

/** Maps a revision of the backup to that of the new cluster. */
type Raise = (revision: number) => number;

/** The repeat is not executed, and gets 410. */
const forgotten: Result = { kind: "sessionForgotten" };

/** Raises the revisions in an encoded result. One that names a lease or a write session of the old cluster is forgotten. */
export function restoredResult(saved: Uint8Array, raise: Raise): Uint8Array {
  return encode(resultToWire(raised(decodeResult(saved), raise)));
}

function decodeResult(saved: Uint8Array): Result {
  try {
    return resultFromWire(listOf(decodeUntrusted(saved, defaultCodecLimits)));
  } catch (cause) {
    // A later release may save other kinds of results.
    if (cause instanceof RangeError || cause instanceof CodecError) return forgotten;
    throw cause;
  }
}

function raised(result: Result, raise: Raise): Result {
  switch (result.kind) {
    case "put":
      return result.leaseId === undefined ? { ...result, modRevision: raise(result.modRevision) } : forgotten;
    case "conditionFailed":
      return result.modRevision === 0 ? result : { ...result, modRevision: raise(result.modRevision) };
    case "txn":
      if (result.results === null) return result;
      if (result.results.some(namesLease)) return forgotten;
      return { ...result, results: result.results.map((each) => raisedOperation(each, raise)) };
    case "compacted":
    case "alreadyCompacted":
      return { ...result, compactedRevision: raise(result.compactedRevision) };
    case "wrongRevision":
      return { ...result, revision: raise(result.revision) };
    case "leaseGranted":
    case "leasesRenewed":
    case "leaseNotFound":
    case "leaseFull":
    case "leaseExists":
    case "sessionOpened":
    case "rangeTxn": // Never saved, since etcd's API has no idempotency keys.
      return forgotten;
    case "taken": // Saved without its items.
    case "incremented":
    case "deleted":
    case "putAll":
    case "leaseEnded":
    case "metadataItemChanged":
    case "notAnInteger":
    case "keyNotFound":
    case "keyChangedTwice":
    case "tooLarge":
    case "idempotencyMismatch":
    case "sessionsFull":
    case "sessionForgotten":
    case "metadataRejected":
    case "tokenRevoked":
    case "forbidden":
      return result;
  }
}

function namesLease(result: TransactionResult): boolean {
  switch (result.kind) {
    case "put":
      return result.leaseId !== 0;
    case "get":
      return result.item !== null && result.item.leaseId !== 0;
    case "range":
      return result.items.some(({ leaseId }) => leaseId !== 0);
    case "delete":
      return false;
    case "txn":
      return result.results.some(namesLease);
  }
}

function raisedOperation(result: TransactionResult, raise: Raise): TransactionResult {
  switch (result.kind) {
    case "put":
      return { ...result, modRevision: raise(result.modRevision) };
    case "get":
      return { ...result, item: result.item && raisedItem(result.item, raise) };
    case "range":
      return { ...result, items: result.items.map((item) => raisedItem(item, raise)) };
    case "delete":
      return result;
    case "txn":
      return { ...result, results: result.results.map((each) => raisedOperation(each, raise)) };
  }
}

function raisedItem(item: KeyItem, raise: Raise): KeyItem {
  return { ...item, createRevision: raise(item.createRevision), modRevision: raise(item.modRevision) };
}
