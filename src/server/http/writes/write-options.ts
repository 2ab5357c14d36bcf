/**
 * @module
 * What all writes have in common: how long they may take, where they are sent, and what makes them the same again.
 */

import type { Operation } from "../../../kv/command.ts";
import { ownedBy, principalOf } from "../../service/auth/principal.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseTimeoutMs, refuseFields } from "../exchange/header.ts";
import type { HttpRequest } from "../exchange/message.ts";
import type { Answerer, PendingRequests } from "../exchange/pending-requests.ts";
import { parseFlag, type QueryParameters } from "../exchange/query.ts";
import { idempotencyOf, parseOpeningName, parseWriteName, type WriteName } from "./idempotency.ts";

/** Of writes without a condition on one key. */
export const unconditionalFields: readonly string[] = ["if-match", "if-none-match", "balsa-min-revision"];

export interface WriteAsk {
  readonly redirect: boolean;
  readonly timeoutMs: number;
  /** Undefined when a repeat is to be executed again. */
  readonly name: WriteName | undefined;
  readonly queryText: string;
}

interface Query {
  readonly text: string;
  readonly parameters: QueryParameters;
}

/** `refused` are header fields that this write has no use for. Throws BAD_REQUEST. */
export function parseWriteAsk(
  requests: PendingRequests,
  { request }: Exchange,
  query: Query,
  refused: readonly string[] = unconditionalFields,
): WriteAsk {
  refuseFields(request.headers, refused);
  return parseAsk(requests, request, query, parseWriteName);
}

/** Of a request that begins a write session. Throws BAD_REQUEST. */
export function parseOpeningAsk(requests: PendingRequests, { request }: Exchange, query: Query): WriteAsk {
  refuseFields(request.headers, unconditionalFields);
  return parseAsk(requests, request, query, parseOpeningName);
}

function parseAsk(
  { options }: PendingRequests,
  request: HttpRequest,
  { text, parameters }: Query,
  parseName: (request: HttpRequest) => WriteName | undefined,
): WriteAsk {
  return {
    redirect: parseFlag(parameters, "redirect"),
    timeoutMs: parseTimeoutMs(request.headers, options.defaultTimeoutMs),
    name: parseName(request),
    queryText: text,
  };
}

/** Asks the node to execute the operation. `body` is the request's, as it was sent. */
export function submitWrite(
  requests: PendingRequests,
  exchange: Exchange,
  answerer: Answerer,
  { operation, ask, body }: { readonly operation: Operation; readonly ask: WriteAsk; readonly body: Uint8Array },
): void {
  const { redirect, timeoutMs, name, queryText } = ask;
  const { grant } = exchange;
  requests.access.require(exchange, { kind: "operation", operation });
  const principal = grant === undefined ? {} : { principal: principalOf(grant) };
  const write = { kind: "write", operation, redirect, ...principal } as const;
  if (name === undefined) return requests.submit(exchange, answerer, write, timeoutMs);
  const idempotency = ownedBy(grant, idempotencyOf(name, exchange.request, queryText, body));
  requests.submit(exchange, answerer, { ...write, idempotency }, timeoutMs);
}
