/**
 * @module
 * `POST /session`: opens a write session, in which a client numbers its writes.
 */

import { randomBytes } from "node:crypto";
import { sessionIdBytes } from "../../../kv/limits.ts";
import type { Result } from "../../../kv/result.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { revisionHeaders } from "../exchange/header.ts";
import { parseQuery } from "../exchange/query.ts";
import { parseSessionOpenId } from "./idempotency.ts";
import { sendRejection } from "./response.ts";
import { parseDispatchOptions, parseWriteOptions, unsupportedWriteHeaders, writeParameters } from "./write-options.ts";

export function openWriteSession(context: Context, call: ExchangeCall, { query }: Target): void {
  call.request.kind = "write";
  const parameters = parseQuery(query, writeParameters);
  const options = parseWriteOptions(call, query, parameters, unsupportedWriteHeaders, parseSessionOpenId);
  const operation = { kind: "sessionOpen", sessionId: randomSessionId() } as const;
  context.service.kv.write(call, operation, parseDispatchOptions(call, options), sendSession);
}

function sendSession(exchange: Exchange, revision: number, result: Result): void {
  const headers = revisionHeaders(revision);
  if (result.kind !== "sessionOpened") return sendRejection(exchange, result, headers);
  exchange.json(201, { id: Buffer.from(result.sessionId).toString("latin1") }, headers);
}

/** A random id in base64url, which is safe in a header and has 6 bits per character. */
function randomSessionId(): Uint8Array {
  return Buffer.from(randomBytes((sessionIdBytes / 4) * 3).toString("base64url"), "latin1");
}
