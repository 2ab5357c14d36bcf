/**
 * @module
 * Encrypts and authenticates what a worker and a flow route send each other, under a secret in the store. So the route
 * obeys no other sender, and a server that has taken the app's port can neither read a message nor acknowledge it.
 */

import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { itemIn } from "../../client/api/transaction.ts";
import { isAt, type Store } from "../store.ts";

const algorithm = "aes-256-gcm";
const nonceBytes = 12;
const authTagLength = 16;

/** The request's nonce. A response is bound to it, so an old one cannot be replayed. */
export const nonceHeader = "x-balsa-nonce";

export function newNonce(): string {
  return randomBytes(nonceBytes).toString("base64url");
}

export class Seal {
  readonly #secret: Uint8Array;

  private constructor(secret: Uint8Array) {
    this.#secret = secret;
  }

  /** The first caller in a cluster creates the secret. */
  static async load(store: Store): Promise<Seal> {
    const key = store.keys.secret;
    const create = { txn: { if: [isAt(key, 0)], then: [{ put: { key, value: randomBytes(32) } }] } };
    const item = (await store.get(key)) ?? itemIn((await store.txn({ then: [create, { get: { key } }] })).results?.[1]);
    return item === undefined ? await Seal.load(store) : new Seal(item.value);
  }

  /**
   * Returns JSON, which every framework passes on unchanged. Only an `open` with the same `context` accepts it. `runId`
   * stays readable, because the SDK's suite counts a run's deliveries by it.
   */
  close(value: unknown, context: string, runId?: string): string {
    const nonce = randomBytes(nonceBytes);
    const cipher = createCipheriv(algorithm, this.#secret, nonce, { authTagLength }).setAAD(Buffer.from(context));
    const text = [cipher.update(JSON.stringify(value)), cipher.final()];
    return JSON.stringify({ runId, sealed: Buffer.concat([nonce, cipher.getAuthTag(), ...text]).toString("base64") });
  }

  /** Undefined for anything that `close` has not made. */
  open(json: string, context: string): unknown {
    try {
      const bytes = Buffer.from((JSON.parse(json) as { sealed: string }).sealed, "base64");
      const textAt = nonceBytes + authTagLength;
      const decipher = createDecipheriv(algorithm, this.#secret, bytes.subarray(0, nonceBytes), { authTagLength });
      decipher.setAAD(Buffer.from(context)).setAuthTag(bytes.subarray(nonceBytes, textAt));
      return JSON.parse(Buffer.concat([decipher.update(bytes.subarray(textAt)), decipher.final()]).toString());
    } catch {
      return undefined;
    }
  }
}

/** The text of a body from a sender that is not yet known. Empty if it is longer than any that is sealed. */
export async function sealedTextOf(body: AsyncIterable<Uint8Array> | null): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > 256 * 1024) return "";
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
