/**
 * @module
 * What a request says in `Authorization`, hashed once a connection.
 */

import { createHash } from "node:crypto";
import { isSameSecret } from "./secret.ts";

/** The scheme, and what follows it. Schemes are compared without case (RFC 9110, section 11.1). */
const form = /^(bearer|basic) +([\w.~+/-]+=*) *$/i;

const last = new WeakMap<object, Credential>();

export class Credential {
  /** SHA-256 of the secret. */
  readonly hash: Buffer;
  /** What the token table found for it, and when. */
  found: { readonly version: number; readonly grant: unknown } | undefined = undefined;
  readonly #header: string;

  private constructor(header: string) {
    this.#header = header;
    this.hash = createHash("sha256").update(secretIn(header)).digest();
  }

  /** That of the last request on the connection, if it said the same. */
  static of(connection: object, header: string): Credential {
    const known = last.get(connection);
    if (known !== undefined && isSameSecret(known.#header, header)) return known;
    const credential = new Credential(header);
    last.set(connection, credential);
    return credential;
  }
}

/** A token as `Bearer`, or as the password of `Basic`. What is neither is a secret that nobody has. */
function secretIn(header: string): string {
  const [, scheme = "", value = ""] = form.exec(header) ?? [];
  if (scheme.toLowerCase() !== "basic") return value;
  const text = Buffer.from(value, "base64").toString();
  return text.slice(text.indexOf(":") + 1);
}
