/**
 * @module
 * Derives a CA from a cluster's secret, and issues certificates with it in memory. Every holder derives the same CA key
 * and name, so each verifies the others' certificates, and the secret is never sent.
 *
 * The derivation is a format (docs/reference/formats.md): a change would split every cluster at its next upgrade.
 */

import {
  createECDH,
  createHash,
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from "node:crypto";
import { messageOf } from "../errors/caught.ts";
import { createLastingCa, issueAdmin, issueNode, type KeyPair } from "./certificate-authority.ts";
import { type ClusterSecret, parseSecrets, secretPrefix } from "./cluster-secret.ts";
import type { Credentials } from "./credentials.ts";
import { caFingerprintOf } from "./fingerprint.ts";

/** The subject of a certificate: a node that is reached at `hosts`, or a client with every permission. */
export type SecretHolder = { readonly id: string; readonly hosts: readonly string[] } | "admin";

const dayMs = 86_400_000;
/** Clocks may differ by a week. Short lives would gain nothing: the process that has the key also has the secret. */
const validity = { days: 90, backdateMs: 7 * dayMs };
const renewAfterMs = dayMs;
/** Polling follows the wall clock, also after it was set or the machine was suspended. */
const pollMs = 60_000;

/** The order of the group of P-256 (SEC 2, section 2.4.2). */
const curveOrder = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

export function newSecret(): string {
  return `${secretPrefix}${randomBytes(32).toString("hex")}`;
}

/**
 * The CA's private key for one secret from `parseSecrets`. A candidate outside the curve's range is rejected instead of
 * reduced, so there is no bias. That happens to one secret in 2^32.
 */
export function deriveCaKey(secret: string): KeyObject {
  const material = Buffer.from(secret.slice(secretPrefix.length), "hex");
  for (let attempt = 0; ; attempt += 1) {
    const scalar = Buffer.from(hkdfSync("sha256", material, "", `balsa ca key v1 ${attempt}`, 32));
    const value = BigInt(`0x${scalar.toString("hex")}`);
    if (value === 0n || value >= curveOrder) continue;
    const curve = createECDH("prime256v1");
    curve.setPrivateKey(scalar);
    const point = curve.getPublicKey(); // The byte 4, then x and y.
    const x = point.toString("base64url", 1, 33);
    const y = point.toString("base64url", 33);
    return createPrivateKey({ format: "jwk", key: { kty: "EC", crv: "P-256", d: scalar.toString("base64url"), x, y } });
  }
}

/** Each call gives another serial number and signature. Verification uses only the name and the key. */
function deriveCa(secret: string): Promise<KeyPair> {
  const key = deriveCaKey(secret);
  const { x = "" } = key.export({ format: "jwk" });
  const digest = createHash("sha256").update(Buffer.from(x, "base64url")).digest("hex");
  return createLastingCa(key, `Balsa cluster CA ${digest.slice(0, 16)}`);
}

async function deriveCas(secret: ClusterSecret): Promise<{ readonly signer: KeyPair; readonly pem: string }> {
  const [first, ...others] = parseSecrets(secret);
  const [signer, ...trusted] = await Promise.all([deriveCa(first), ...others.map(deriveCa)]);
  return { signer, pem: [signer, ...trusted].map(({ certificate }) => certificate).join("") };
}

/** The CA certificates of all secrets in the list, as PEM. They are not confidential. */
export async function secretCaPem(secret: ClusterSecret): Promise<string> {
  return (await deriveCas(secret)).pem;
}

/** The fingerprints of the same CAs, the signer's first. Empty without a secret. */
export function secretFingerprints(secret: ClusterSecret | undefined): string[] {
  return secret === undefined
    ? []
    : parseSecrets(secret).map((one) => caFingerprintOf(createPublicKey(deriveCaKey(one))));
}

export class SecretCredentials {
  readonly #issue: () => Promise<Credentials>;
  #newest: Credentials;
  #issuedAtMs = Date.now();
  #timer: NodeJS.Timeout | undefined;

  private constructor(issue: () => Promise<Credentials>, newest: Credentials) {
    this.#issue = issue;
    this.#newest = newest;
  }

  /** Throws a RangeError for an invalid secret, id or host. */
  static async issue(secret: ClusterSecret, holder: SecretHolder): Promise<SecretCredentials> {
    const { signer, pem } = await deriveCas(secret);
    const issue = async (): Promise<Credentials> => {
      const { certificate, key } = await (holder === "admin"
        ? issueAdmin(signer, validity)
        : issueNode(signer, { ...holder, ...validity }));
      return { cert: certificate, key, ca: pem, isFromSecret: true };
    };
    return new SecretCredentials(issue, await issue());
  }

  get newest(): Credentials {
    return this.#newest;
  }

  /** Issues a new certificate if the clock has moved by a day, in either direction. Resolves with whether it did. */
  async renewIfDue(): Promise<boolean> {
    const nowMs = Date.now();
    if (Math.abs(nowMs - this.#issuedAtMs) < renewAfterMs) return false;
    this.#newest = await this.#issue();
    this.#issuedAtMs = nowMs;
    return true;
  }

  /** Calls `onRenewed` after each renewal, until `close`. A failed renewal is retried at the next poll. */
  watch(onRenewed: (credentials: Credentials) => void, onFailed: (message: string) => void = () => undefined): void {
    const poll = async (): Promise<void> => {
      if ((await this.renewIfDue()) && this.#timer !== undefined) onRenewed(this.#newest);
    };
    const fail = (cause: unknown): void => onFailed(`the certificate could not be renewed: ${messageOf(cause)}`);
    this.close();
    this.#timer = setInterval(() => void poll().catch(fail), pollMs).unref();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
