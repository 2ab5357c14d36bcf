/**
 * @module
 * `/token`: creates, lists and revokes tokens. A secret is returned once, to the token's creator, and never stored.
 * `/whoami`: describes the caller.
 */

import type { LogFields } from "../../../actors/runtime/context.ts";
import { directoryHeaderOf } from "../../../base/http/private-node.ts";
import type { Permissions } from "../../../kv/permission.ts";
import { encodeText, Fields, invalidRequest } from "../../parse/fields.ts";
import { textOrBase64 } from "../../parse/item-json.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import { type CallerIdentity, unauthenticated } from "../../service/auth/identity.ts";
import { containsTokenSecret } from "../../service/auth/secret.ts";
import { type ListedToken, unknownToken } from "../../service/tokens.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionHeaderNames, rejectHeaders } from "../exchange/header.ts";
import { parseQuery } from "../exchange/query.ts";

/** Idempotency is unsupported: a retry could not return the first secret, which is not stored. */
const unsupportedHeaders: readonly string[] = [...conditionHeaderNames, "idempotency-key", "balsa-session"];

export function createToken(context: Context, call: ExchangeCall, { query }: Target): void {
  const exchange = call.request;
  validateChange(exchange, query);
  context.receiveJson(call, (body) => {
    const { name, ttlMs, permissions } = parseToken(body, context.options.keyBytesMax);
    const token = { name, endsAtMs: ttlMs === undefined ? 0 : context.service.leaderClock.now() + ttlMs, permissions };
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
  context.service.tokens.revoke(call, name, () => exchange.send(204, [], ""));
}

export function getIdentity(context: Context, call: ExchangeCall, { query }: Target): void {
  sendIdentity(context, call.request, query, call.identity);
}

export function getUnauthenticated(context: Context, exchange: Exchange, query: string): void {
  const { privateDirectory } = context.options;
  const headers = privateDirectory === undefined ? [] : directoryHeaderOf(privateDirectory);
  sendIdentity(context, exchange, query, unauthenticated, headers);
}

function sendIdentity(
  { service }: Context,
  exchange: Exchange,
  query: string,
  identity: CallerIdentity,
  headers: string[] = [],
): void {
  parseQuery(query, []);
  exchange.json(200, { kind: identity.kind, ...tokenObject(identity), tokens: service.tokens.mode }, headers);
}

function validateChange(exchange: Exchange, query: string): void {
  parseQuery(query, []);
  exchange.kind = "write";
  rejectHeaders(exchange.request.headers, unsupportedHeaders);
}

function tokenObject(token: ListedToken | CallerIdentity): object {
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
function permissionsOf(token: ListedToken): LogFields {
  const { read, write, observe, admin } = token.permissions;
  const listed = (prefixes: readonly Uint8Array[]): string => JSON.stringify(prefixes.map(describePrefix));
  return { read: listed(read), write: listed(write), observe, admin, expiresAt: expiryOf(token) };
}

function expiryOf({ endsAtMs }: ListedToken | CallerIdentity): string | null {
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
    if (error instanceof URIError) throw invalidRequest("the token's name in the path is not percent-encoded UTF-8");
    throw error;
  }
}

// The body of `POST /token`.

interface TokenOptions {
  readonly name: string;
  /** Undefined if the token never expires. */
  readonly ttlMs: number | undefined;
  readonly permissions: Permissions;
}

/** Limits for read and write prefixes together, so that a token fits into its metadata item. */
const prefixesMax = 64;
const prefixBytesMax = 8 * 1024;
const namePattern = /^[^\p{C}]{1,128}$/u;

/** Whether the name is safe to print in a log line. */
function isTokenName(name: string): boolean {
  return namePattern.test(name);
}

/** Throws BAD_REQUEST. */
function parseToken(body: Uint8Array, keyBytesMax: number): TokenOptions {
  const allowed = ["name", "read", "write", "observe", "admin", "ttl"];
  const fields = Fields.of(parseJsonObject(body), "the body", allowed);
  const name = fields.text("name");
  if (name === undefined) throw invalidRequest("the body has no name");
  if (!isTokenName(name)) throw invalidRequest("a token's name has 1 to 128 characters, all of them visible");
  if (containsTokenSecret(name))
    throw invalidRequest("the name is a token's secret: give the new token a name of its own");
  const read = parsePrefixes(fields, "read", keyBytesMax);
  const write = parsePrefixes(fields, "write", keyBytesMax);
  const bytes = [...read, ...write].reduce((sum, prefix) => sum + prefix.length, 0);
  if (read.length + write.length > prefixesMax || bytes > prefixBytesMax)
    throw invalidRequest(`a token has at most ${prefixesMax} prefixes, and ${prefixBytesMax} bytes of them`);
  const permissions = { read, write, observe: parseFlag(fields, "observe"), admin: parseFlag(fields, "admin") };
  return { name, ttlMs: fields.ttl("ttl"), permissions };
}

/** Each prefix is a string, or `{"prefixBase64"}`. */
function parsePrefixes(fields: Fields, name: string, keyBytesMax: number): readonly Uint8Array[] {
  return fields.list(name).map((each) => {
    const what = `a prefix in ${name}`;
    const prefix =
      typeof each === "string" ? encodeText(each, what) : Fields.of(each, what, ["prefixBase64"]).bytes("prefix");
    if (prefix === undefined) throw invalidRequest(`${what} is neither a string nor {"prefixBase64"}`);
    if (prefix.length <= keyBytesMax) return prefix;
    throw invalidRequest(`${name} has a prefix of ${prefix.length} bytes, at most ${keyBytesMax} are allowed`);
  });
}

function parseFlag(fields: Fields, name: string): boolean {
  const value = fields.get(name) ?? false;
  if (typeof value === "boolean") return value;
  throw invalidRequest(`${name} of the body is neither true nor false`);
}
