/**
 * @module
 * An expired, self-signed CA certificate.
 */

import { KeyObject, webcrypto } from "node:crypto";
import type { KeyPair } from "../../../src/base/tls/certificate-authority.ts";

export async function expiredPair(address: string): Promise<KeyPair> {
  await import("reflect-metadata");
  const { SubjectAlternativeNameExtension, X509CertificateGenerator } = await import("@peculiar/x509");
  const keys = await webcrypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, true, ["sign", "verify"]);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    ...{ name: "CN=expired", keys, notBefore: new Date("2020-01-01"), notAfter: new Date("2021-01-01") },
    extensions: [new SubjectAlternativeNameExtension([{ type: "ip", value: address }])],
  });
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }).toString();
  return { certificate: certificate.toString("pem"), key };
}
