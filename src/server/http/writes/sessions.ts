/**
 * @module
 * `POST /session`: begins a write session, in which a client numbers its writes.
 */

import { randomBytes } from "node:crypto";
import type { Outcome } from "../../../actors/ingress/request.ts";
import { sessionIdBytes } from "../../../kv/limits.ts";
import { parseNothing } from "../../parse/json-body.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { parseQuery } from "../exchange/query.ts";
import { answerRefusal } from "../exchange/refusal.ts";
import { parseOpeningAsk, submitWrite } from "./write-options.ts";

const parameters: readonly string[] = ["redirect"];

export class WriteSessions {
  readonly #requests: PendingRequests;

  constructor(requests: PendingRequests) {
    this.#requests = requests;
  }

  onOpen(exchange: Exchange, text: string): void {
    exchange.kind = "write";
    const ask = parseOpeningAsk(this.#requests, exchange, { text, parameters: parseQuery(text, parameters) });
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      parseNothing(body);
      submitWrite(this.#requests, exchange, this, {
        operation: { kind: "sessionOpen", sessionId: freshId() },
        ask,
        body,
      });
    });
  }

  answer(exchange: Exchange, outcome: Outcome): void {
    if (outcome.kind !== "applied") return;
    const { revision, result } = outcome;
    const headers = ["Balsa-Revision", String(revision)];
    if (result.kind !== "sessionOpened") return answerRefusal(exchange, result, headers);
    exchange.json(201, { id: Buffer.from(result.sessionId).toString("latin1") }, headers);
  }
}

/** In characters that a header takes as they are, 6 random bits each. */
function freshId(): Uint8Array {
  return Buffer.from(randomBytes((sessionIdBytes / 4) * 3).toString("base64url"), "latin1");
}
