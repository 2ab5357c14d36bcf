/**
 * @module
 * The KV service: Range, Put, DeleteRange, Txn and Compact. A request that needs no range transaction takes the same
 * path through the store as its HTTP counterpart, which is cheaper.
 */

import { assert } from "../../base/errors/assert.ts";
import type { Operation } from "../../kv/command.ts";
import { rangeTransactionPartsMax } from "../../kv/limits.ts";
import { keyItemOf } from "../../kv/machine/transaction-run.ts";
import { hasConflictingWrites } from "../../kv/ranges/conflicts.ts";
import {
  type BranchResults,
  countParts,
  operationsIn,
  type RangeOperation,
  type RangePut,
  type RangeTransaction,
} from "../../kv/ranges/transaction.ts";
import type { Result } from "../../kv/result.ts";
import type { Call } from "../../server/service/auth/access.ts";
import { plainWrite } from "../../server/service/dispatcher.ts";
import { linearizable, type ReadFreshness } from "../../server/service/reads.ts";
import type { EtcdContext } from "../context.ts";
import { etcdError } from "../errors.ts";
import type { Handlers, RequestOf, UnaryCall } from "../methods.ts";
import type { Rpc } from "../rpc.ts";
import { checkKeySize, hasFilter, parseDelete, parsePut, parseRange, parseTxn } from "./requests.ts";
import {
  type Branch,
  deleteResponse,
  isLarge,
  keyValueOf,
  putResponse,
  rangeResponse,
  rejectionError,
  txnResponse,
} from "./responses.ts";

const serializable: ReadFreshness = { ...linearizable, stale: true };
const unconditional = { kind: "none" } as const;

export const kvHandlers: Handlers = { Range: range, Put: put, DeleteRange: deleteRange, Txn: txn, Compact: compact };

function range(context: EtcdContext, call: UnaryCall<"Range">, request: RequestOf<"Range">): void {
  const read = parseRange(request);
  const { key, countOnly, keysOnly } = request;
  const level = request.serializable ? serializable : linearizable;
  if (request.rangeEnd.length === 0 && read.revision === 0 && !hasFilter(request))
    return context.service.kv.get(call, { key, level, revision: undefined }, (rpc, _options, { revision, record }) => {
      const kvs = record === undefined || countOnly ? [] : [keyValueOf(key, keyItemOf(key, record, !keysOnly))];
      rpc.respond({ header: context.header(revision), kvs, count: record === undefined ? 0 : 1 });
    });
  context.service.kv.query(call, read, level, ({ revision }, result) => {
    if (result.kind !== "range") throw rejectionError(result);
    respondWith(call.request, [result], rangeResponse(context.header(revision), request, result));
  });
}

function put(context: EtcdContext, call: UnaryCall<"Put">, request: RequestOf<"Put">): void {
  const operation = parsePut(request);
  const { key, value, leaseId, previous } = operation;
  checkKeySize(key, context.options.keyBytesMax);
  if (value === null || leaseId === null || previous) return putByTransaction(context, call, operation);
  const plain: Operation = { kind: "put", key, value, leaseId, condition: unconditional };
  context.service.kv.write(call, plain, plainWrite, (rpc, revision, result) => {
    if (result.kind !== "put") throw rejectionError(result);
    rpc.respond({ header: context.header(revision) });
  });
}

function putByTransaction(context: EtcdContext, call: UnaryCall<"Put">, operation: RangePut): void {
  const { service } = context;
  service.transactions.write(call, transactionOf(operation), plainWrite, (rpc, revision, outcome) => {
    const leaseId = operation.leaseId ?? 0;
    // Outside a Txn, etcd reports a missing lease before a missing key. A token may lack the permission to read it.
    if (outcome.kind === "keyNotFound" && leaseId !== 0 && call.isUnrestricted)
      return service.leases.get(call, leaseId, serializable, () => rpc.fail(rejectionError(outcome)));
    const [result] = outcomeOf(outcome).results;
    assert(result?.kind === "put", "a put has the result of a put");
    rpc.respond(putResponse(context.header(revision), result));
  });
}

