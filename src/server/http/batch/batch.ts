/**
 * @module
 * `POST /batch`: several small requests in one. Each passes through the router like any other, with the credentials of
 * the batch, and its response is sent as soon as it is ready.
 */

import type { Socket } from "node:net";
import {
  batchBytesMax,
  batchRequestsMax,
  batchType,
  type Frame,
  FrameReader,
  frameBodyBytesMax,
  isBatchHeader,
  isBatchRoute,
  isKeepAliveRoute,
  partStatus,
  sendAloneStatus,
  transactionPath,
} from "../../../base/batch/frames.ts";
import { invalidRequest } from "../../parse/fields.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { rejectHeaders } from "../exchange/header.ts";
import type { HttpRequest, HttpResponse } from "../exchange/message.ts";
import { parseQuery } from "../exchange/query.ts";
import { httpDate } from "../fast-path/date.ts";
import type { FastPathRequest } from "../fast-path/request.ts";
import { FrameWriter } from "./frame-writer.ts";

/** These belong in the frames. Ignoring them on the batch would drop a guarantee that the sender relies on. */
const headersOfRequests = ["idempotency-key", "balsa-session", "if-match", "if-none-match", "balsa-min-revision"];

const routes = "GET, PUT and DELETE of /key/<key>, and POST of /txn, /increment/<key> and /lease/<id>/keepalive";

export function runBatch(context: Context, call: ExchangeCall, { query }: Target): void {
  const batch = call.request;
  parseQuery(query, []);
  rejectHeaders(batch.request.headers, headersOfRequests);
  context.receive(call, batchBytesMax, (body) => {
    // All are parsed before the first starts, so an error response to the batch means that nothing was applied.
    const requests = parseRequests(body, batch.request);
    // From here on, each request holds its own share of the budget.
    batch.releaseBody?.();
    start(context, batch, requests);
  });
}

function start({ router }: Context, batch: Exchange, requests: readonly FastPathRequest[]): void {
  const { response } = batch;
  const writer = new FrameWriter(batch, requests.length);
  const exchanges = requests.map((request, index) => batch.nested(request, new FrameResponse(index, request, writer)));
  response.once("close", () => {
    for (const exchange of exchanges) if (!exchange.responded) router.abandon(exchange);
  });
  batch.sendHeaders(200, ["Content-Type", batchType, "Cache-Control", "no-store", "X-Accel-Buffering", "no"]);
  // A slow disk must not look like a proxy that holds batches of keep-alives: the client would send its hedges alone.
  if (requests.some(({ method, url }) => isKeepAliveRoute(method, url))) response.flushHeaders();
  for (const exchange of exchanges) router.onRequest(exchange);
}

// The requests and responses inside a batch, in the shape that handlers expect.

/** Throws BAD_REQUEST unless every frame is valid. */
function parseRequests(body: Uint8Array, batch: HttpRequest): readonly FastPathRequest[] {
  const reader = new FrameReader();
  const requests: FastPathRequest[] = [];
  for (const frame of reader.read(body)) {
    if (requests.length === batchRequestsMax) throw invalidRequest(`a batch has at most ${batchRequestsMax} requests`);
    requests.push(requestOf(frame, batch));
  }
  if (reader.isWithinFrame) throw invalidRequest("the last frame of the batch is incomplete");
  if (requests.length === 0) throw invalidRequest("a batch has at least one request");
  return requests;
}

function requestOf({ head, body }: Frame, batch: HttpRequest): FastPathRequest {
  const [method = "", url = "", ...rawHeaders] = head.split("\n");
  if (!isBatchRoute(method, url)) throw invalidRequest(`a batch takes only ${routes}`);
  const { host, authorization } = batch.headers;
  const headers: Record<string, string | undefined> = { host, authorization, "content-length": String(body.length) };
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const [name = "", value = ""] = [rawHeaders[at], rawHeaders[at + 1]];
    if (!isBatchHeader(name, value) || name in headers)
      throw invalidRequest("a request of the batch has a header that is unsupported, malformed or repeated");
    headers[name] = value;
  }
  const { socket } = batch;
  return { method, url, headers, rawHeaders, httpVersionMajor: 1, httpVersionMinor: 1, socket, complete: true, body };
}

const noBody = new Uint8Array(0);

class FrameResponse implements HttpResponse {
  readonly socket: Socket;
  readonly #index: number;
  readonly #isTransaction: boolean;
  readonly #writer: FrameWriter;
  #head = "";

  constructor(index: number, { socket, url }: FastPathRequest, writer: FrameWriter) {
    this.socket = socket;
    this.#index = index;
    this.#isTransaction = url === transactionPath;
    this.#writer = writer;
  }

  /** No route of a batch sends interim responses. */
  writeProcessing(): void {}

  writeHead(status: number, headers: readonly string[]): void {
    this.#head = `${this.#index}\n${status}\n${headers.join("\n")}\nDate\n${httpDate()}`;
  }

  end(content: string | Uint8Array = noBody, encoding: "latin1" | "utf8" = "utf8"): void {
    const body = typeof content === "string" ? Buffer.from(content, encoding) : content;
    if (body.length <= frameBodyBytesMax) return this.#writer.send({ head: this.#head, body });
    // Apart from transactions, only reads have large responses, and they are safe to repeat.
    if (!this.#isTransaction) return this.#writer.send({ head: `${this.#index}\n${sendAloneStatus}`, body: noBody });
    // A repeated transaction would be applied twice or, with a request id, lose its results.
    const parts: Frame[] = [];
    for (let from = 0; from < body.length; from += frameBodyBytesMax) {
      const to = from + frameBodyBytesMax;
      parts.push({
        head: to < body.length ? `${this.#index}\n${partStatus}` : this.#head,
        body: body.subarray(from, to),
      });
    }
    this.#writer.sendParts(parts);
  }
}
