/**
 * @module
 * The directory that holds a CA and its certificates: `ca.crt`, `node-n1.crt`, `client-ci.crt`, and their keys.
 */

import { X509Certificate } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";
import { isError } from "../../base/errors/caught.ts";
import type { KeyPair } from "../../base/tls/certificate-authority.ts";
import { renameDurably, syncParents } from "../../storage/disk/files.ts";
import { followLinks } from "../args/file-name.ts";

export interface PairFiles {
  readonly cert: string;
  readonly key: string;
}

/** The prefixes keep a node id or a client name from colliding with another kind of file. */
export function pairFilesOf(dir: string, kind: "ca" | `node-${string}` | `client-${string}`): PairFiles {
  return { cert: join(dir, `${kind}.crt`), key: join(dir, `${kind}.key`) };
}

export async function readCertificateAuthority(dir: string): Promise<KeyPair> {
  const files = pairFilesOf(dir, "ca");
  const certificate = await readTextIfExists(files.cert);
  const key = await readTextIfExists(files.key);
  if (certificate !== undefined && key !== undefined) return { certificate, key };
  const missing = certificate === undefined ? files.cert : files.key;
  throw new StartError(`${missing} does not exist: balsa cert init creates a CA, and --dir names where one is`);
}

/** Returns the key's path if it exists, else the certificate's path if that exists. */
export async function firstExisting({ cert, key }: PairFiles): Promise<string | undefined> {
  for (const path of [key, cert]) if ((await readTextIfExists(path)) !== undefined) return path;
  return undefined;
}

/** Returns the DNS names and IP addresses in a node certificate. Empty if the file is missing. */
export async function hostsIn(cert: string): Promise<readonly string[]> {
  const text = await readTextIfExists(cert);
  return text === undefined ? [] : hostsOf(new X509Certificate(text));
}

export function hostsOf(certificate: X509Certificate): readonly string[] {
  const names = certificate.subjectAltName?.split(", ") ?? [];
  return names.flatMap((name) => /^(?:DNS|IP Address):(.+)$/.exec(name)?.[1] ?? []);
}

/**
 * The key is readable only by its owner at all times. Each file is replaced atomically, and links to it are preserved.
 * Durable when it resolves.
 */
export async function writePair(files: PairFiles, { certificate, key }: KeyPair): Promise<void> {
  await mkdir(dirname(files.cert), { recursive: true });
  await syncParents(dirname(files.cert));
  const parts = [
    { path: followLinks(files.key), text: key, mode: 0o600 },
    { path: followLinks(files.cert), text: certificate, mode: 0o644 },
  ];
  const written: string[] = [];
  try {
    for (const { path, text, mode } of parts) {
      const part = `${path}.new`;
      await rm(part, { force: true });
      await writeFile(part, text, { flag: "wx", mode, flush: true });
      written.push(part);
    }
    for (const { path } of parts) await renameDurably(`${path}.new`, path);
  } finally {
    for (const part of written) await rm(part, { force: true });
  }
}

/** Undefined when there is no such file. */
async function readTextIfExists(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, "utf8");
  } catch (cause) {
    if (isError(cause) && "code" in cause && cause.code === "ENOENT") return undefined;
    throw cause;
  }
}
