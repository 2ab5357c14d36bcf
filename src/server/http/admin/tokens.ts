/**
 * @module
 * `/token`: creates, lists and revokes tokens. A secret is returned once, to the token's creator, and never stored.
 * `/whoami`: describes the caller.
 */

import type { LogFields } from "../../../actors/runtime/context.ts";
import { badRequest } from "../../parse/fields.ts";
import { textOrBase64 } from "../../parse/item-json.ts";
import { parseEmptyBody } from "../../parse/json-text.ts";
import { type Identity, unauthenticated } from "../../service/auth/identity.ts";
import { type TokenInfo, unknownToken } from "../../service/tokens.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionHeaders, rejectHeaders } from "../exchange/header.ts";
import { parseQuery } from "../exchange/query.ts";
import { isTokenName, parseToken } from "./token-body.ts";

/** Idempotency is unsupported: a retry could not return the first secret, which is not stored. */
const unsupportedHeaders: readonly string[] = [...conditionHeaders, "idempotency-key", "balsa-session"];

export function createToken(context: Context, call: ExchangeCall, { query }: Target): void {
  const exchange = call.request;
  validateChange(exchange, query);
  context.receiveJson(call, (body) => {
    const { name, ttlMs, permissions } = parseToken(body, context.options.keyBytesMax);
    const token = { name, endsAtMs: ttlMs === undefined ? 0 : context.service.clock.now() + ttlMs, permissions };
    exchange.subject = `token ${JSON.stringify(name)}`;
    exchange.details = permissionsOf(token);
    context.service.tokens.create(call, token, (secret) => {
      exchange.json(201, { ...tokenObject(token), token: secret }, ["Location", `/token/${encodeURIComponent(name)}`]);
    });
  });
}

export function listTokens({ service }: Context, call: ExchangeCall, { query }: Target): void {
  parseQuery(query, []);
  call.request.kind = "list";
  call.request.json(200, { tokens: service.tokens.list(call).map(tokenObject) });
}

export function revokeToken(context: Context, call: ExchangeCall, { id, query }: Target): void {
  const exchange = call.request;
  validateChange(exchange, query);
  const name = nameIn(id);
  exchange.subject = `token ${JSON.stringify(name)}`;
  context.receiveJson(call, (body) => {
    parseEmptyBody(body);
    context.service.tokens.revoke(call, name, () => exchange.send(204, [], ""));
  });
}

export function getIdentity(context: Context, call: ExchangeCall, { query }: Target): void {
  sendIdentity(context, call.request, query, call.identity);
}

export function getUnauthenticated(context: Context, exchange: Exchange, query: string): void {
  sendIdentity(context, exchange, query, unauthenticated);
}

function sendIdentity({ service }: Context, exchange: Exchange, query: string, identity: Identity): void {
  parseQuery(query, []);
  exchange.json(200, { kind: identity.kind, ...tokenObject(identity), tokens: service.tokens.mode });
}

function validateChange(exchange: Exchange, query: string): void {
  parseQuery(query, []);
  exchange.kind = "write";
  rejectHeaders(exchange.request.headers, unsupportedHeaders);
}

function tokenObject(token: TokenInfo | Identity): object {
  const { read, write, observe, admin } = token.permissions;
  const expiresAt = expiryOf(token);
  return {
    name: token.name,
    read: read.map(describePrefix),
    write: write.map(describePrefix),
    observe,
    admin,
    expiresAt,
  };
}

/** For the audit log. The prefixes are JSON, so that no prefix can pass for two, or for another field. */
function permissionsOf(token: TokenInfo): LogFields {
  const { read, write, observe, admin } = token.permissions;
  const listed = (prefixes: readonly Uint8Array[]): string => JSON.stringify(prefixes.map(describePrefix));
  return { read: listed(read), write: listed(write), observe, admin, expiresAt: expiryOf(token) };
}

function expiryOf({ endsAtMs }: TokenInfo | Identity): string | null {
  return endsAtMs === 0 ? null : new Date(endsAtMs).toISOString();
}

function describePrefix(prefix: Uint8Array): unknown {
  const field = textOrBase64("prefix", prefix);
  return field["prefix"] ?? field;
}

/** Percent-decodes the name once. Throws TOKEN_NOT_FOUND for a malformed name. */
function nameIn(id: string): string {
  try {
    const name = decodeURIComponent(id);
    if (isTokenName(name)) return name;
    throw unknownToken(name);
  } catch (error) {
    if (error instanceof URIError) throw badRequest("the token's name in the path is not percent-encoded UTF-8");
    throw error;
  }
}
