/**
 * @module
 * Translates the store's results to the responses and errors of the KV service.
 */

import { assert } from "../../base/errors/assert.ts";
import { itemBytes, type Selected, Selector } from "../../kv/ranges/selection.ts";
import { changesKeys, type RangeOperationResult } from "../../kv/ranges/transaction.ts";
import type { Result } from "../../kv/result.ts";
import type { KeyItem } from "../../kv/rows/record.ts";
import { errorOfResult } from "../../server/service/errors.ts";
import type { Listed } from "../../server/service/ranges/packed-selector.ts";
import type { RangeListed } from "../../server/service/ranges/query.ts";
import { type EtcdError, etcdError, fromServiceError } from "../errors.ts";
import type { Decoded, Encodable } from "../schema/types.ts";
import { parseSelection, sortsFirstKeys } from "./requests.ts";

type Header = Encodable<"ResponseHeader">;
type ResultOf<Kind> = Extract<RangeOperationResult, { kind: Kind }>;
/** From the state machine or from a query. */
type OperationResult = ResultOf<"put" | "delete"> | RangeListed | ({ readonly kind: "txn" } & Branch);

export interface Branch {
  readonly succeeded: boolean;
  readonly results: readonly OperationResult[];
}

/** Larger results are encoded in steps. */
const stepBytesMax = 256 * 1024;

export function isLarge(results: readonly OperationResult[]): boolean {
  return bytesOf(results) > stepBytesMax;
}

/** Infinite if there are packed items, which can be iterated only once. */
function bytesOf(results: readonly OperationResult[]): number {
  let bytes = 0;
  for (const result of results) {
    if (result.kind === "txn") bytes += bytesOf(result.results);
    else if (result.kind === "put") bytes += result.previous === null ? 0 : itemBytes(result.previous);
    else {
      const items = result.kind === "range" ? result.items : result.previous;
      if (!isArray(items)) return Number.POSITIVE_INFINITY;
      for (const item of items) bytes += itemBytes(item);
    }
  }
  return bytes;
}

function isArray(items: Iterable<KeyItem>): items is readonly KeyItem[] {
  return Array.isArray(items);
}

function* keyValuesOf(items: Iterable<KeyItem>): Generator<Encodable<"KeyValue">> {
  for (const item of items) yield keyValueOf(item.key, item);
}

export function keyValueOf(key: Uint8Array, record: Omit<KeyItem, "key">): Encodable<"KeyValue"> {
  const { createRevision, modRevision, version, value, leaseId } = record;
  return { key, createRevision, modRevision, version, value: value ?? undefined, lease: leaseId };
}

export function rangeResponse(
  header: Header,
  request: Decoded<"RangeRequest">,
  selected: Listed,
): Encodable<"RangeResponse"> {
  const { items, more } = sortsFirstKeys(request) ? sorted(selected.items, request) : selected;
  const kvs = isArray(items) ? items.map((item) => keyValueOf(item.key, item)) : keyValuesOf(items);
  return { header, kvs, more, count: selected.count };
}

function sorted(items: Iterable<KeyItem>, request: Decoded<"RangeRequest">): Selected {
  const selector = new Selector(parseSelection(request));
  for (const item of items) selector.add(item);
  return selector.finish();
}

export function putResponse(header: Header, { previous }: ResultOf<"put">): Encodable<"PutResponse"> {
  return { header, prevKv: previous === null ? undefined : keyValueOf(previous.key, previous) };
}

export function deleteResponse(
  header: Header,
  { deleted, previous }: ResultOf<"delete">,
): Encodable<"DeleteRangeResponse"> {
  return { header, deleted, prevKvs: previous.map((item) => keyValueOf(item.key, item)) };
}

/**
 * `revision` is the store's after the transaction. The header of each operation has only a revision: the old one until
 * an operation changes a key. The header of a nested transaction is empty.
 */
export function txnResponse(
  header: Header,
  request: Decoded<"TxnRequest">,
  outcome: Branch,
  revision: number,
): Encodable<"TxnResponse"> {
  let current = outcome.results.some(changesKeys) ? revision - 1 : revision;

  function branch(
    { success, failure }: Decoded<"TxnRequest">,
    { succeeded, results }: Branch,
  ): Encodable<"TxnResponse"> {
    const operations = succeeded ? success : failure;
    return { header: {}, succeeded, responses: results.map((result, at) => operation(operations[at], result)) };
  }

  function operation(requested: Decoded<"RequestOp"> | undefined, result: OperationResult): Encodable<"ResponseOp"> {
    if (result.kind === "txn") {
      assert(requested?.requestTxn !== undefined, "results are in the order of their operations");
      return { responseTxn: branch(requested.requestTxn, result) };
    }
    if (changesKeys(result)) current = revision;
    if (result.kind === "put") return { responsePut: putResponse({ revision: current }, result) };
    if (result.kind === "delete") return { responseDeleteRange: deleteResponse({ revision: current }, result) };
    assert(requested?.requestRange !== undefined, "results are in the order of their operations");
    return { responseRange: rangeResponse({ revision: current }, requested.requestRange, result) };
  }

  return { ...branch(request, outcome), header };
}

/** The error for a result that changed nothing. */
export function rejectionError(result: Result): EtcdError {
  if (result.kind === "wrongRevision") return etcdError("futureRevision");
  if (result.kind === "keyNotFound") return etcdError("keyNotFound");
  if (result.kind === "keyChangedTwice") return etcdError("duplicateKey");
  if (result.kind === "leaseExists") return etcdError("leaseExists");
  return fromServiceError(...errorOfResult(result, false));
}
