/**
 * @module
 * `/token`: tokens are made, listed and revoked. A secret is said once, to who makes the token, and stored nowhere.
 */

import { createHash } from "node:crypto";
import type { Outcome } from "../../../actors/ingress/request.ts";
import type { LogFields } from "../../../actors/runtime/context.ts";
import { decode, encode } from "../../../base/cbor/codec.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { SettingChange } from "../../../kv/setting.ts";
import { decodeToken, type Token, tokenToWire } from "../../../kv/token.ts";
import { bad } from "../../parse/fields.ts";
import { textOrBase64 } from "../../parse/item-json.ts";
import { parseNothing } from "../../parse/json-body.ts";
import { principalOf } from "../../service/auth/principal.ts";
import { makeSecret } from "../../service/auth/secret.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionFields, parseTimeoutMs, refuseFields } from "../exchange/header.ts";
import type { Answerer, PendingRequests } from "../exchange/pending-requests.ts";
import { parseQuery } from "../exchange/query.ts";
import { answerRefusal } from "../exchange/refusal.ts";
import { submitWrite } from "../writes/write-options.ts";
import { isTokenName, parseToken, type TokenAsk } from "./token-body.ts";

const noParameters: readonly string[] = [];
/** So long a token that is over is still listed: somebody may wonder why it is refused. */
const keptMs = 24 * 60 * 60 * 1000;
/** With each new token. */
const droppedMax = 16;
/** A repeat could not be answered with the first secret, which nobody has kept. */
const refusedFields: readonly string[] = [...conditionFields, "idempotency-key", "balsa-session"];

export class Tokens {
  readonly #requests: PendingRequests;

  constructor(requests: PendingRequests) {
    this.#requests = requests;
  }

  onCreate(exchange: Exchange, query: string): void {
    this.#begin(exchange, query);
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      const ask = parseToken(body, this.#requests.options.keyBytesMax);
      exchange.subject = `token ${JSON.stringify(ask.name)}`;
      const secret = makeSecret();
      const token = tokenOf(ask, secret);
      exchange.details = permissionsOf(token);
      const answer = (_: Exchange, outcome: Outcome): void => {
        if (outcome.kind !== "applied") return;
        const { result } = outcome;
        if (result.kind === "settingRefused" && result.reason === "present")
          throw new BalsaError("TOKEN_EXISTS", `there is a token ${JSON.stringify(ask.name)}`);
        if (result.kind !== "settingChanged") return answerRefusal(exchange, result, []);
        const location = ["Location", `/token/${encodeURIComponent(ask.name)}`];
        exchange.json(201, { ...shown(ask.name, token), token: secret }, location);
      };
      this.#dropOld(exchange, ask.name);
      const value = encode(tokenToWire(token));
      this.#submit(exchange, { answer }, { space: "tokens", name: Buffer.from(ask.name), value, expected: "absent" });
    });
  }

  /** As they are known at this node: no older than its state. */
  onList(exchange: Exchange, query: string): void {
    parseQuery(query, noParameters);
    exchange.kind = "list";
    const { backend, access } = this.#requests;
    access.requireCurrent(exchange);
    const tokens = [...backend.settings.list("tokens")].flatMap(([name, { value }]) => {
      const token = decodeToken(value, { decode });
      return token === undefined ? [] : [shown(name, token)];
    });
    exchange.json(200, { tokens: tokens.sort((one, other) => (one.name < other.name ? -1 : 1)) });
  }

  onRevoke(exchange: Exchange, id: string, query: string): void {
    this.#begin(exchange, query);
    const name = nameIn(id);
    exchange.subject = `token ${JSON.stringify(name)}`;
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      parseNothing(body);
      const answer = (_: Exchange, outcome: Outcome): void => {
        if (outcome.kind !== "applied") return;
        const { result } = outcome;
        if (result.kind === "settingRefused" && result.reason === "absent") throw unknownToken(name);
        if (result.kind !== "settingChanged") return answerRefusal(exchange, result, []);
        exchange.send(204, [], "");
      };
      const change = { space: "tokens", name: Buffer.from(name), value: null, expected: "present" } as const;
      this.#submit(exchange, { answer }, change);
    });
  }

  /** Tokens that are over make room for new ones: a few at a time, and at once the one whose name is wanted. */
  #dropOld({ grant }: Exchange, wanted: string): void {
    const { backend } = this.#requests;
    const principal = grant === undefined ? {} : { principal: principalOf(grant) };
    let dropped = 0;
    for (const [name, { value, index }] of backend.settings.list("tokens")) {
      const endsAtMs = decodeToken(value, { decode })?.endsAtMs ?? 0;
      const shownUntilMs = endsAtMs + (name === wanted ? 0 : keptMs);
      if (endsAtMs === 0 || shownUntilMs > Date.now() || (name !== wanted && ++dropped > droppedMax)) continue;
      const change = { space: "tokens", name: Buffer.from(name), value: null, expected: index } as const;
      const operation = { kind: "setting", ...change } as const;
      this.#requests.propose({ kind: "write", operation, redirect: false, ...principal });
    }
  }

  #begin(exchange: Exchange, query: string): void {
    parseQuery(query, noParameters);
    exchange.kind = "write";
    refuseFields(exchange.request.headers, refusedFields);
  }

  #submit(exchange: Exchange, answerer: Answerer, change: SettingChange): void {
    const timeoutMs = parseTimeoutMs(exchange.request.headers, this.#requests.options.defaultTimeoutMs);
    const ask = { redirect: false, timeoutMs, name: undefined, queryText: "" };
    const operation = { kind: "setting", ...change } as const;
    submitWrite(this.#requests, exchange, answerer, { operation, ask, body: new Uint8Array(0) });
  }
}

function tokenOf({ ttlMs, rights }: TokenAsk, secret: string): Token {
  const hash = createHash("sha256").update(secret).digest();
  return { hash, endsAtMs: ttlMs === undefined ? 0 : Date.now() + ttlMs, rights };
}

/** Without anything that the secret could be found by. */
function shown(name: string, token: Token): { readonly name: string } {
  const { read, write, observe, admin } = token.rights;
  const expiresAt = expiryOf(token);
  return { name, ...{ read: read.map(shownPrefix), write: write.map(shownPrefix), observe, admin, expiresAt } };
}

/** For the audit log. The prefixes are JSON, so that no prefix can pass for two, or for another field. */
function permissionsOf(token: Token): LogFields {
  const { read, write, observe, admin } = token.rights;
  const listed = (prefixes: readonly Uint8Array[]): string => JSON.stringify(prefixes.map(shownPrefix));
  return { read: listed(read), write: listed(write), observe, admin, expiresAt: expiryOf(token) };
}

function expiryOf({ endsAtMs }: Token): string | null {
  return endsAtMs === 0 ? null : new Date(endsAtMs).toISOString();
}

function shownPrefix(prefix: Uint8Array): unknown {
  const named = textOrBase64("prefix", prefix);
  return named["prefix"] ?? named;
}

/** Percent-decoded once. What no token can be called is not found. */
function nameIn(id: string): string {
  try {
    const name = decodeURIComponent(id);
    if (isTokenName(name)) return name;
    throw unknownToken(name);
  } catch (error) {
    if (error instanceof URIError) throw bad("the token's name in the path is not percent-encoded UTF-8");
    throw error;
  }
}

function unknownToken(name: string): BalsaError {
  return new BalsaError("TOKEN_NOT_FOUND", `there is no token ${JSON.stringify(name.slice(0, 128))}`);
}
