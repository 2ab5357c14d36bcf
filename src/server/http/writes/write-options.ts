/**
 * @module
 * The options that all writes share: timeout, redirect and request id.
 */

import type { DispatchOptions } from "../../service/dispatcher.ts";
import type { ExchangeCall } from "../context.ts";
import { rejectHeaders, validateTimeout } from "../exchange/header.ts";
import type { HttpRequest } from "../exchange/message.ts";
import { parseFlag, parseQuery, type QueryParameters } from "../exchange/query.ts";
import { parseIdempotency, parseRequestId, type RequestId } from "./idempotency.ts";

/** The headers that a write rejects unless it supports a condition on one key. */
export const unsupportedWriteHeaders: readonly string[] = ["if-match", "if-none-match", "balsa-min-revision"];

export interface ParsedWrite {
  readonly redirect: boolean;
  /** The request id; undefined if a retry is executed again. */
  readonly requestId: RequestId | undefined;
  readonly queryText: string;
}

/** The parameters of a write that has none of its own. */
export const writeParameters: readonly string[] = ["redirect"];

const emptyBody = new Uint8Array(0);

/** `unsupported` lists the headers that this write rejects. Throws BAD_REQUEST. */
export function parseWriteOptions(
  { request: exchange }: ExchangeCall,
  queryText: string,
  parameters: QueryParameters = parseQuery(queryText, writeParameters),
  unsupported: readonly string[] = unsupportedWriteHeaders,
  parseId: (request: HttpRequest) => RequestId | undefined = parseRequestId,
): ParsedWrite {
  const { request } = exchange;
  rejectHeaders(request.headers, unsupported);
  const redirect = parseFlag(parameters, "redirect");
  validateTimeout(request.headers);
  return { redirect, requestId: parseId(request), queryText };
}

/** `body` is the raw request body, which is part of the request's hash. */
export function parseDispatchOptions(
  call: ExchangeCall,
  { redirect, requestId, queryText }: ParsedWrite,
  body: Uint8Array = emptyBody,
): DispatchOptions {
  return { redirect, idempotency: requestId && parseIdempotency(requestId, call.request.request, queryText, body) };
}
