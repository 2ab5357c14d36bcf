/**
 * @module
 * Requests that become commands: PUT, DELETE and increment of a key, several keys at once, deletion of a range,
 * compaction.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Condition, Operation } from "../../../kv/command.ts";
import { parseCount } from "../../../kv/count.ts";
import { comparesMax } from "../../../kv/limits.ts";
import { rangeOfKey } from "../../../kv/permission.ts";
import type { Result } from "../../../kv/result.ts";
import type { LeaseId } from "../../../kv/rows/lease-id.ts";
import type { Compare, TransactionOperation } from "../../../kv/transaction.ts";
import { Fields, invalidRequest } from "../../parse/fields.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import type { OnApplied } from "../../service/dispatcher.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseFlag, parseQuery, parseRevision, type QueryParameters } from "../exchange/query.ts";
import { isAnyTag, parseRevisions } from "../keys/entity-tag.ts";
import { hasRange, parseKeyPath, parseKeyRange, rangeParameters } from "../keys/key.ts";
import { parseLeaseId } from "../leases/lease-id.ts";
import { parsePairs } from "./pairs-body.ts";
import { sendDeleteRangeResult, sendWriteResult } from "./response.ts";
import { dateOf } from "./transactions.ts";
import { parseDispatchOptions, parseWriteOptions, writeParameters } from "./write-options.ts";

const unsupportedKeyHeaders: readonly string[] = ["balsa-min-revision"];
const lifetimeParameters: readonly string[] = ["ttl", "lease", "expires"];
const putParameters: readonly string[] = [...writeParameters, ...lifetimeParameters, "keep-expiry"];
const incrementParameters: readonly string[] = [...writeParameters, ...lifetimeParameters, "by"];
const deleteRangeParameters: readonly string[] = [...writeParameters, ...rangeParameters, "max-mod-revision"];

export function putKey(context: Context, call: ExchangeCall, { path, query }: Target): void {
  const { headers } = call.request;
  call.request.kind = "write";
  const key = parseKeyPath(path, context.options.keyBytesMax);
  const condition = parseWriteCondition(headers, "PUT");
  const parameters = parseQuery(query, putParameters);
  const parsed = parseWriteOptions(call, query, parameters, unsupportedKeyHeaders);
  if (headers["content-range"] !== undefined)
    throw invalidRequest("Content-Range is not supported: send the whole value");
  const lifetime = parseLifetime(parameters);
  const keepsExpiry = parseFlag(parameters, "keep-expiry");
  if (keepsExpiry && lifetimeParameters.some((name) => parameters.has(name)))
    throw invalidRequest(`keep-expiry excludes ${lifetimeParameters.join(", ")}`);
  context.receive(call, context.options.valueBytesMax, (value) => {
    context.service.kv.write(
      call,
      keepsExpiry
        ? { kind: "put", key, value, leaseId: 0, keepsExpiry, condition: singleCondition(condition, "keep-expiry") }
        : putOf(key, value, lifetime, condition),
      parseDispatchOptions(call, parsed, value),
      sendKeyResult,
    );
  });
}

export function incrementKey(context: Context, call: ExchangeCall, { path, query }: Target): void {
  call.request.kind = "write";
  const key = parseKeyPath(path, context.options.keyBytesMax, "/increment/");
  const condition = singleCondition(parseWriteCondition(call.request.headers, "PUT"), "an increment");
  const parameters = parseQuery(query, incrementParameters);
  const parsed = parseWriteOptions(call, query, parameters, unsupportedKeyHeaders);
  const by = parseCount(parameters.get("by") ?? "1");
  if (by === undefined) throw invalidRequest("by takes a safe integer in decimal digits, such as 1 or -5");
  const operation: Operation = { kind: "increment", key, by, ...parseLifetime(parameters), condition };
  context.service.kv.write(call, operation, parseDispatchOptions(call, parsed), sendWriteResult);
}

export function deleteKey({ service, options }: Context, call: ExchangeCall, { path, query }: Target): void {
  call.request.kind = "write";
  const key = parseKeyPath(path, options.keyBytesMax);
  const condition = parseWriteCondition(call.request.headers, "DELETE");
  const parsed = parseWriteOptions(call, query, parseQuery(query, writeParameters), unsupportedKeyHeaders);
  service.kv.write(call, deletionOf(service, key, condition), parseDispatchOptions(call, parsed), sendKeyResult);
}

/** A key of a queue's item is deleted in a transaction, since only that keeps the item's line, group and batch going. */
function deletionOf(service: Context["service"], key: Uint8Array, condition: WriteCondition): Operation {
  const change = { kind: "delete", key } as const;
  const transaction = { compares: [], success: [change], failure: [] };
  const date = dateOf(service, transaction);
  if (condition.kind === "modRevisions") return { ...whenAtOneOf(condition.revisions, change), ...date };
  if (date === null) return { kind: "delete", key, condition };
  if (condition.kind === "none") return { kind: "txn", transaction, ...date };
  if (condition.kind === "present")
    return { ...unlessAll([{ key, target: "modRevision", operator: "=", operand: 0 }], change), ...date };
  if (condition.kind === "modRevision" && condition.revision > 0)
    return { ...whenAtOneOf([condition.revision], change), ...date };
  // The condition holds for no existing key.
  return { kind: "delete", key, condition };
}