function deleteRange(context: EtcdContext, call: UnaryCall<"DeleteRange">, request: RequestOf<"DeleteRange">): void {
  const operation = parseDelete(request);
  if (operation.previous)
    return transact(context, call, transactionOf(operation), (revision, { results: [result] }) => {
      assert(result?.kind === "delete", "a deletion has the result of a deletion");
      respondWith(call.request, [result], deleteResponse(context.header(revision), result));
    });
  const plain: Operation =
    request.rangeEnd.length === 0
      ? { kind: "delete", key: request.key, condition: unconditional }
      : { kind: "deleteRange", range: operation.range };
  context.service.kv.write(call, plain, plainWrite, (rpc, revision, result) => {
    if (result.kind !== "deleted") throw rejectionError(result);
    rpc.respond({ header: context.header(revision), deleted: result.deleted });
  });
}

function txn(context: EtcdContext, call: UnaryCall<"Txn">, request: RequestOf<"Txn">): void {
  const transaction = parseTxn(request);
  if (countParts(transaction) > rangeTransactionPartsMax) throw etcdError("tooManyOps");
  const operations = operationsIn(transaction);
  const respond = (revision: number, outcome: Branch): void =>
    respondWith(call.request, outcome.results, txnResponse(context.header(revision), request, outcome, revision));
  if (operations.every(({ kind }) => kind === "range")) {
    const level = isSerializable(request) ? serializable : linearizable;
    return context.service.kv.queryTxn(call, transaction, level, ({ revision }, result) => {
      if (result.kind !== "rangeTxn") throw rejectionError(result);
      respond(revision, result);
    });
  }
  if (hasConflictingWrites(transaction)) throw etcdError("duplicateKey");
  for (const operation of operations)
    if (operation.kind === "put") checkKeySize(operation.key, context.options.keyBytesMax);
  transact(context, call, transaction, respond);
}

/** Every operation must ask for it. A transaction with only compares cannot. */
function isSerializable({ success, failure }: RequestOf<"Txn">): boolean {
  const operations = [...success, ...failure];
  return operations.length > 0 && operations.every(({ requestRange }) => requestRange?.serializable === true);
}

/** `physical` is ignored: each node frees the space in the background. */
function compact(context: EtcdContext, call: UnaryCall<"Compact">, { revision }: RequestOf<"Compact">): void {
  const { kv } = context.service;
  const respond = (current: number): void => call.request.respond({ header: context.header(current) });
  call.precheck("admin");
  call.request.audit = { revision };
  if (revision < 0) throw etcdError("compacted");
  if (revision > 0)
    return kv.write(call, { kind: "compact", revision }, plainWrite, (_rpc, current, result) => {
      if (result.kind !== "compacted") throw rejectionError(result);
      respond(current);
    });
  // Revision 0 removes nothing, and succeeds only if the store was never compacted.
  kv.queryTxn(
    call,
    { compares: [], success: [], failure: [] },
    linearizable,
    ({ revision: current, compactedRevision }) => {
      if (compactedRevision > 0) throw etcdError("compacted");
      respond(current);
    },
  );
}

function respondWith<Response>(rpc: Rpc<Response>, results: Branch["results"], response: Response): void {
  if (isLarge(results)) rpc.respondInSteps(response);
  else rpc.respond(response);
}

function transactionOf(operation: RangeOperation): RangeTransaction {
  return { compares: [], success: [operation], failure: [] };
}

function transact(
  { service }: EtcdContext,
  call: Call,
  transaction: RangeTransaction,
  onOutcome: (revision: number, outcome: BranchResults) => void,
): void {
  service.transactions.write(call, transaction, plainWrite, (_rpc, revision, result) =>
    onOutcome(revision, outcomeOf(result)),
  );
}

function outcomeOf(result: Result): BranchResults {
  if (result.kind !== "rangeTxn") throw rejectionError(result);
  return result;
}
