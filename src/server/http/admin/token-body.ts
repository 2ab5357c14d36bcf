/**
 * @module
 * The body of `POST /token`.
 */

import type { Permissions } from "../../../kv/permission.ts";
import { badRequest, checkedKey, encodeText, Fields } from "../../parse/fields.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import { containsSecret } from "../../service/auth/secret.ts";

export interface TokenOptions {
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
export function isTokenName(name: string): boolean {
  return namePattern.test(name);
}

/** Throws BAD_REQUEST. */
export function parseToken(body: Uint8Array, keyBytesMax: number): TokenOptions {
  const allowed = ["name", "read", "write", "observe", "admin", "ttl"];
  const fields = Fields.of(parseJsonObject(body), "the body", allowed);
  const name = fields.text("name");
  if (name === undefined) throw badRequest("the body has no name");
  if (!isTokenName(name)) throw badRequest("a token's name has 1 to 128 characters, all of them visible");
  if (containsSecret(name)) throw badRequest("the name is a token's secret: give the new token a name of its own");
  const [read, write] = [prefixesIn(fields, "read", keyBytesMax), prefixesIn(fields, "write", keyBytesMax)];
  const bytes = [...read, ...write].reduce((sum, prefix) => sum + prefix.length, 0);
  if (read.length + write.length > prefixesMax || bytes > prefixBytesMax)
    throw badRequest(`a token has at most ${prefixesMax} prefixes, and ${prefixBytesMax} bytes of them`);
  const permissions = { read, write, observe: flagIn(fields, "observe"), admin: flagIn(fields, "admin") };
  return { name, ttlMs: fields.ttl("ttl"), permissions };
}

/** Each prefix is a string, or `{"prefixBase64"}`. */
function prefixesIn(fields: Fields, name: string, keyBytesMax: number): readonly Uint8Array[] {
  return fields.list(name).map((each) => {
    const what = `a prefix in ${name}`;
    if (typeof each === "string") return checkedKey(encodeText(each, what), keyBytesMax);
    const prefix = Fields.of(each, what, ["prefixBase64"]).bytes("prefix");
    if (prefix === undefined) throw badRequest(`${what} is neither a string nor {"prefixBase64"}`);
    return checkedKey(prefix, keyBytesMax);
  });
}

function flagIn(fields: Fields, name: string): boolean {
  const value = fields.get(name) ?? false;
  if (typeof value === "boolean") return value;
  throw badRequest(`${name} of the body is neither true nor false`);
}
