/**
 * @module
 * One `POST /batch`: sends its requests, and gives each its response or its error.
 */

import { systemClock } from "../../base/async/clock.ts";
import {
  batchBytesMax,
  batchPath,
  batchRequestsMax,
  batchType,
  encodeFrames,
  type Frame,
  FrameReader,
  frameBodyBytesMax,
  frameHeadBytesMax,
  isBatchHeader,
  isBatchRoute,
  measureFrame,
  partStatus,
  sendAloneStatus,
  transactionPath,
} from "../../base/batch/frames.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { isTemporaryStatus, proxyRejections } from "../../base/http/proxy-response.ts";
import { CompleteResponse, parseHeaderLines } from "./complete-response.ts";
import { responseBytesMax } from "./exchange.ts";
import { nodeErrorIn } from "./proxy-error.ts";
import { Cancellation, TransportError, type TransportRequest, type TransportResponse } from "./transport.ts";

export type SendAlone = (request: TransportRequest) => Promise<TransportResponse>;

/** After a batch has failed, requests to its endpoint go singly for this long: a proxy may block the route. */
export const pauseMs = 10_000;
const noBody = new Uint8Array(0);
const errorBytesMax = 1024 * 1024;
const probeMsMax = 5_000;
const partsMax = responseBytesMax / frameBodyBytesMax;

/** Returns undefined for a request that must be sent alone. */
export function frameOf({ method, path, headers, body = noBody, waits }: TransportRequest): Frame | undefined {
  if (waits === true || body.length > frameBodyBytesMax || !isBatchRoute(method, path)) return undefined;
  // A transaction without a request id is usually a read, whose response may be large.
  if (path === transactionPath && !("balsa-session" in headers || "idempotency-key" in headers)) return undefined;
  let head = `${method}\n${path}`;
  for (const name of Object.keys(headers)) {
    const value = headers[name] ?? "";
    if (name === "authorization") continue;
    if (!isBatchHeader(name, value)) return undefined;
    head += `\n${name}\n${value}`;
  }
  return head.length > frameHeadBytesMax ? undefined : { head, body };
}

/**
 * Whether batches reach the node, which rejects this empty one. A proxy may block the route, and its page would not
 * show whether the writes of a real batch were applied. Never rejects.
 */
export async function reachesNode(send: SendAlone, endpoint: URL, authorization: string | undefined): Promise<boolean> {
  const cancellation = new Cancellation();
  const timer = systemClock.setTimer(probeMsMax, () => cancellation.end(new Error("no response"))).unref();
  try {
    const response = await send({ ...requestOf(endpoint, authorization, []), background: true, cancellation });
    const { status, headers } = response;
    return nodeErrorIn({ status, headers, body: await response.whole(errorBytesMax) }) !== undefined;
  } catch {
    return false;
  } finally {
    timer.cancel();
  }
}

function requestOf(endpoint: URL, authorization: string | undefined, frames: readonly Frame[]) {
  const headers = { "content-type": batchType, ...(authorization === undefined ? {} : { authorization }) };
  return { method: "POST", endpoint, path: batchPath, headers, body: encodeFrames(frames) } as const;
}

interface Entry {
  readonly request: TransportRequest;
  readonly frame: Frame;
  readonly resolve: (response: TransportResponse | undefined) => void;
  readonly reject: (error: unknown) => void;
  /** What has arrived of a response that has several frames. */
  parts: Uint8Array[] | undefined;
}

interface BatchListener {
  /** The node has accepted the batch. */
  readonly onServed?: () => void;
  /** Replaces `onFailed` if a node has rejected a batch with a transaction, as nodes before 0.16 do. */
  readonly onTransactionRejected?: () => void;
  /** The batch as a whole has failed. It is `abandoned` if all its requests were cancelled before any response. */
  readonly onFailed: (how: "unsent" | "abandoned" | "rejected" | "lost") => void;
}

export class RequestBatch {
  readonly #send: SendAlone;
  readonly #endpoint: URL;
  readonly #authorization: string | undefined;
  readonly #isKeepAlive: boolean;
  readonly #listener: BatchListener;
  /** The size of its frames. */
  #bytes = 0;
  readonly #cancellation = new Cancellation();
  /** The requests that wait for a response, in the order of their frames. */
  readonly #pending = new Set<Entry>();
  #isSent = false;
  #hasResponse = false;
  /** Whether the node may still be working on a cancelled request. */
  #hasAbandoned = false;

  /** The batch has the endpoint, the credentials and the kind of its first request, which still has to be added. */
  constructor(send: SendAlone, first: TransportRequest, listener: BatchListener) {
    this.#send = send;
    this.#endpoint = first.endpoint;
    this.#authorization = first.headers["authorization"];
    this.#isKeepAlive = first.isKeepAlive === true;
    this.#listener = listener;
  }

  accepts({ headers }: TransportRequest, frame: Frame): boolean {
    const fits = this.#pending.size < batchRequestsMax && this.#bytes + measureFrame(frame) <= batchBytesMax;
    return fits && headers["authorization"] === this.#authorization;
  }

