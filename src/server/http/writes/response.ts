/**
 * @module
 * Responses to key writes: their result, or why they changed nothing.
 */

import type { Result } from "../../../kv/result.ts";
import { errorOfResult } from "../../service/errors.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { revisionHeaders } from "../exchange/header.ts";

export function sendWriteResult(exchange: Exchange, revision: number, result: Result): void {
  const headers = revisionHeaders(revision);
  if (result.kind === "put") {
    headers.push("ETag", `"${result.modRevision}"`);
    if (result.leaseId !== undefined) headers.push("Balsa-Lease", String(result.leaseId));
    exchange.send(204, headers, "");
  } else if (result.kind === "incremented") {
    headers.push("ETag", `"${revision}"`);
    exchange.json(200, { value: result.value, revision }, headers);
  } else if (result.kind === "deleted") {
    headers.push("Balsa-Deleted", String(result.deleted));
    exchange.send(204, headers, "");
  } else if (result.kind === "putAll") {
    exchange.json(200, { revision }, headers);
  } else if (result.kind === "compacted") {
    exchange.json(200, { compactedRevision: result.compactedRevision }, headers);
  } else if (result.kind === "txn") {
    // A retry with an Idempotency-Key: the result, with the key's revision, was too large to store.
    exchange.reject("PRECONDITION_FAILED", "the key was at none of these revisions", headers);
  } else {
    sendRejection(exchange, result, headers);
  }
}

export function sendDeleteRangeResult(exchange: Exchange, revision: number, result: Result): void {
  const headers = revisionHeaders(revision);
  if (result.kind === "deleted") exchange.json(200, { deleted: result.deleted, revision }, headers);
  else sendRejection(exchange, result, headers);
}

/** Sends the error for a rejected command, or INTERNAL for any other result. Modifies `headers`. */
export function sendRejection(exchange: Exchange, result: Result, headers: string[]): void {
  if (result.kind === "conditionFailed" && result.modRevision > 0) headers.push("ETag", `"${result.modRevision}"`);
  const [code, detail] = errorOfResult(result, exchange.request.headers["balsa-session"] !== undefined);
  exchange.reject(code, detail, headers);
}
