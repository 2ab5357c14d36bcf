/**
 * @module
 * Why a TLS connection is not made, in words.
 */

import type { TLSSocket } from "node:tls";

/** By the codes that Node.js gives to OpenSSL's verdicts. Each follows the words "the certificate of …". */
const faults: ReadonlyMap<string, string> = new Map([
  ["CERT_HAS_EXPIRED", "has expired: renew it"],
  ["CERT_NOT_YET_VALID", "is not valid yet: compare the clocks of both machines"],
  ["INVALID_PURPOSE", "is made for another use: it needs the extended key usages of a server and of a client"],
  ["CERT_REVOKED", "is revoked"],
]);

/** Of the other end's certificate, once the handshake is done. */
export function certificateFaultOf(socket: TLSSocket): string | undefined {
  if (socket.authorized) return undefined;
  if (socket.getPeerX509Certificate() === undefined) return "is missing";
  // Its type says Error, and it is the code.
  const code = String(socket.authorizationError);
  return faults.get(code) ?? `is not signed by an authority that is accepted (${code})`;
}

/** OpenSSL's own sentence, without the place in its source that the message has around it. */
export function handshakeFaultOf(error: Error): string {
  return "reason" in error && typeof error.reason === "string" ? error.reason : error.message;
}
