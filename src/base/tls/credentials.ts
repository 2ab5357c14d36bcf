/**
 * @module
 * Loads and validates TLS credentials: a certificate, its key, and the CAs that verify the other end.
 */

import { type KeyObject, X509Certificate } from "node:crypto";
import { stat } from "node:fs/promises";
import { isIP } from "node:net";
import { createSecureContext } from "node:tls";
import { StartError } from "../errors/balsa-error.ts";
import { isError, messageOf } from "../errors/caught.ts";
import { shellWord } from "../errors/shell-word.ts";
import { expiryMsOf, inOrder, topOf } from "./chain.ts";
import { type PemContents, readPem, readSource } from "./pem.ts";
import { describeSource, type PemSource, pathOf } from "./source.ts";
import { type TlsRole, trialFaultOf } from "./trial-handshake.ts";

/** Each field is a path or a file's content. */
export interface CredentialFiles {
  /** The certificate, with its intermediates. */
  readonly cert: PemSource;
  readonly key: PemSource;
  /** The CAs that verify the other end's certificate. */
  readonly ca?: PemSource;
}

/** PEM strings: plain data that can be sent to another thread. */
export interface Credentials {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
  /** The CAs whose certificates the port for etcd's clients requires. No other port trusts them. */
  readonly etcdClientCa?: string;
  /** Whether a node certificate is valid for every node id. `auto` generates ids, which no file can name. */
  readonly admitsAnyNode?: boolean;
  /** Whether they were derived from the cluster's secret. */
  readonly isFromSecret?: true;
}

/** Credentials, with their validity and any problems. */
export interface InspectedCredentials {
  readonly credentials: Credentials;
  /** The certificate's validity period, in milliseconds since 1970. */
  readonly startMs: number;
  readonly endMs: number;
  /** Why the certificate cannot work, whatever the date and the trusted CAs are. It is also among the warnings. */
  readonly fault: string | undefined;
  /** Messages for the log. */
  readonly warnings: readonly string[];
}

const readableByOthers = 0o004;

/**
 * Reads and checks the files, and tests the certificate in each of the roles. Throws a StartError that names the file and the cause.
 *
 * An expired certificate is accepted: otherwise the cluster would lack this node, which can reload a new one while it
 * runs.
 */
export async function inspectCredentials(
  files: CredentialFiles,
  roles: readonly TlsRole[] = ["server"],
): Promise<InspectedCredentials> {
  const certFile = await readSource(files.cert, "certificate");
  const keyFile = files.key === files.cert ? certFile : await readSource(files.key, "key");
  const key = keyIn(keyFile, files);
  const leaf = leafIn(certFile, key, files);
  const cas = files.ca === undefined ? [] : casIn(await readSource(files.ca, "CA"), files.ca);
  const others = certFile.certificates.filter((certificate) => certificate !== leaf);
  const credentials = {
    cert: inOrder(leaf, others).map(String).join(""),
    key: String(key.export({ type: "pkcs8", format: "pem" })),
    ...(files.ca === undefined ? {} : { ca: cas.map(String).join("") }),
  };
  requireUsable(credentials, files);
  const startMs = Date.parse(leaf.validFrom);
  const endMs = expiryMsOf(leaf, [...others, ...cas]);
  const name = describeSource(files.cert, "certificate");
  const failure = await trialFaultOf({ ...credentials, ca: String(topOf(leaf, others)) }, roles);
  const faults = failure === undefined ? [] : [`${name}: ${failure}`];
  const warnings = [...(await permissionWarningsOf(files.key)), ...faults, ...validityWarningsOf(startMs, endMs, name)];
  return { credentials, startMs, endMs, fault: faults[0], warnings };
}

/** The certificates of a CA file, as PEM. Throws a StartError that names the file and the cause. */
export async function readCas(source: PemSource): Promise<string> {
  return casIn(await readSource(source, "CA"), source)
    .map(String)
    .join("");
}

/** The certificate's DNS names, in lower case. Wildcards are left out, because they match unintended names. */
export function dnsNamesOf({ cert }: Pick<Credentials, "cert">): readonly string[] {
  const names = new X509Certificate(cert).subjectAltName?.split(", ") ?? [];
  return names.flatMap((name) => /^DNS:([\w.-]+)$/.exec(name)?.[1]?.toLowerCase() ?? []);
}

/** When the certificate's chain expires, in milliseconds since 1970. */
export function expiryMsOfCredentials({ cert, ca = "" }: Credentials): number {
  const [leaf, ...others] = readPem(Buffer.from(cert + ca)).certificates;
  if (leaf === undefined) throw new RangeError("these credentials hold no certificate");
  return expiryMsOf(leaf, others);
}

/** Whether the certificate is valid for this host: a name, or an IP address without brackets. */
export function isForHost({ cert }: Pick<Credentials, "cert">, host: string): boolean {
  const leaf = new X509Certificate(cert);
  return (isIP(host) === 0 ? leaf.checkHost(host) : leaf.checkIP(host)) !== undefined;
}

function keyIn({ keys, certificates }: PemContents, files: CredentialFiles): KeyObject {
  const [key, ...more] = keys;
  const name = describeSource(files.key, "key");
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

/** The certificate that matches the key, at any position in its file. */
function leafIn({ certificates, keys }: PemContents, key: KeyObject, files: CredentialFiles): X509Certificate {
  const name = describeSource(files.cert, "certificate");
  if (certificates.length === 0) {
    throw new StartError(
      keys.length > 0
        ? `${name}: it holds a private key and no certificate; are the files of the certificate and the key swapped?`
        : `${name}: it holds no certificate`,
    );
  }
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf !== undefined) return leaf;
  throw new StartError(`${describeSource(files.key, "key")}: this key does not belong to the certificate in ${name}`);
}

/** OpenSSL rejects keys and signatures that are too weak. */
function requireUsable(credentials: Credentials, files: CredentialFiles): void {
  try {
    createSecureContext(credentials);
  } catch (cause) {
    const reason = isError(cause) && "reason" in cause ? String(cause.reason) : messageOf(cause);
    const ca = files.ca === undefined ? "" : `, or ${describeSource(files.ca, "CA")}`;
    throw new StartError(`${describeSource(files.cert, "certificate")}${ca}: TLS cannot use it (${reason})`, { cause });
  }
}

function casIn({ certificates }: PemContents, source: PemSource): readonly X509Certificate[] {
  if (certificates.length > 0) return certificates;
  throw new StartError(`${describeSource(source, "CA")}: it holds no CA certificate`);
}

/** Warns if the key file is world-readable. Windows has no such permission bits. */
async function permissionWarningsOf(source: PemSource): Promise<readonly string[]> {
  const path = pathOf(source);
  if (path === undefined || process.platform === "win32") return [];
  const { mode } = await stat(path);
  return (mode & readableByOthers) === 0
    ? []
    : [`${path}: every user of this machine can read this private key; restrict it: chmod 600 ${shellWord(path)}`];
}

function validityWarningsOf(startMs: number, endMs: number, name: string): readonly string[] {
  const nowMs = Date.now();
  if (endMs <= nowMs)
    return [`${name}: this certificate expired on ${formatDay(endMs)}, and others reject it; renew it`];
  if (startMs <= nowMs) return [];
  return [
    `${name}: this certificate becomes valid on ${formatDay(startMs)}, and others reject it until then; is the clock right?`,
  ];
}

/** Formats a date as `2026-12-20`, in UTC. */
export function formatDay(milliseconds: number): string {
  return new Date(milliseconds).toISOString().slice(0, 10);
}
