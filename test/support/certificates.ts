/**
 * @module
 * Certificates for tests: expired ones, chains, any names. The DER is encoded here, so that the code that reads and
 * checks certificates is not tested against itself.
 */

import { createPublicKey, generateKeyPairSync, type KeyObject, randomBytes, sign, X509Certificate } from "node:crypto";
import { isIPv4 } from "node:net";

export interface TestCertificate {
  readonly name: string;
  readonly privateKey: KeyObject;
  readonly certificate: X509Certificate;
  /** PEM. */
  readonly cert: string;
  readonly key: string;
}

export interface CertificateSpec {
  readonly name: string;
  /** Without an issuer, the certificate is self-signed. */
  readonly issuer?: TestCertificate;
  readonly isAuthority?: boolean;
  /** Host names and IPv4 addresses. */
  readonly hosts?: readonly string[];
  readonly uris?: readonly string[];
  /** Extended key usages. Default: those of servers and of clients. */
  readonly usages?: readonly string[];
  /** Days from now; negative ones are in the past. */
  readonly fromDays?: number;
  readonly toDays?: number;
  /** Reuses the key of another certificate. */
  readonly privateKey?: KeyObject;
}

const bothUsages = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];
const dayMs = 86_400_000;
const ecdsaWithSha256 = sequence(oid("1.2.840.10045.4.3.2"));

export function makeCertificate(spec: CertificateSpec): TestCertificate {
  const { name, issuer, fromDays = -1, toDays = 30 } = spec;
  const privateKey = spec.privateKey ?? generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
  const body = sequence(
    tagged(0xa0, tagged(0x02, Buffer.from([2]))),
    tagged(0x02, Buffer.concat([Buffer.from([1]), randomBytes(8)])),
    ecdsaWithSha256,
    nameOf(issuer?.name ?? name),
    sequence(timeOf(fromDays), timeOf(toDays)),
    nameOf(name),
    createPublicKey(privateKey).export({ type: "spki", format: "der" }),
    tagged(0xa3, sequence(...extensionsOf(spec))),
  );
  const signature = sign("sha256", body, issuer?.privateKey ?? privateKey);
  const certificate = new X509Certificate(
    sequence(body, ecdsaWithSha256, tagged(0x03, Buffer.concat([Buffer.from([0]), signature]))),
  );
  const key = String(privateKey.export({ type: "pkcs8", format: "pem" }));
  return { name, privateKey, certificate, cert: String(certificate), key };
}

export function makeCa(name = "test authority"): TestCertificate {
  return makeCertificate({ name, isAuthority: true, toDays: 3650 });
}

/** A certificate as cluster nodes have it: valid as client and server, for this machine. */
export function makeNodeCertificate(issuer: TestCertificate, id: string, toDays = 30): TestCertificate {
  const uris = [`balsa://node/${encodeURIComponent(id)}`];
  return makeCertificate({ name: id, issuer, hosts: ["localhost", "127.0.0.1"], uris, toDays });
}

function extensionsOf({
  isAuthority = false,
  hosts = [],
  uris = [],
  usages = bothUsages,
}: CertificateSpec): readonly Buffer[] {
  const names = [
    ...hosts.map((host) =>
      isIPv4(host) ? tagged(0x87, Buffer.from(host.split(".").map(Number))) : tagged(0x82, Buffer.from(host)),
    ),
    ...uris.map((uri) => tagged(0x86, Buffer.from(uri))),
  ];
  return [
    extension("2.5.29.19", sequence(...(isAuthority ? [tagged(0x01, Buffer.from([0xff]))] : []))),
    ...(isAuthority ? [] : [extension("2.5.29.37", sequence(...usages.map(oid)))]),
    ...(names.length === 0 ? [] : [extension("2.5.29.17", sequence(...names))]),
  ];
}

function extension(id: string, value: Buffer): Buffer {
  return sequence(oid(id), tagged(0x04, value));
}

function nameOf(name: string): Buffer {
  return sequence(tagged(0x31, sequence(oid("2.5.4.3"), tagged(0x0c, Buffer.from(name)))));
}

function timeOf(days: number): Buffer {
  const text = new Date(Date.now() + days * dayMs).toISOString().replace(/\.\d+|[-:T]/g, "");
  return tagged(0x18, Buffer.from(text));
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return tagged(0x30, Buffer.concat(parts));
}

function tagged(tag: number, value: Buffer): Buffer {
  const { length } = value;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...size]), value]);
}

function oid(text: string): Buffer {
  const [first = 0, second = 0, ...rest] = text.split(".").map(Number);
  return tagged(0x06, Buffer.from([first * 40 + second, ...rest.flatMap(base128)]));
}

function base128(value: number): readonly number[] {
  const digits = [value & 0x7f];
  for (let left = value >> 7; left > 0; left >>= 7) digits.unshift((left & 0x7f) | 0x80);
  return digits;
}
