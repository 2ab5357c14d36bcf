/**
 * @module
 * A certificate, its key and the authorities that others are checked against: from files to what TLS takes.
 */

import { type KeyObject, X509Certificate } from "node:crypto";
import { stat } from "node:fs/promises";
import { isIP } from "node:net";
import { createSecureContext } from "node:tls";
import { StartError } from "../errors/balsa-error.ts";
import { isError, messageOf } from "../errors/caught.ts";
import { endMsOf, inOrder, topOf } from "./chain.ts";
import { type PemContents, readPem } from "./pem.ts";
import { nameOf, type PemSource, pathOf, readSource } from "./source.ts";
import { type TlsRole, trialFaultOf } from "./trial-handshake.ts";

/** Paths, or what such files hold. */
export interface CredentialFiles {
  /** The certificate, with those between it and its authority. */
  readonly cert: PemSource;
  readonly key: PemSource;
  /** Authorities whose certificates are accepted from others. */
  readonly ca?: PemSource;
}

/** PEM. Plain data, so that it may go to a thread. */
export interface Credentials {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
}

/** Credentials, and what their owner should know of them. */
export interface InspectedCredentials {
  readonly credentials: Credentials;
  /** From when to when others accept the certificate, in milliseconds since 1970. */
  readonly startMs: number;
  readonly endMs: number;
  /** Why the certificate cannot work, whatever the date and the trusted CAs are. It is also among the warnings. */
  readonly fault: string | undefined;
  /** Sentences. */
  readonly warnings: readonly string[];
}

const readableByOthers = 0o004;

/**
 * Reads and checks the files. Throws a StartError that names the file and the cause.
 *
 * A certificate that has ended is given as well: a node that did not start for it would be missing in its cluster, and
 * takes up a new one while it runs.
 */
export async function readCredentials(files: CredentialFiles): Promise<Credentials> {
  return (await inspectCredentials(files, [])).credentials;
}

/** As `readCredentials`, and tries the certificate in each of the roles. */
export async function inspectCredentials(
  files: CredentialFiles,
  roles: readonly TlsRole[] = ["server"],
): Promise<InspectedCredentials> {
  const certFile = await readSource(files.cert, "certificate");
  const keyFile = files.key === files.cert ? certFile : await readSource(files.key, "key");
  const key = keyIn(keyFile, files);
  const leaf = leafIn(certFile, key, files);
  const authorities = files.ca === undefined ? [] : authoritiesIn(await readSource(files.ca, "authority"), files.ca);
  const others = certFile.certificates.filter((certificate) => certificate !== leaf);
  const credentials = {
    cert: inOrder(leaf, others).map(String).join(""),
    key: String(key.export({ type: "pkcs8", format: "pem" })),
    ...(files.ca === undefined ? {} : { ca: authorities.map(String).join("") }),
  };
  requireUsable(credentials, files);
  const startMs = Date.parse(leaf.validFrom);
  const endMs = endMsOf(leaf, [...others, ...authorities]);
  const name = nameOf(files.cert, "certificate");
  const failure = await trialFaultOf({ ...credentials, ca: String(topOf(leaf, others)) }, roles);
  const faults = failure === undefined ? [] : [`${name}: ${failure}`];
  const warnings = [...(await exposureOf(files.key)), ...faults, ...validityOf(startMs, endMs, name)];
  return { credentials, startMs, endMs, fault: faults[0], warnings };
}

/** The DNS names of the certificate, in lower case. A wildcard is none: it holds for names that nobody has thought of. */
export function dnsNamesOf({ cert }: Pick<Credentials, "cert">): readonly string[] {
  const names = new X509Certificate(cert).subjectAltName?.split(", ") ?? [];
  return names.flatMap((name) => /^DNS:([\w.-]+)$/.exec(name)?.[1]?.toLowerCase() ?? []);
}

/** When others stop to accept the certificate, in milliseconds since 1970. */
export function endMsOfCredentials({ cert, ca = "" }: Credentials): number {
  const [leaf, ...others] = readPem(Buffer.from(cert + ca)).certificates;
  if (leaf === undefined) throw new RangeError("these credentials hold no certificate");
  return endMsOf(leaf, others);
}

/** Whether clients that ask for this host, a name or an IP address without brackets, accept the certificate there. */
export function isForHost({ cert }: Pick<Credentials, "cert">, host: string): boolean {
  const leaf = new X509Certificate(cert);
  return (isIP(host) === 0 ? leaf.checkHost(host) : leaf.checkIP(host)) !== undefined;
}

function keyIn({ keys, certificates }: PemContents, files: CredentialFiles): KeyObject {
  const [key, ...more] = keys;
  const name = nameOf(files.key, "key");
  if (key === undefined) {
    throw new StartError(
      certificates.length > 0
        ? `${name}: it holds a certificate and no private key; are the files of the certificate and the key swapped?`
        : `${name}: it holds no private key`,
    );
  }
  if (more.length > 0) throw new StartError(`${name}: it holds ${keys.length} private keys, and one is needed`);
  return key;
}

/** The certificate that belongs to the key, wherever it stands in its file. */
function leafIn({ certificates, keys }: PemContents, key: KeyObject, files: CredentialFiles): X509Certificate {
  const name = nameOf(files.cert, "certificate");
  if (certificates.length === 0) {
    throw new StartError(
      keys.length > 0
        ? `${name}: it holds a private key and no certificate; are the files of the certificate and the key swapped?`
        : `${name}: it holds no certificate`,
    );
  }
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf !== undefined) return leaf;
  throw new StartError(`${nameOf(files.key, "key")}: this key does not belong to the certificate in ${name}`);
}

/** OpenSSL refuses keys and signatures that are too weak. */
function requireUsable(credentials: Credentials, files: CredentialFiles): void {
  try {
    createSecureContext(credentials);
  } catch (cause) {
    const reason = isError(cause) && "reason" in cause ? String(cause.reason) : messageOf(cause);
    const ca = files.ca === undefined ? "" : `, or ${nameOf(files.ca, "authority")}`;
    throw new StartError(`${nameOf(files.cert, "certificate")}${ca}: TLS cannot use it (${reason})`, { cause });
  }
}

function authoritiesIn({ certificates }: PemContents, source: PemSource): readonly X509Certificate[] {
  if (certificates.length > 0) return certificates;
  throw new StartError(`${nameOf(source, "authority")}: it holds no certificate of an authority`);
}

/** Windows has no such rights. */
async function exposureOf(source: PemSource): Promise<readonly string[]> {
  const path = pathOf(source);
  if (path === undefined || process.platform === "win32") return [];
  const { mode } = await stat(path);
  return (mode & readableByOthers) === 0
    ? []
    : [`${path}: every user of this machine can read this private key; restrict it: chmod 600 ${path}`];
}

function validityOf(startMs: number, endMs: number, name: string): readonly string[] {
  const nowMs = Date.now();
  if (endMs <= nowMs) return [`${name}: this certificate ended on ${dayOf(endMs)}, and others refuse it; renew it`];
  if (startMs <= nowMs) return [];
  return [
    `${name}: this certificate begins on ${dayOf(startMs)}, and others refuse it until then; is the clock right?`,
  ];
}

/** As `2026-12-20`, in UTC. */
export function dayOf(milliseconds: number): string {
  return new Date(milliseconds).toISOString().slice(0, 10);
}
