/**
 * @module
 * Certificates as an operator's own CA issues them, rather than `balsa cert`.
 */

import "reflect-metadata";
import { createPrivateKey, KeyObject, webcrypto } from "node:crypto";
import {
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type JsonGeneralNames,
  SubjectAlternativeNameExtension,
  X509Certificate,
  X509CertificateGenerator,
} from "@peculiar/x509";
import type { KeyPair } from "../../../../src/base/tls/certificate-authority.ts";

const algorithm = { name: "ECDSA", namedCurve: "P-256" } as const;
const hourMs = 3_600_000;

/** Valid for an hour before and after now, unless `endMs` says otherwise. */
export async function foreignCertificate(
  authority: KeyPair,
  names: JsonGeneralNames,
  endMs: number = Date.now() + hourMs,
): Promise<KeyPair> {
  const der = createPrivateKey(authority.key).export({ type: "pkcs8", format: "der" });
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const certificate = await X509CertificateGenerator.create(
    {
      notBefore: new Date(endMs - 2 * hourMs),
      notAfter: new Date(endMs),
      subject: "CN=a machine",
      issuer: new X509Certificate(authority.certificate).subjectName,
      publicKey: keys.publicKey,
      signingKey: await webcrypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]),
      extensions: [
        new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
        new SubjectAlternativeNameExtension(names),
      ],
    },
    webcrypto,
  );
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }).toString();
  return { certificate: certificate.toString("pem"), key };
}
