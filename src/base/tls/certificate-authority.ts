/**
 * @module
 * Creates certificates: a CA, and those that it signs for nodes and clients. New keys are ECDSA P-256.
 *
 * The encoder is large, so it is loaded on first use.
 */

import { createPrivateKey, generateKeyPair, type KeyObject, randomBytes, X509Certificate } from "node:crypto";
import { isNodeId } from "../address/node-id.ts";
import { lazyImport } from "../async/lazy-import.ts";
import { messageOf } from "../errors/caught.ts";
import { parseCertificateHost } from "./certificate-host.ts";
import { adminUri, nodeUriOf } from "./node-identity.ts";
import type { AlternativeName, Issuer } from "./x509/encoder.ts";

/** A certificate and its private key (PKCS #8), both as PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

const loadEncoder = lazyImport(() => import("./x509/encoder.ts"));

const dayMs = 86_400_000;
const daysMax = 36_500;
/** Certificates are backdated by this much, because other machines' clocks may be behind. */
const clockSkewMs = 3_600_000;

interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

interface ValidityOptions {
  readonly days?: number;
  /** How long before now the certificate becomes valid. Default: an hour. */
  readonly backdateMs?: number;
}

/** Creates a CA that signs for nodes and clients. Default validity: 10 years. */
export async function createCa(options: { readonly name?: string; readonly days?: number } = {}): Promise<KeyPair> {
  // During a CA rotation two are trusted at once, so each gets a unique name.
  const name = commonName(options.name ?? `Balsa authority ${randomBytes(4).toString("hex")}`);
  return selfSign(name, validityOf(options.days ?? 3650), await generateKey());
}

/** Creates a CA for an existing P-256 key. It never expires (RFC 5280, section 4.1.2.5). */
export async function createLastingCa(key: KeyObject, name: string): Promise<KeyPair> {
  const validity = { notBefore: new Date("2000-01-01T00:00:00Z"), notAfter: new Date("9999-12-31T23:59:59Z") };
  return selfSign(commonName(name), validity, key);
}

async function selfSign(name: string, validity: Validity, key: KeyObject): Promise<KeyPair> {
  const { encodeCa } = await loadEncoder();
  return { certificate: encodeCa({ ...validity, commonName: name, key }), key: pemOf(key) };
}

/**
 * Issues a certificate for the node `id` at `hosts` (see `parseCertificateHost`), for its HTTP port and its peer links.
 * Default validity: a year, but never beyond the CA's.
 */
export async function issueNode(
  ca: KeyPair,
  options: { readonly id: string; readonly hosts: readonly string[] } & ValidityOptions,
): Promise<KeyPair> {
  const { id, hosts } = options;
  if (!isNodeId(id)) throw new RangeError(`${JSON.stringify(id)} is not a node's id: 1 to 64 of A-Z a-z 0-9 . _ -`);
  const names = new Map(hosts.map(parseCertificateHost).map((host) => [host.value, host]));
  const alternativeNames: AlternativeName[] = [{ kind: "uri", value: nodeUriOf(id) }, ...names.values()];
  return issue(ca, { ...options, name: id, alternativeNames, isServer: true });
}

/** Issues a client certificate. Default validity: a year, but never beyond the CA's. */
export async function issueClient(
  ca: KeyPair,
  options: { readonly name: string; readonly days?: number },
): Promise<KeyPair> {
  return issue(ca, { ...options, alternativeNames: [], isServer: false });
}

/** Issues the client certificate of a holder of the secret. It is valid neither for a server nor for a peer link. */
export async function issueAdmin(ca: KeyPair, options: ValidityOptions): Promise<KeyPair> {
  return issue(ca, {
    ...options,
    name: "admin",
    alternativeNames: [{ kind: "uri", value: adminUri }],
    isServer: false,
  });
}

interface Request extends ValidityOptions {
  readonly name: string;
  readonly alternativeNames: readonly AlternativeName[];
  readonly isServer: boolean;
}

async function issue(ca: KeyPair, request: Request): Promise<KeyPair> {
  const name = commonName(request.name);
  const { notBefore, notAfter } = validityOf(request.days ?? 365, request.backdateMs);
  const issuer = readCa(ca);
  const { encodeEndEntity } = await loadEncoder();
  const subject = {
    commonName: name,
    key: await generateKey(),
    notBefore,
    // A chain expires with its earliest certificate, so a later date would mislead.
    notAfter: new Date(Math.min(notAfter.getTime(), Date.parse(issuer.certificate.validTo))),
    alternativeNames: request.alternativeNames,
    isServer: request.isServer,
  };
  return { certificate: encodeEndEntity(subject, issuer), key: pemOf(subject.key) };
}

/** Throws a RangeError if the pair cannot sign certificates that would be trusted. */
function readCa({ certificate, key }: KeyPair): Issuer {
  let caCertificate: X509Certificate;
  let privateKey: KeyObject;
  try {
    caCertificate = new X509Certificate(certificate);
    privateKey = createPrivateKey(key);
  } catch (cause) {
    throw new RangeError(`the CA's certificate or key cannot be read: ${messageOf(cause)}`, { cause });
  }
  if (!caCertificate.ca) throw new RangeError("the certificate is not a CA's: it may not sign others");
  if (!caCertificate.checkPrivateKey(privateKey)) throw new RangeError("the CA's key belongs to another certificate");
  const notAfter = new Date(caCertificate.validTo);
  if (notAfter.getTime() <= Date.now()) throw new RangeError(`the CA expired on ${caCertificate.validTo}`);
  const curve = privateKey.asymmetricKeyDetails?.namedCurve;
  if (privateKey.asymmetricKeyType !== "rsa" && curve !== "prime256v1" && curve !== "secp384r1")
    throw new RangeError("the CA's key is of a kind that cannot be used here: RSA, P-256 and P-384 can");
  return { certificate: caCertificate, key: privateKey };
}

function generateKey(): Promise<KeyObject> {
  return new Promise((resolve, reject) => {
    generateKeyPair("ec", { namedCurve: "P-256" }, (error, _, key) => (error === null ? resolve(key) : reject(error)));
  });
}

function pemOf(key: KeyObject): string {
  return key.export({ type: "pkcs8", format: "pem" }).toString();
}

function validityOf(days: number, backdateMs = clockSkewMs): Validity {
  if (!Number.isInteger(days) || days < 1 || days > daysMax) {
    throw new RangeError(`a certificate is valid for 1 to ${daysMax} days, not ${days}`);
  }
  const now = Date.now();
  return { notBefore: new Date(now - backdateMs), notAfter: new Date(now + days * dayMs) };
}

/** X.509 limits a common name to 64 characters. */
function commonName(name: string): string {
  if (!/^[^\p{C}]{1,64}$/u.test(name)) {
    throw new RangeError(
      `a certificate's name has 1 to 64 printable characters: ${JSON.stringify(name)} cannot be one`,
    );
  }
  return name;
}
