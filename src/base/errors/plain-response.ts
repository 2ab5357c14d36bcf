/**
 * @module
 * Recognizes OpenSSL's errors for a plain response to a TLS handshake.
 */

import { messageOf } from "./caught.ts";

const plainResponse = /wrong version number|packet length too long|record layer failure|unknown protocol/;

/** Whether a TLS request failed because the other end does not speak TLS. */
export function isPlainResponse(cause: unknown): boolean {
  return plainResponse.test(messageOf(cause));
}
