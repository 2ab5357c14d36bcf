/**
 * @module
 * Secrets in the forms in which people paste them, and a search for their parts in a message.
 */

import { createHash, createPrivateKey } from "node:crypto";

/** 32 bytes that depend only on the seed. */
export function seededBytes(seed: number): Buffer {
  return createHash("sha256").update(String(seed)).digest();
}

/** PKCS #8 of an Ed25519 key, the shortest kind of key. */
const der = Buffer.concat([Buffer.from("302e020100300506032b657004220420", "hex"), seededBytes(1)]);
const pem = String(
  createPrivateKey({ key: der, format: "der", type: "pkcs8" }).export({ type: "pkcs8", format: "pem" }),
);

export interface Secret {
  /** What the user gives. */
  readonly given: string;
  /** The part of it that no message may repeat. */
  readonly secret: string;
}

const body = der.toString("base64");
const bare = (secret: string): Secret => ({ given: secret, secret });

export const secrets: Readonly<Record<"token" | "pem" | "pemInOneLine" | "body" | "base64" | "hex" | "url", Secret>> = {
  token: bare(`balsa_${seededBytes(2).toString("base64url")}`),
  pem: { given: pem, secret: body },
  pemInOneLine: { given: pem.replaceAll("\n", " "), secret: body },
  body: bare(body),
  base64: bare(Buffer.from(pem).toString("base64")),
  hex: bare(der.toString("hex")),
  url: { given: "ftp://ops:correct/horse@127.0.0.1:1", secret: "correct/horse" },
};

const partLength = 8;

/** The first 8 characters in a row of the secret that the text contains. */
export function leakIn(text: string, { secret }: Secret): string | undefined {
  const parts = Array.from({ length: secret.length - partLength + 1 }, (_, at) => secret.slice(at, at + partLength));
  return parts.find((part) => text.includes(part));
}
