/**
 * @module
 * Encodes and signs X.509 certificates (RFC 5280). The only module that imports the ASN.1 packages.
 */

import { createHash, createPublicKey, type KeyObject, randomBytes, sign, X509Certificate } from "node:crypto";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as x509 from "@peculiar/asn1-x509";

export interface AlternativeName {
  readonly kind: "dns" | "ip" | "uri";
  readonly value: string;
}

export interface CertificateSubject {
  readonly commonName: string;
  /** The private key. */
  readonly key: KeyObject;
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface EndEntity extends CertificateSubject {
  readonly alternativeNames: readonly AlternativeName[];
  /** Every end entity is also a client. */
  readonly isServer: boolean;
}

export interface Issuer {
  readonly certificate: X509Certificate;
  /** The private key: RSA or ECDSA. */
  readonly key: KeyObject;
}

const commonNameId = "2.5.4.3";
/** RFC 5758, section 3.2. */
const ecdsaWithSha256 = new x509.AlgorithmIdentifier({ algorithm: "1.2.840.10045.4.3.2" });
/** RFC 4055, section 5. */
const rsaWithSha256 = new x509.AlgorithmIdentifier({ algorithm: "1.2.840.113549.1.1.11", parameters: null });
const nameFields = { dns: "dNSName", ip: "iPAddress", uri: "uniformResourceIdentifier" } as const;

/** A self-signed CA that may sign only end entities, as PEM. */
export function encodeCa(subject: CertificateSubject): string {
  const usage = x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign;
  const body = createBody(subject, [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true, pathLenConstraint: 0 }), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(usage), true),
  ]);
  body.issuer = body.subject;
  return signBody(body, subject.key);
}

/** A certificate for TLS, as PEM. */
export function encodeEndEntity(subject: EndEntity, issuer: Issuer): string {
  const purposes = [...(subject.isServer ? [x509.id_kp_serverAuth] : []), x509.id_kp_clientAuth];
  const body = createBody(subject, [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: false }), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature), true),
    extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(purposes)),
  ]);
  const ca = AsnConvert.parse(issuer.certificate.raw, x509.Certificate).tbsCertificate;
  body.issuer = ca.subject;
  const caKeyId = ca.extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectKeyIdentifier);
  if (caKeyId !== undefined) {
    const keyIdentifier = AsnConvert.parse(caKeyId.extnValue, x509.KeyIdentifier);
    const authority = new x509.AuthorityKeyIdentifier({ keyIdentifier });
    body.extensions?.push(extension(x509.id_ce_authorityKeyIdentifier, authority));
  }
  const names = subject.alternativeNames.map(({ kind, value }) => new x509.GeneralName({ [nameFields[kind]]: value }));
  if (names.length > 0)
    body.extensions?.push(extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names)));
  return signBody(body, issuer.key);
}

/** The signed part of a certificate, without its issuer. Adds the identifier of the key to `extensions`. */
function createBody(subject: CertificateSubject, extensions: readonly x509.Extension[]): x509.TBSCertificate {
  const publicDer = createPublicKey(subject.key).export({ type: "spki", format: "der" });
  const publicKey = AsnConvert.parse(publicDer, x509.SubjectPublicKeyInfo);
  // Section 4.2.1.2, method 1.
  const keyId = createHash("sha1").update(new Uint8Array(publicKey.subjectPublicKey)).digest();
  const value = new x509.AttributeValue({ utf8String: subject.commonName });
  const commonName = new x509.AttributeTypeAndValue({ type: commonNameId, value });
  return new x509.TBSCertificate({
    version: x509.Version.v3,
    // The first byte makes the number positive, and its encoding the shortest.
    serialNumber: Uint8Array.of(1, ...randomBytes(16)).buffer,
    subject: new x509.Name([new x509.RelativeDistinguishedName([commonName])]),
    validity: new x509.Validity(subject),
    subjectPublicKeyInfo: publicKey,
    extensions: new x509.Extensions([
      ...extensions,
      extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(keyId)),
    ]),
  });
}

function extension(extnID: string, value: object, critical = false): x509.Extension {
  return new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });
}

function signBody(body: x509.TBSCertificate, key: KeyObject): string {
  body.signature = key.asymmetricKeyType === "rsa" ? rsaWithSha256 : ecdsaWithSha256;
  const signature = sign("sha256", new Uint8Array(AsnConvert.serialize(body)), key);
  const certificate = new x509.Certificate({
    tbsCertificate: body,
    signatureAlgorithm: body.signature,
    signatureValue: Uint8Array.from(signature).buffer,
  });
  return new X509Certificate(new Uint8Array(AsnConvert.serialize(certificate))).toString();
}
