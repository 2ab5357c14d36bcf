/**
 * @module
 * Reads request bodies, up to a size limit.
 */

import type { ByteBudget } from "../../../base/async/byte-budget.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { ErrorCode } from "../../../base/errors/codes.ts";
import { contentCodings } from "../../parse/content-coding.ts";
import { type HttpRequest, isStreamed } from "./message.ts";

/** The only transfer coding that Node.js decodes. */
const chunked = /^\s*chunked\s*$/i;
/** After a rejection, up to this much of the body is read and discarded, so that the client receives the response. */
const drainBytesMax = 16 * 1024 * 1024;

/**
 * Throws UNSUPPORTED_ENCODING for a compressed body: it would be stored without its encoding, so readers could not
 * interpret the bytes.
 */
export function requireIdentity({ headers }: HttpRequest): void {
  const encoding = headers["content-encoding"];
  if (encoding !== undefined && contentCodings(encoding).length > 0) {
    throw new BalsaError("UNSUPPORTED_ENCODING", "bodies are not decoded: Content-Encoding takes identity only");
  }
  const transfer = headers["transfer-encoding"];
  if (transfer === undefined || chunked.test(transfer)) return;
  throw new BalsaError("UNSUPPORTED_ENCODING", "bodies are not decoded: Transfer-Encoding takes chunked only");
}

/** Throws VALUE_TOO_LARGE if `Content-Length` exceeds `bytesMax`. */
export function checkDeclaredLength(request: HttpRequest, bytesMax: number): void {
  if (declaredLength(request) > bytesMax) {
    drain(request);
    throw new BalsaError("VALUE_TOO_LARGE", tooLargeDetail(bytesMax));
  }
}

export function declaredLength({ headers }: HttpRequest): number {
  return Number(headers["content-length"] ?? 0);
}

/** A chunked body may still turn out to be empty. */
export function announcesBody(request: HttpRequest): boolean {
  if (!isStreamed(request)) return request.body.length > 0;
  return declaredLength(request) > 0 || request.headers["transfer-encoding"] !== undefined;
}

/** Enough for `{}` or `null` with white space. */
export const noBodyBytesMax = 256;

export function noBodyDetail(
  advice = "parameters go into the query, and a condition into a header, such as If-Match",
): string {
  return `this request takes no body: ${advice}`;
}

/** Some clients always send `{}` or `null`. */
export function countsAsNoBody(body: Uint8Array): boolean {
  return body.length === 0 || /^(?:\{\s*\}|null)?$/.test(new TextDecoder().decode(body).trim());
}

/** Discards a rejected body, up to `drainBytesMax`, so that the client receives the response. */
export function drain(request: HttpRequest): void {
  if (!isStreamed(request)) return;
  let bytes = 0;
  request.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > drainBytesMax) request.destroy();
  });
}

/**
 * Reads the body and passes it to `onBody`, with a function that releases its bytes from the budget. If the body, or
 * all bodies together, are too large, it calls `onRejected` as soon as that is known. It calls neither if the client
 * disconnects.
 *
 * The caller owns the body: it shares no buffer with the socket. It counts towards the budget until the caller releases
 * it, because thousands of complete bodies may arrive in one event-loop iteration before the first is handled.
 */
export function readBody(
  request: HttpRequest,
  bytesMax: number,
  budget: ByteBudget,
  onBody: (body: Uint8Array, release: () => void) => void,
  onRejected: (code: ErrorCode, detail: string) => void,
): void {
  let reserved = 0;
  const release = (): void => {
    budget.release(reserved);
    reserved = 0;
  };
  if (!isStreamed(request)) {
    // The body has fully arrived, and is no larger than its `Content-Length`.
    if (!budget.reserve(request.body.length)) return onRejected("OVERLOADED", overloadedDetail);
    reserved = request.body.length;
    return onBody(request.body, release);
  }
  const chunks: Buffer[] = [];
  let bytes = 0;
  let rejected = false;
  let delivered = false;
  const reject = (code: ErrorCode, detail: string): void => {
    rejected = true;
    chunks.length = 0;
    release();
    onRejected(code, detail);
  };
  request.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (rejected) {
      if (bytes > drainBytesMax) request.destroy();
    } else if (bytes > bytesMax) {
      reject("VALUE_TOO_LARGE", tooLargeDetail(bytesMax));
    } else if (!budget.reserve(chunk.length)) {
      reject("OVERLOADED", overloadedDetail);
    } else {
      reserved += chunk.length;
      chunks.push(chunk);
    }
  });
  request.on("end", () => {
    if (rejected) return;
    delivered = true;
    onBody(chunks.length === 1 ? (chunks[0] ?? Buffer.alloc(0)) : Buffer.concat(chunks, bytes), release);
  });
  request.on("close", () => {
    if (!delivered) release();
  });
}

const overloadedDetail = "this node's memory for pending requests is full: retry later";

function tooLargeDetail(bytesMax: number): string {
  return `the body is larger than ${bytesMax} bytes`;
}
