/**
 * @module
 * Creates certificates: a CA, and those that it signs for nodes and clients. New keys are ECDSA P-256.
 *
 * The package that encodes certificates takes 0.2 s to load, so it is loaded on first use.
 */

import { createPrivateKey, createPublicKey, KeyObject, randomBytes, webcrypto, X509Certificate } from "node:crypto";
import type * as X509 from "@peculiar/x509";
import { isNodeId } from "../address/node-id.ts";
import { messageOf } from "../errors/caught.ts";
import { parseCertificateHost } from "./certificate-host.ts";
import { adminUri, nodeUriOf } from "./node-identity.ts";

/** A certificate and its private key (PKCS #8), both as PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

const dayMs = 86_400_000;
const daysMax = 36_500;
/** Certificates are backdated by this much, because other machines' clocks may be behind. */
const clockSkewMs = 3_600_000;

const p256 = { name: "ECDSA", namedCurve: "P-256" };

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
  return selfSign(name, validityOf(options.days ?? 3650), await generateKeys());
}

/** Creates a CA for an existing P-256 key. It never expires (RFC 5280, section 4.1.2.5). */
export async function createLastingCa(key: KeyObject, name: string): Promise<KeyPair> {
  const { subtle } = webcrypto;
  const publicDer = createPublicKey(key).export({ type: "spki", format: "der" });
  const keys = {
    privateKey: await subtle.importKey("pkcs8", key.export({ type: "pkcs8", format: "der" }), p256, true, ["sign"]),
    publicKey: await subtle.importKey("spki", publicDer, p256, true, ["verify"]),
  };
  const validity = { notBefore: new Date("2000-01-01T00:00:00Z"), notAfter: new Date("9999-12-31T23:59:59Z") };
  return selfSign(commonName(name), validity, keys);
}

async function selfSign(
  name: X509.JsonNameParams,
  validity: Validity,
  keys: webcrypto.CryptoKeyPair,
): Promise<KeyPair> {
  const x509 = await loadEncoder();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      ...validity,
      name: new x509.Name(name),
      keys,
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ],
    },
    webcrypto,
  );
  return { certificate: textOf(certificate), key: pemOf(keys.privateKey) };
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
  const alternativeNames: X509.JsonGeneralNames = [
    { type: "url", value: nodeUriOf(id) },
    ...[...names.values()].map(({ kind, value }) => ({ type: kind, value })),
  ];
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
    alternativeNames: [{ type: "url", value: adminUri }],
    isServer: false,
  });
}

interface Request extends ValidityOptions {
  readonly name: string;
  readonly alternativeNames: X509.JsonGeneralNames;
  readonly isServer: boolean;
}

async function issue(ca: KeyPair, request: Request): Promise<KeyPair> {
  const subject = commonName(request.name);
  const validity = validityOf(request.days ?? 365, request.backdateMs);
  const { signingKey, notAfter } = await readCa(ca);
  const x509 = await loadEncoder();
  const issuer = new x509.X509Certificate(ca.certificate);
  const keys = await generateKeys();
  const keyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const extensions: X509.Extension[] = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([
      ...(request.isServer ? [x509.ExtendedKeyUsage.serverAuth] : []),
      x509.ExtendedKeyUsage.clientAuth,
    ]),
    await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
  ];
  if (keyId !== undefined) extensions.push(new x509.AuthorityKeyIdentifierExtension(keyId));
  if (request.alternativeNames.length > 0) {
    extensions.push(new x509.SubjectAlternativeNameExtension(request.alternativeNames));
  }
  const certificate = await x509.X509CertificateGenerator.create(
    {
      notBefore: validity.notBefore,
      // A chain expires with its earliest certificate, so a later date would mislead.
      notAfter: new Date(Math.min(validity.notAfter.getTime(), notAfter.getTime())),
      subject: new x509.Name(subject),
      issuer: issuer.subjectName,
      publicKey: keys.publicKey,
      signingKey,
      extensions,
    },
    webcrypto,
  );
  return { certificate: textOf(certificate), key: pemOf(keys.privateKey) };
}

/** Throws a RangeError if the pair cannot sign certificates that would be trusted. */
async function readCa({ certificate, key }: KeyPair): Promise<{ signingKey: webcrypto.CryptoKey; notAfter: Date }> {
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
  const der = privateKey.export({ type: "pkcs8", format: "der" });
  return {
    signingKey: await webcrypto.subtle.importKey("pkcs8", der, algorithmOf(privateKey), false, ["sign"]),
    notAfter,
  };
}

/** The key's algorithm, as Web Crypto names it. */
function algorithmOf(key: KeyObject): { readonly name: string; readonly namedCurve?: string; readonly hash?: string } {
  const curve = key.asymmetricKeyDetails?.namedCurve;
  if (key.asymmetricKeyType === "rsa") return { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" };
  if (key.asymmetricKeyType === "ec" && curve === "prime256v1") return { name: "ECDSA", namedCurve: "P-256" };
  if (key.asymmetricKeyType === "ec" && curve === "secp384r1") return { name: "ECDSA", namedCurve: "P-384" };
  throw new RangeError("the CA's key is of a kind that cannot be used here: RSA, P-256 and P-384 can");
}

function generateKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(p256, true, ["sign", "verify"]);
}

/** The PEM text with a final line break, because such files are concatenated. */
function textOf(certificate: X509.X509Certificate): string {
  return `${certificate.toString("pem")}\n`;
}

function pemOf(key: webcrypto.CryptoKey): string {
  return KeyObject.from(key).export({ type: "pkcs8", format: "pem" }).toString();
}

function validityOf(days: number, backdateMs = clockSkewMs): Validity {
  if (!Number.isInteger(days) || days < 1 || days > daysMax) {
    throw new RangeError(`a certificate is valid for 1 to ${daysMax} days, not ${days}`);
  }
  const now = Date.now();
  return { notBefore: new Date(now - backdateMs), notAfter: new Date(now + days * dayMs) };
}

/**
 * X.509 limits a common name to 64 characters. The object form keeps it literal: in a string, the package interprets
 * `#`, `"` and `\`.
 */
function commonName(name: string): X509.JsonNameParams {
  if (!/^[^\p{C}]{1,64}$/u.test(name)) {
    throw new RangeError(
      `a certificate's name has 1 to 64 printable characters: ${JSON.stringify(name)} cannot be one`,
    );
  }
  return [{ CN: [{ utf8String: name }] }];
}

async function loadEncoder(): Promise<typeof X509> {
  // The package's decorators need this global, and fail to load without it.
  await import("reflect-metadata");
  return import("@peculiar/x509");
}
