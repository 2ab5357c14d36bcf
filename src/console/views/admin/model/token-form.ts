/**
 * @module
 * The form for a new token, and what to know before a token is revoked.
 */

import type { TokenInfo, TokenRights } from "../../../../client/api/tokens.ts";

export interface TokenForm {
  readonly name: string;
  readonly admin: boolean;
  readonly observe: boolean;
  readonly read: PrefixesForm;
  readonly write: PrefixesForm;
  readonly ttl: string;
}

export interface PrefixesForm {
  readonly isAll: boolean;
  /** One prefix per line. */
  readonly lines: string;
}

const none: PrefixesForm = { isAll: false, lines: "" };
export const emptyTokenForm: TokenForm = { name: "", admin: false, observe: false, read: none, write: none, ttl: "" };

/** The body of `POST /token`. */
export function tokenBodyOf(form: TokenForm): TokenRights & { readonly name: string } {
  const { admin, observe, read, write } = form;
  const ttl = form.ttl.trim();
  const permissions = admin ? { admin } : { observe, read: prefixesOf(read), write: prefixesOf(write) };
  return { name: form.name.trim(), ...permissions, ...(ttl !== "" && { ttl }) };
}

/** Skips blank lines, since the empty prefix matches every key. Trims none, since a shorter prefix matches more keys. */
function prefixesOf({ isAll, lines }: PrefixesForm): string[] {
  return isAll ? [""] : [...new Set(lines.split("\n").filter((line) => line.trim() !== ""))];
}

/** Describes a prefix that probably does not mean what it says; undefined if there is none. */
export function prefixesFormWarning(form: PrefixesForm): string | undefined {
  const prefixes = prefixesOf(form);
  if (prefixes.some((prefix) => prefix.includes("*"))) return "Prefixes are literal: * is not a pattern.";
  if (prefixes.some((prefix) => prefix.includes(","))) return "Prefixes are literal: a comma does not separate them.";
  return prefixes.some((prefix) => prefix !== prefix.trim()) ? "A prefix starts or ends with a space." : undefined;
}

export function isExpired({ expiresAt }: TokenInfo, nowMs: number): boolean {
  return expiresAt !== null && Date.parse(expiresAt) <= nowMs;
}

export function isLastAdmin(token: TokenInfo, tokens: readonly TokenInfo[], nowMs: number): boolean {
  const admins = tokens.filter((each) => each.admin && !isExpired(each, nowMs));
  return admins.length === 1 && admins[0]?.name === token.name;
}