  /** Resolves with undefined if the caller has to send the request alone, which then has the caller's context. */
  add(request: TransportRequest, frame: Frame): Promise<TransportResponse | undefined> {
    return new Promise((resolve, reject) => {
      const entry = { request, frame, resolve, reject, parts: undefined };
      this.#pending.add(entry);
      this.#bytes += measureFrame(frame);
      request.cancellation.onEnd(() => {
        if (!this.#pending.delete(entry)) return;
        // Even if the batch is still connecting, it will carry this request.
        reject(new TransportError(messageOf(request.cancellation.reason), this.#isSent));
        this.#hasAbandoned ||= this.#isSent;
        this.#endIfAbandoned();
      });
    });
  }

  /** Call instead of `send`. */
  discard(): void {
    for (const { reject } of this.#takeAll()) reject(new TransportError("this client is closed", false));
  }

  send(): void {
    if (this.#pending.size <= 1) return this.#sendSingly();
    this.#isSent = true;
    this.#exchange([...this.#pending]).catch((cause: unknown) => {
      const error = cause instanceof TransportError ? cause : new TransportError(messageOf(cause), true);
      if (this.#pending.size > 0) this.#listener.onFailed(error.sent ? "lost" : "unsent");
      else if (!this.#hasResponse) this.#listener.onFailed("abandoned");
      if (this.#isKeepAlive && error.sent) this.#sendSingly();
      for (const { reject } of this.#takeAll()) reject(error);
      this.#cancellation.end(error);
    });
  }

  async #exchange(entries: readonly Entry[]): Promise<void> {
    const frames = entries.map(({ frame }) => frame);
    const request = requestOf(this.#endpoint, this.#authorization, frames);
    const background = entries.every((entry) => entry.request.background);
    const [isKeepAlive, cancellation] = [this.#isKeepAlive, this.#cancellation];
    const attemptMs = Math.min(...entries.map((entry) => entry.request.attemptMs ?? Number.POSITIVE_INFINITY));
    const response = await this.#send({ ...request, background, attemptMs, isKeepAlive, cancellation });
    this.#hasResponse = true;
    if (response.status !== 200) return await this.#onError(response, entries);
    if (response.headers.get("content-type") !== batchType) throw new Error("the response to a batch is not a batch");
    this.#listener.onServed?.();
    const reader = new FrameReader();
    for await (const chunk of response.chunks) {
      for (const frame of reader.read(chunk)) this.#onFrame(frame, entries);
      this.#endIfAbandoned();
    }
    if (this.#pending.size > 0) throw new Error("the response to a batch is incomplete");
  }

  async #onError(response: TransportResponse, entries: readonly Entry[]): Promise<void> {
    const { status, headers } = response;
    const body = await response.whole(errorBytesMax);
    const isNodes = nodeErrorIn({ status, headers, body }) !== undefined;
    const isRejected = isNodes ? status < 500 : status in proxyRejections;
    // Callers would take such a page for the final response to their own request.
    if (!isRejected && !isTemporaryStatus(status)) throw new Error(`the response to a batch has the status ${status}`);
    const hasTransaction = entries.some(({ request }) => request.path === transactionPath);
    if (isNodes && status === 400 && hasTransaction) this.#listener.onTransactionRejected?.();
    else this.#listener.onFailed("rejected");
    if (isRejected || this.#isKeepAlive) return this.#sendSingly();
    // A proxy may have forwarded the batch, so only the callers know which requests are safe to repeat.
    for (const { resolve } of this.#takeAll()) resolve(new CompleteResponse(status, headers, body));
  }

  #onFrame({ head, body }: Frame, entries: readonly Entry[]): void {
    const lines = head.split("\n");
    const entry = entries[Number.parseInt(lines[0] ?? "", 10)];
    const status = Number(lines[1]);
    if (entry !== undefined && status === partStatus) return this.#onPart(entry, body);
    if (entry === undefined || !(status >= 200)) throw new Error("the response to a batch has a malformed frame");
    if (!this.#pending.delete(entry)) return;
    // A proxy cannot rewrite the Location inside a frame.
    if (status === sendAloneStatus || status === 307) return entry.resolve(undefined);
    const whole = entry.parts === undefined ? body : Buffer.concat([...entry.parts.splice(0), body]);
    entry.resolve(new CompleteResponse(status, parseHeaderLines(lines, 2), whole));
  }

  #onPart(entry: Entry, part: Uint8Array): void {
    if (!this.#pending.has(entry)) return;
    entry.parts ??= [];
    if (entry.parts.push(part) > partsMax) throw new Error("a response in a batch is too large");
  }

  #sendSingly(): void {
    for (const { resolve } of this.#takeAll()) resolve(undefined);
  }

  #takeAll(): readonly Entry[] {
    const entries = [...this.#pending];
    this.#pending.clear();
    return entries;
  }

  #endIfAbandoned(): void {
    if (this.#hasAbandoned && this.#pending.size === 0)
      this.#cancellation.end(new Error("no request of the batch is awaited"));
  }
}