export function putKeys(context: Context, call: ExchangeCall, { query }: Target): void {
  const operationOf = (body: Uint8Array): Operation => ({ kind: "putAll", pairs: parsePairs(body, context.options) });
  writeBody(context, call, query, operationOf, sendKeyResult);
}

export function compactHistory(context: Context, call: ExchangeCall, { query }: Target): void {
  writeBody(context, call, query, parseCompaction, sendKeyResult);
}

export function deleteRange({ service, options }: Context, call: ExchangeCall, { query }: Target): void {
  call.request.kind = "write";
  const parameters = parseQuery(query, deleteRangeParameters);
  const fields = Fields.ofQuery(parameters);
  if (!hasRange(fields)) throw invalidRequest("say which keys: prefix, or start and end; prefix= means all of them");
  const range = parseKeyRange(fields, options.keyBytesMax);
  const modRevisionMax = parseRevision(parameters, "max-mod-revision");
  const operation: Operation = { kind: "deleteRange", range, ...(modRevisionMax !== undefined && { modRevisionMax }) };
  const parsed = parseWriteOptions(call, query, parameters);
  service.kv.write(call, operation, parseDispatchOptions(call, parsed), sendDeleteRangeResult);
}

/** Handles a write whose operation is in its JSON body. */
export function writeBody(
  context: Context,
  call: ExchangeCall,
  query: string,
  operationOf: (body: Uint8Array) => Operation,
  onApplied: OnApplied<Exchange>,
): void {
  call.request.kind = "write";
  const parsed = parseWriteOptions(call, query);
  context.receiveJson(call, (body) => {
    context.service.kv.write(call, operationOf(body), parseDispatchOptions(call, parsed, body), onApplied);
  });
}

function parseCompaction(body: Uint8Array): Operation {
  const revision = Fields.of(parseJsonObject(body), "the body", ["revision"]).requiredNumber("revision");
  return { kind: "compact", revision };
}

function sendKeyResult(exchange: Exchange, revision: number, result: Result): void {
  sendWriteResult(exchange, revision, resultOfChange(result));
}

function putOf(key: Uint8Array, value: Uint8Array, lifetime: Lifetime, condition: WriteCondition): Operation {
  if (condition.kind === "modRevisions")
    return whenAtOneOf(condition.revisions, { kind: "put", key, value, ttlMs: 0, ...lifetime });
  if (lifetime === unlimited) return { kind: "put", key, value, leaseId: 0, condition };
  return { kind: "put", key, value, ...lifetime, condition };
}

function singleCondition(condition: WriteCondition, what: string): Condition {
  if (condition.kind === "modRevisions") throw invalidRequest(`with ${what}, If-Match names one revision`);
  return condition;
}

/** A key's lease, time to live or expiry time. */
interface Lifetime {
  readonly leaseId: LeaseId;
  readonly ttlMs?: number;
  readonly expiresAt?: number;
}

