/**
 * @module
 * Parses key and certificate files: PEM with any line endings, or DER.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import { StartError } from "../errors/balsa-error.ts";
import { messageOf } from "../errors/caught.ts";
import { fileErrorReason, pathForMessage } from "../errors/secret.ts";
import { decoderFor } from "../text/decode.ts";
import { describeSource, type PemSource, pathOf } from "./source.ts";

/** What one file holds. */
export interface PemContents {
  readonly certificates: readonly X509Certificate[];
  readonly keys: readonly KeyObject[];
}

/** Its message describes the file without naming it. */
export class PemError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "PemError";
  }
}

/** A block's body cannot contain five dashes, so matching takes linear time, even with many unterminated blocks. */
const blockForm = /-----BEGIN ([A-Z0-9 ]{1,64})-----((?:[^-]|-(?!----))*)-----END \1-----/g;
/** Node's name for a key's format, by the label of its PEM block. */
const keyForms: Readonly<Record<string, "pkcs8" | "pkcs1" | "sec1">> = {
  "PRIVATE KEY": "pkcs8",
  "RSA PRIVATE KEY": "pkcs1",
  "EC PRIVATE KEY": "sec1",
};
const certificateLabels: ReadonlySet<string> = new Set(["CERTIFICATE", "X509 CERTIFICATE"]);
/** A DER document is a sequence. */
const derSequence = 0x30;

const encryptedAdvice =
  "the key is encrypted, and nobody can type its passphrase when a node restarts; " +
  "store it without one: openssl pkey -in FILE -out NEWFILE";

/** Throws a PemError. */
export function readPem(bytes: Buffer): PemContents {
  if (bytes.length === 0) throw new PemError("the file is empty");
  if (bytes[0] === derSequence) return readDer(bytes);
  const blocks = [...textOf(bytes).matchAll(blockForm)];
  if (blocks.length === 0)
    throw new PemError("it holds neither PEM (-----BEGIN …) nor DER; PEM is UTF-8, or UTF-16 with a byte order mark");
  const certificates: X509Certificate[] = [];
  const keys: KeyObject[] = [];
  for (const [, label = "", body = ""] of blocks) {
    if (label === "ENCRYPTED PRIVATE KEY" || /^\s*Proc-Type:.*ENCRYPTED/m.test(body))
      throw new PemError(encryptedAdvice);
    const der = Buffer.from(body, "base64");
    const form = keyForms[label];
    if (certificateLabels.has(label)) certificates.push(certificateOf(der, certificates.length + 1));
    else if (form !== undefined) keys.push(keyOf(der, form));
    else if (label === "OPENSSH PRIVATE KEY") throw new PemError("it is a key of SSH, which TLS cannot use");
    else if (label === "CERTIFICATE REQUEST" || label === "NEW CERTIFICATE REQUEST")
      throw new PemError("it is a request for a certificate: a CA has to sign it first");
    else if (label === "PKCS7") throw new PemError(`it is PKCS#7; convert it: openssl pkcs7 -print_certs -in FILE`);
  }
  return { certificates, keys };
}

/**
 * Invalid bytes are allowed, because only the blocks are read: above them, `openssl pkcs12` writes names in Latin-1. A
 * file made from an environment variable may contain escaped line breaks.
 */
function textOf(bytes: Buffer): string {
  return decoderFor(bytes, { fatal: false }).decode(bytes).replaceAll("\\r", "").replaceAll("\\n", "\n");
}

function certificateOf(der: Buffer, number: number): X509Certificate {
  try {
    return new X509Certificate(der);
  } catch (cause) {
    throw new PemError(`certificate ${number} in it is damaged (${messageOf(cause)})`);
  }
}

function keyOf(der: Buffer, type: "pkcs8" | "pkcs1" | "sec1"): KeyObject {
  try {
    return createPrivateKey({ key: der, format: "der", type });
  } catch (cause) {
    throw new PemError(`the key in it is damaged (${messageOf(cause)})`);
  }
}

/** Parses one DER certificate or key. DER has no label, so each format is tried. */
function readDer(bytes: Buffer): PemContents {
  const certificate = orNull(() => new X509Certificate(bytes));
  if (certificate !== null) return { certificates: [certificate], keys: [] };
  for (const type of ["pkcs8", "pkcs1", "sec1"] as const) {
    const key = orNull(() => createPrivateKey({ key: bytes, format: "der", type }));
    if (key !== null) return { certificates: [], keys: [key] };
  }
  throw new PemError(
    "it is binary, and neither a certificate nor a key without a passphrase; " +
      "convert a .pfx or .p12 file: openssl pkcs12 -nodes -in FILE -out NEWFILE",
  );
}

function orNull<T>(make: () => T): T | null {
  try {
    return make();
  } catch {
    return null;
  }
}

const fileBytesMax = 4 * 1024 * 1024;

/** Throws a StartError that names the source and the cause. */
export async function readSource(source: PemSource, what: string): Promise<PemContents> {
  try {
    return readPem(await bytesOf(source));
  } catch (cause) {
    const path = pathOf(source);
    const reason = fileErrorReason(cause);
    if (path === undefined || reason === undefined)
      throw new StartError(`${describeSource(source, what)}: ${messageOf(cause)}`, { cause });
    // Without the cause, which repeats the value.
    const name = pathForMessage(path);
    throw new StartError(`${name === path ? name : `the path of the ${what} ${name}`}: ${reason}`);
  }
}

async function bytesOf(source: PemSource): Promise<Buffer> {
  const path = pathOf(source);
  if (path === undefined) return Buffer.from(source);
  const found = await stat(path);
  if (found.isDirectory()) throw new PemError("it is a directory");
  if (found.isCharacterDevice() || found.size > fileBytesMax) {
    throw new PemError("it holds neither keys nor certificates");
  }
  return await readFile(path);
}
