/**
 * @module
 * The secret in a request's `Authorization` header, hashed once per connection.
 */

import { createHash } from "node:crypto";
import { isSameSecret } from "./secret.ts";

/** The scheme, and what follows it. Schemes are compared without case (RFC 9110, section 11.1). */
const headerPattern = /^(bearer|basic) +([\w.~+/-]+=*) *$/i;

const lastBySocket = new WeakMap<object, Credential>();

export class Credential {
  /** SHA-256 of the secret. */
  readonly hash: Buffer;
  /** Caches the result of the lookup in the token table, with the table's version. */
  cachedLookup: { readonly version: number; readonly grant: unknown } | undefined = undefined;
  readonly #header: string;

  private constructor(header: string) {
    this.#header = header;
    this.hash = createHash("sha256").update(secretIn(header)).digest();
  }

  /** Reuses the credential of the connection's previous request if the header is the same. */
  static of(connection: object, header: string): Credential {
    const cached = lastBySocket.get(connection);
    if (cached !== undefined && isSameSecret(cached.#header, header)) return cached;
    const credential = new Credential(header);
    lastBySocket.set(connection, credential);
    return credential;
  }
}

/**
 * Extracts the token from `Bearer`, or from the password of `Basic`. Any other header yields a secret that matches no
 * token.
 */
function secretIn(header: string): string {
  const [, scheme = "", value = ""] = headerPattern.exec(header) ?? [];
  if (scheme.toLowerCase() !== "basic") return value;
  const text = Buffer.from(value, "base64").toString();
  return text.slice(text.indexOf(":") + 1);
}
