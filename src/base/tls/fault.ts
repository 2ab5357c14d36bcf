/**
 * @module
 * Messages for failed TLS connections.
 */

import type { TLSSocket } from "node:tls";

/** Messages by Node's code for OpenSSL's verification error. Each follows the words "the certificate of …". */
const faults: ReadonlyMap<string, string> = new Map([
  ["CERT_HAS_EXPIRED", "has expired: renew it"],
  ["CERT_NOT_YET_VALID", "is not valid yet: compare the clocks of both machines"],
  ["INVALID_PURPOSE", "is made for another use: it needs the extended key usages of a server and of a client"],
  ["CERT_REVOKED", "is revoked"],
]);

/** What is wrong with the other end's certificate, after the handshake; undefined if it is valid. */
export function certificateFaultOf(socket: TLSSocket): string | undefined {
  if (socket.authorized) return undefined;
  if (socket.getPeerX509Certificate() === undefined) return "is missing";
  // The type says Error, but the value is the code.
  const code = String(socket.authorizationError);
  return faults.get(code) ?? `is not signed by a trusted CA (${code})`;
}

/** OpenSSL's reason, without the source location that the full message includes. */
export function handshakeFaultOf(error: Error): string {
  return "reason" in error && typeof error.reason === "string" ? error.reason : error.message;
}
