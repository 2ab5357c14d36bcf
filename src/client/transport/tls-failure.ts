/**
 * @module
 * Turns OpenSSL's error codes for a failed TLS connection into messages with advice.
 */

import { isPlainResponse } from "../../base/errors/plain-response.ts";
import { isObject } from "../../base/json/object.ts";

export const untrustedCaCodes: ReadonlySet<string> = new Set([
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "CERT_SIGNATURE_FAILURE",
  "CERT_UNTRUSTED",
]);

const byCode: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED:
    "the certificate of the node or of its CA has expired: renew it, or set the clock of this machine right",
  CERT_NOT_YET_VALID: "the certificate of the node or of its CA is not valid yet: is the clock of this machine right?",
  INVALID_PURPOSE: "the certificate of the node is one for clients: the node needs its own",
};

/** The message for a failed TLS connection; undefined if TLS is not the cause. */
export function tlsFailureOf(error: Error, host: string, usesSecret = false): string | undefined {
  const code = "code" in error ? String(error.code) : "";
  if (usesSecret && untrustedCaCodes.has(code))
    return "the certificate of the node is not from this secret: the node has another secret, or none";
  if (untrustedCaCodes.has(code))
    return "the certificate of the node is from a CA that is not trusted here: trust the cluster's CA (ca.crt)";
  if (Object.hasOwn(byCode, code)) return byCode[code];
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return `the certificate of the node is not for ${host}${namesIn(error)}: connect with one of its names, or add this one to it`;
  }
  if (isPlainResponse(error))
    return `this port speaks plain HTTP and no TLS: ${usesSecret ? "the node has no secret" : "its endpoint begins with http://"}`;
  if (isClientCertificateRejected(error)) return "the node rejects the certificate of this client, or requires one";
  return error.message.startsWith("Client network socket disconnected before secure TLS")
    ? "the connection ended before TLS had begun"
    : undefined;
}

/** Whether the node aborted the handshake over the client's certificate. It has then read no request. */
export function isClientCertificateRejected(error: Error): boolean {
  return /\balert (?:bad certificate|certificate|unknown ca|access denied|unsupported certificate)/.test(error.message);
}

/** Whether the response to a plain HTTP request is a TLS alert. */
export function isTlsResponse(error: Error): boolean {
  const packet: unknown = "rawPacket" in error ? error.rawPacket : undefined;
  return typeof packet === "object" && packet !== null && "0" in packet && packet[0] === alertRecord;
}

const alertRecord = 21;

/** The names that the certificate does cover: `, but for localhost, 10.0.0.1`. */
function namesIn(error: Error): string {
  const certificate: unknown = "cert" in error ? error.cert : undefined;
  if (!isObject(certificate) || !("subjectaltname" in certificate)) return "";
  const names = String(certificate.subjectaltname).matchAll(/\b(?:DNS|IP Address):([^\s,"]+)/g);
  const found = [...names].map(([, name]) => name).slice(0, 10);
  return found.length === 0 ? "" : `, but for ${found.join(", ")}`;
}
