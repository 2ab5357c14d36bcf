/**
 * @module
 * `balsa cert show`: describes the certificates in a file or a directory. It never prints a key.
 */

import type { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, statSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { expiringMsOf } from "../../base/tls/chain.ts";
import { nodeIdOf } from "../../base/tls/node-identity.ts";
import { readPem } from "../../base/tls/pem.ts";
import { isStream, readSmallFile } from "../args/file-name.ts";
import type { Flags } from "../args/resolve.ts";
import { listingOutputOf, printNotice, textFlag } from "../io/open-client.ts";
import { print, printRows } from "../io/print.ts";
import { printRecord } from "../io/table.ts";
import { hostsOf, pairFilesOf } from "./cert-files.ts";

const dayMs = 86_400_000;
const serverAuth = "1.3.6.1.5.5.7.3.1";

export interface CertificateDescription {
  readonly file: string;
  /** A `server` certificate names no node. */
  readonly kind: "ca" | "node" | "server" | "client";
  /** A node's id, or else the subject. */
  readonly name: string;
  readonly hosts: readonly string[];
  readonly issuer: string;
  /** ISO 8601, as is `until`. */
  readonly from: string;
  readonly until: string;
  readonly daysLeft: number;
  readonly status: "valid" | "expiring" | "expired" | "not-yet-valid";
  /** SHA-256. */
  readonly fingerprint: string;
}

/** Returns the exit code: 1 if a file has no readable certificate. Throws a StartError if there is no file. */
export function showCertificates(argument: string | undefined, flags: Flags): number {
  const path = pathOf(argument, textFlag(flags, "dir") ?? "");
  const isDirectory = !isStream(path) && statSync(path).isDirectory();
  const found = (isDirectory ? certificateFilesIn(path) : [path]).map(describeFile);
  const certificates = found.flat();
  const output = listingOutputOf(flags);
  if (certificates.length === 0) return 1;
  if (output !== "table" || !process.stdout.isTTY) printRows(output, certificates, cellsOf);
  else if (isDirectory) printRows(output, certificates, summaryOf);
  else
    for (const [index, certificate] of certificates.entries()) {
      if (index > 0) print("");
      printRecord(cellsOf(certificate));
    }
  return found.some(({ length }) => length === 0) ? 1 : 0;
}

/** The argument is a path, or a name that `balsa cert` was given. */
function pathOf(argument: string | undefined, dir: string): string {
  const kinds = argument === "ca" ? (["ca"] as const) : ([`node-${argument}`, `client-${argument}`] as const);
  const paths = argument === undefined ? [dir] : [argument, ...kinds.map((kind) => pairFilesOf(dir, kind).cert)];
  const path = paths.find((each) => isStream(each) || existsSync(each));
  if (path !== undefined) return path;
  throw new StartError(`${paths[0]} does not exist: name a certificate's file, or its directory with --dir`);
}

function certificateFilesIn(dir: string): readonly string[] {
  const names = readdirSync(dir).filter((name) => name.endsWith(".crt"));
  if (names.length === 0) throw new StartError(`${dir} has no .crt file: name a file, or run balsa cert init`);
  return names.sort().map((name) => join(dir, name));
}

/** Reports a file without certificates, and returns none for it. */
function describeFile(file: string): readonly CertificateDescription[] {
  try {
    const { certificates, keys } = readPem(readSmallFile(file, "the certificate"));
    if (certificates.length === 0)
      printNotice(`${file}: it holds no certificate${keys.length > 0 ? ", only a key" : ""}`);
    return certificates.map((certificate) => describeCertificate(file, certificate, Date.now()));
  } catch (cause) {
    printNotice(`${file}: ${messageOf(cause)}`);
    return [];
  }
}

export function describeCertificate(file: string, certificate: X509Certificate, nowMs: number): CertificateDescription {
  const fromMs = Date.parse(certificate.validFrom);
  const untilMs = Date.parse(certificate.validTo);
  const nodeId = nodeIdOf({ subjectaltname: certificate.subjectAltName ?? "" });
  return {
    file,
    kind: nodeId === undefined ? kindOf(certificate) : "node",
    name: nodeId ?? nameOf(certificate.subject),
    // OpenSSL writes out the zeros of an IPv6 address.
    hosts: hostsOf(certificate).map((host) => (isIPv6(host) ? new URL(`http://[${host}]`).host.slice(1, -1) : host)),
    issuer: nameOf(certificate.issuer),
    from: new Date(fromMs).toISOString(),
    until: new Date(untilMs).toISOString(),
    daysLeft: Math.max(0, Math.floor((untilMs - nowMs) / dayMs)),
    status: statusOf(fromMs, untilMs, nowMs),
    fingerprint: certificate.fingerprint256,
  };
}

function kindOf(certificate: X509Certificate): CertificateDescription["kind"] {
  if (certificate.ca) return "ca";
  // Node.js calls the extended key usage `keyUsage`. A certificate without one may be used for anything.
  const usages: readonly string[] | undefined = certificate.keyUsage;
  return (usages?.includes(serverAuth) ?? true) ? "server" : "client";
}

/** The common name, or else all attributes. Node.js gives undefined for an empty name. */
function nameOf(attributes: string | undefined = ""): string {
  return /^CN=(.*)$/m.exec(attributes)?.[1] ?? attributes.replaceAll("\n", ",");
}

function statusOf(fromMs: number, untilMs: number, nowMs: number): CertificateDescription["status"] {
  if (nowMs > untilMs) return "expired";
  if (nowMs < fromMs) return "not-yet-valid";
  return untilMs - nowMs <= expiringMsOf(fromMs, untilMs) ? "expiring" : "valid";
}

function cellsOf(certificate: CertificateDescription): Readonly<Record<string, string>> {
  return { ...certificate, hosts: certificate.hosts.join(",") || "-", daysLeft: String(certificate.daysLeft) };
}

/** The fields that fit a terminal's line. */
function summaryOf(certificate: CertificateDescription): Readonly<Record<string, string>> {
  const { file, kind, name, status, until, hosts } = certificate;
  return { file, kind, name, status, until: until.slice(0, 10), hosts: hosts.join(",") || "-" };
}