const unlimited: Lifetime = { leaseId: 0 };

/** Parses `?ttl=`, `?lease=` or `?expires=`. With none, the key never expires. */
function parseLifetime(parameters: QueryParameters): Lifetime {
  if (parameters.size === 0) return unlimited;
  const expiresAt = Fields.ofQuery(parameters).expiresAt();
  if (expiresAt !== undefined) return { leaseId: 0, expiresAt };
  const ttlMs = Fields.ofQuery(parameters).ttl("ttl");
  const lease = parameters.get("lease");
  if (ttlMs !== undefined && lease !== undefined) throw invalidRequest("ttl and lease exclude each other");
  if (ttlMs !== undefined) return { leaseId: 0, ttlMs };
  return { leaseId: lease === undefined ? 0 : parseLeaseId(lease) };
}

// Turns the condition of a PUT or DELETE (RFC 9110, section 13.1) into a command's condition.

/** A command's condition has at most one revision; several need a transaction. */
type WriteCondition = Condition | { readonly kind: "modRevisions"; readonly revisions: readonly number[] };

/** Throws BAD_REQUEST. */
export function parseWriteCondition(headers: IncomingHttpHeaders, method: "PUT" | "DELETE"): WriteCondition {
  const ifMatch = headers["if-match"];
  const ifNoneMatch = headers["if-none-match"];
  if (ifMatch === undefined && ifNoneMatch === undefined) return noCondition;
  if (ifNoneMatch === undefined) return parseIfMatch(ifMatch ?? "");
  if (ifMatch !== undefined) throw invalidRequest("If-Match and If-None-Match exclude each other");
  if (method === "DELETE") throw invalidRequest("If-None-Match is not supported on DELETE");
  if (!isAnyTag(ifNoneMatch)) throw invalidRequest("on a write If-None-Match takes only *");
  return { kind: "absent" };
}

const noCondition: Condition = { kind: "none" };
/** No key was ever changed at revision 0. */
const neverHolds: Condition = { kind: "modRevision", revision: 0 };

function parseIfMatch(text: string): WriteCondition {
  if (isAnyTag(text)) return { kind: "present" };
  const revisions = parseRevisions(text);
  const [revision] = revisions;
  if (revision === undefined) return neverHolds;
  if (revisions.length === 1) return { kind: "modRevision", revision };
  if (revisions.length <= comparesMax) return { kind: "modRevisions", revisions };
  throw invalidRequest(`If-Match names more than ${comparesMax} revisions`);
}

type KeyChange = Extract<TransactionOperation, { kind: "put" | "delete" }>;
type TransactionCommand = Extract<Operation, { kind: "txn" }>;

/** An operation that makes the change only if the key's `modRevision` is one of `revisions` when it is executed. */
function whenAtOneOf(revisions: readonly number[], change: KeyChange): TransactionCommand {
  const { key } = change;
  const compares = revisions.map((operand): Compare => ({ key, target: "modRevision", operator: "!=", operand }));
  // A transaction can only AND its compares. The key is at one of the revisions if not all of them differ.
  return unlessAll(compares, change);
}

/** An operation that makes the change unless all compares hold. Otherwise it reads the key's revision. */
function unlessAll(compares: readonly Compare[], change: KeyChange): TransactionCommand {
  return {
    kind: "txn",
    transaction: {
      compares,
      success: [{ kind: "range", range: rangeOfKey(change.key), order: "asc", limit: 1, values: false }],
      failure: [change],
    },
  };
}

/** The result of a change to one key, unwrapped if it ran in a transaction. */
function resultOfChange(result: Result): Result {
  if (result.kind !== "txn") return result;
  const [only] = result.results ?? [];
  switch (only?.kind) {
    case "put":
      return { kind: "put", modRevision: only.modRevision, ...(only.leaseId === 0 ? null : { leaseId: only.leaseId }) };
    case "delete":
      return { kind: "deleted", deleted: only.deleted };
    case "range":
      return { kind: "conditionFailed", modRevision: only.items[0]?.modRevision ?? 0 };
    case "get":
    case "txn":
    case undefined:
      return result;
  }
}
