/**
 * @module
 * The format of `POST /batch` (src/server/http/openapi/details.ts): its frames, its limits, and the requests that it may
 * carry.
 */

import { BalsaError } from "../errors/balsa-error.ts";

export const batchPath = "/batch";
export const batchType = "application/vnd.balsa.batch";
/** In a request, it asks whether the node serves batches. A node that does repeats it in the response. */
export const batchHeader = "balsa-batch";
/** The status of a read whose response is too large for a frame. The client sends the read again, alone. */
export const sendAloneStatus = 421;
/** The status of a frame with the next part of a transaction's large response. The last part has the real head. */
export const partStatus = 100;
export const transactionPath = "/txn";

export const batchRequestsMax = 64;
export const batchBytesMax: number = 256 * 1024;
export const frameHeadBytesMax = 2048;
export const frameBodyBytesMax: number = 32 * 1024;
/** The lengths of the head and of the body, 32 bits each. */
const prefixBytes = 8;

export interface Frame {
  /**
   * Lines of Latin-1: method and target for a request, its index and the status for a response. The names and values of
   * the headers follow.
   */
  readonly head: string;
  readonly body: Uint8Array;
}

export function measureFrame({ head, body }: Frame): number {
  return prefixBytes + head.length + body.length;
}

export function encodeFrames(frames: readonly Frame[]): Buffer {
  const bytes = Buffer.allocUnsafe(frames.reduce((sum, frame) => sum + measureFrame(frame), 0));
  let at = 0;
  for (const { head, body } of frames) {
    at = bytes.writeUInt32BE(head.length, at);
    at = bytes.writeUInt32BE(body.length, at);
    at += bytes.write(head, at, "latin1");
    bytes.set(body, at);
    at += body.length;
  }
  return bytes;
}

/** Yields the complete frames of a stream of bytes. */
export class FrameReader {
  #rest: Buffer = Buffer.alloc(0);

  /** Whether the bytes so far end within a frame. */
  get isWithinFrame(): boolean {
    return this.#rest.length > 0;
  }

  /** Each body is a copy, so it does not retain the others. Throws BAD_REQUEST for a frame that is too large. */
  *read(chunk: Uint8Array): Generator<Frame, void, void> {
    const bytes = Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (at + prefixBytes <= bytes.length) {
      const headBytes = bytes.readUInt32BE(at);
      const bodyBytes = bytes.readUInt32BE(at + 4);
      if (headBytes > frameHeadBytesMax || bodyBytes > frameBodyBytesMax) {
        const limits = `${frameHeadBytesMax} bytes of head and ${frameBodyBytesMax} bytes of body`;
        throw new BalsaError("BAD_REQUEST", `a frame of a batch has at most ${limits}`);
      }
      const bodyAt = at + prefixBytes + headBytes;
      const end = bodyAt + bodyBytes;
      if (end > bytes.length) break;
      yield {
        head: bytes.toString("latin1", at + prefixBytes, bodyAt),
        body: Buffer.from(bytes.subarray(bodyAt, end)),
      };
      at = end;
    }
    this.#rest = bytes.subarray(at);
  }
}

const keyTarget = /^\/key\/[!"$-~]+$/;
const incrementTarget = /^\/increment\/[!"$-~]+$/;
const keepAliveTarget = /^\/lease\/[\w%-]+\/keepalive$/;
/** A header value that HTTP would carry unchanged. */
export const plainHeaderValue: RegExp = /^[!-~](?:[ -~]*[!-~])?$/;
/** `Host` and `Authorization` are absent: those of the batch apply to all its requests. */
const headerNames: ReadonlySet<string> = new Set([
  "accept",
  "balsa-cluster-id",
  "balsa-min-revision",
  "balsa-session",
  "balsa-timeout",
  "idempotency-key",
  "if-match",
  "if-none-match",
]);

export function isBatchRoute(method: string, target: string): boolean {
  return (
    isKeyRoute(method, target) || (method === "POST" && target === transactionPath) || isKeepAliveRoute(method, target)
  );
}

export function isKeepAliveRoute(method: string, target: string): boolean {
  return method === "POST" && keepAliveTarget.test(target);
}

export function isKeyRoute(method: string, target: string): boolean {
  if (method === "POST") return incrementTarget.test(target);
  return (method === "GET" || method === "PUT" || method === "DELETE") && keyTarget.test(target);
}

export function isBatchHeader(name: string, value: string): boolean {
  return headerNames.has(name) && plainHeaderValue.test(value);
}
