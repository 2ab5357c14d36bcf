/**
 * @module
 * Request bodies, read within a bound.
 */

import type { ByteBudget } from "../../../base/async/byte-budget.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { ErrorCode } from "../../../base/errors/codes.ts";
import { contentCodings } from "../../parse/content-coding.ts";
import { type HttpRequest, isStreamed } from "./message.ts";

/** The one transfer coding that Node.js takes off. */
const chunked = /^\s*chunked\s*$/i;
/** After a refusal so much of a body is read and thrown away, so that the client reads the answer. */
const drainBytesMax = 16 * 1024 * 1024;

/** Does the request announce more than `bytesMax`? */
export function announcesMore(request: HttpRequest, bytesMax: number): boolean {
  return Number(request.headers["content-length"] ?? 0) > bytesMax;
}

/**
 * Throws UNSUPPORTED_ENCODING for a compressed body: it would be stored as it is, and its encoding forgotten, so that
 * nobody who reads it could tell what the bytes are.
 */
export function requireIdentity({ headers }: HttpRequest): void {
  const encoding = headers["content-encoding"];
  if (encoding !== undefined && contentCodings(encoding).length > 0) {
    throw new BalsaError("UNSUPPORTED_ENCODING", "bodies are taken as they are: Content-Encoding takes identity only");
  }
  const transfer = headers["transfer-encoding"];
  if (transfer === undefined || chunked.test(transfer)) return;
  throw new BalsaError("UNSUPPORTED_ENCODING", "bodies are taken as they are: Transfer-Encoding takes chunked only");
}

/** Throws a body that was refused away, so that the client reads the answer; within a bound. */
export function drain(request: HttpRequest): void {
  if (!isStreamed(request)) return;
  let bytes = 0;
  request.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > drainBytesMax) request.destroy();
  });
}

/**
 * Reads the body and hands it to `onBody`, with a function that gives its bytes back to the budget. If the body, or all
 * bodies together, are too large, it calls `onRefused` as soon as that is known. It calls neither if the client goes away.
 *
 * The body belongs to the caller: no buffer of the socket is behind it. It counts until the caller lets go of it, because
 * thousands of whole bodies may arrive in one round of the event loop before the first is handled.
 */
export function readBody(
  request: HttpRequest,
  bytesMax: number,
  budget: ByteBudget,
  onBody: (body: Uint8Array, release: () => void) => void,
  onRefused: (code: ErrorCode, detail: string) => void,
): void {
  if (!isStreamed(request)) return takeBody(request.body, budget, onBody, onRefused);
  const chunks: Buffer[] = [];
  let bytes = 0;
  let held = 0;
  let refused = false;
  let handedOn = false;
  const release = (): void => {
    budget.give(held);
    held = 0;
  };
  const refuse = (code: ErrorCode, detail: string): void => {
    refused = true;
    chunks.length = 0;
    release();
    onRefused(code, detail);
  };
  request.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (refused) {
      if (bytes > drainBytesMax) request.destroy();
    } else if (bytes > bytesMax) {
      refuse("VALUE_TOO_LARGE", tooLargeDetail(bytesMax));
    } else if (!budget.take(chunk.length)) {
      refuse("OVERLOADED", fullDetail);
    } else {
      held += chunk.length;
      chunks.push(chunk);
    }
  });
  request.on("end", () => {
    if (refused) return;
    handedOn = true;
    onBody(chunks.length === 1 ? (chunks[0] ?? Buffer.alloc(0)) : Buffer.concat(chunks, bytes), release);
  });
  request.on("close", () => {
    if (!handedOn) release();
  });
}

/** One that is here already, and not larger than it announced. */
function takeBody(
  body: Uint8Array,
  budget: ByteBudget,
  onBody: (body: Uint8Array, release: () => void) => void,
  onRefused: (code: ErrorCode, detail: string) => void,
): void {
  if (!budget.take(body.length)) return onRefused("OVERLOADED", fullDetail);
  let held = body.length;
  onBody(body, () => {
    budget.give(held);
    held = 0;
  });
}

const fullDetail = "too many bytes of bodies wait at this node";

export function tooLarge(bytesMax: number): BalsaError {
  return new BalsaError("VALUE_TOO_LARGE", tooLargeDetail(bytesMax));
}

function tooLargeDetail(bytesMax: number): string {
  return `the body is larger than ${bytesMax} bytes`;
}
