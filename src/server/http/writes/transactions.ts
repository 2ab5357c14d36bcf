/**
 * @module
 * `POST /txn`: runs as a command if it may change something, and otherwise as a read.
 */

import type { Result, TransactionResult } from "../../../kv/result.ts";
import { isReadOnly } from "../../../kv/transaction.ts";
import { badRequest } from "../../parse/fields.ts";
import { itemObject } from "../../parse/item-json.ts";
import { type Context, type ExchangeCall, type Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import {
  conditionHeaders,
  parseMinRevision,
  rejectHeaders,
  revisionHeaders,
  validateTimeout,
} from "../exchange/header.ts";
import { levelParameters, parseLevel, parseQuery } from "../exchange/query.ts";
import { parseRequestId } from "./idempotency.ts";
import { sendRejection } from "./response.ts";
import { parseTransaction } from "./transaction-body.ts";
import { parseWriteOptions, writeOptionsOf } from "./write-options.ts";

const readOnlyParameters: readonly string[] = ["level", "max-age"];

export function runTransaction(context: Context, call: ExchangeCall, { query }: Target): void {
  const { service, options } = context;
  const exchange = call.request;
  const { headers } = exchange.request;
  exchange.kind = "write";
  const parameters = parseQuery(query, levelParameters);
  const level = parseLevel(parameters);
  rejectHeaders(headers, conditionHeaders);
  parseMinRevision(headers);
  validateTimeout(headers);
  parseRequestId(exchange.request);
  context.receiveJson(call, (body) => {
    const transaction = parseTransaction(body, options);
    if (isReadOnly(transaction)) {
      // The request id is ignored: a read is safe to repeat.
      service.kv.readTxn(call, transaction, level, ({ revision, ageMs }, result) =>
        sendTransactionResult(exchange, revision, result, ageMs),
      );
      exchange.kind = "list";
      return;
    }
    const readParameter = readOnlyParameters.find((name) => parameters.has(name));
    if (readParameter !== undefined)
      throw badRequest(`${readParameter} belongs to reads, and this transaction can change something`);
    const writeOptions = writeOptionsOf(call, parseWriteOptions(call, query, parameters), body);
    service.kv.write(call, { kind: "txn", transaction }, writeOptions, sendTransactionResult);
  });
}

function sendTransactionResult(exchange: Exchange, revision: number, result: Result, ageMs = -1): void {
  const headers = revisionHeaders(revision, ageMs);
  if (result.kind !== "txn") return sendRejection(exchange, result, headers);
  const { succeeded, results } = result;
  if (results !== null) return exchange.json(200, { succeeded, revision, results: results.map(resultObject) }, headers);
  const detail = "this was executed before, and its results were too large to be kept";
  exchange.json(200, { succeeded, revision, results, detail }, headers);
}

function resultObject(result: TransactionResult): object {
  switch (result.kind) {
    case "put": {
      const { modRevision, leaseId } = result;
      return { put: leaseId === 0 ? { modRevision } : { modRevision, lease: String(leaseId) } };
    }
    case "get":
      return { get: result.item === null ? null : itemObject(result.item.key, result.item) };
    case "range":
      return { range: { items: result.items.map((item) => itemObject(item.key, item)) } };
    case "delete":
      return { delete: { deleted: result.deleted } };
    case "txn":
      return { txn: { succeeded: result.succeeded, results: result.results.map(resultObject) } };
  }
}
