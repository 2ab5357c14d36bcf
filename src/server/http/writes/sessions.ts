/**
 * @module
 * `POST /session`: opens a write session, in which a client numbers its writes.
 */

import { randomBytes } from "node:crypto";
import { sessionIdBytes } from "../../../kv/limits.ts";
import type { Result } from "../../../kv/result.ts";
import { parseNothing } from "../../parse/json-text.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { revisionHeaders } from "../exchange/header.ts";
import { parseQuery } from "../exchange/query.ts";
import { parseOpeningName } from "./idempotency.ts";
import { answerRefusal } from "./response.ts";
import { parseWriteAsk, unconditionalFields, writeOptionsOf, writeParameters } from "./write-options.ts";

export function openWriteSession(context: Context, call: ExchangeCall, { query }: Target): void {
  call.request.kind = "write";
  const ask = parseWriteAsk(call, query, parseQuery(query, writeParameters), unconditionalFields, parseOpeningName);
  context.receiveJson(call, (body) => {
    parseNothing(body);
    const operation = { kind: "sessionOpen", sessionId: freshId() } as const;
    context.service.kv.write(call, operation, writeOptionsOf(call, ask, body), sendSession);
  });
}

function sendSession(exchange: Exchange, revision: number, result: Result): void {
  const headers = revisionHeaders(revision);
  if (result.kind !== "sessionOpened") return answerRefusal(exchange, result, headers);
  exchange.json(201, { id: Buffer.from(result.sessionId).toString("latin1") }, headers);
}

/** A random id in base64url, which is safe in a header and has 6 bits per character. */
function freshId(): Uint8Array {
  return Buffer.from(randomBytes((sessionIdBytes / 4) * 3).toString("base64url"), "latin1");
}
