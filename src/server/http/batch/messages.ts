/**
 * @module
 * The requests and responses inside a batch, in the shape that handlers expect.
 */

import type { Socket } from "node:net";
import {
  batchRequestsMax,
  type Frame,
  FrameReader,
  frameBodyBytesMax,
  isBatchHeader,
  isBatchRoute,
  sendAloneStatus,
} from "../../../base/batch/frames.ts";
import { badRequest } from "../../parse/fields.ts";
import type { HttpRequest, HttpResponse } from "../exchange/message.ts";
import { httpDate } from "../fast-path/date.ts";
import type { FastPathRequest } from "../fast-path/request.ts";

/** Throws BAD_REQUEST unless every frame is valid. */
export function parseRequests(body: Uint8Array, batch: HttpRequest): readonly FastPathRequest[] {
  const reader = new FrameReader();
  const requests: FastPathRequest[] = [];
  for (const frame of reader.read(body)) {
    if (requests.length === batchRequestsMax) throw badRequest(`a batch has at most ${batchRequestsMax} requests`);
    requests.push(requestOf(frame, batch));
  }
  if (reader.isWithinFrame) throw badRequest("the last frame of the batch is incomplete");
  if (requests.length === 0) throw badRequest("a batch has at least one request");
  return requests;
}

function requestOf({ head, body }: Frame, batch: HttpRequest): FastPathRequest {
  const [method = "", url = "", ...rawHeaders] = head.split("\n");
  if (!isBatchRoute(method, url))
    throw badRequest("a batch takes only GET, PUT and DELETE of /key/<key>, and POST of /increment/<key>");
  const { host, authorization } = batch.headers;
  const headers: Record<string, string | undefined> = { host, authorization, "content-length": String(body.length) };
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const [name = "", value = ""] = [rawHeaders[at], rawHeaders[at + 1]];
    if (!isBatchHeader(name, value) || name in headers)
      throw badRequest("a request of the batch has a header that is unsupported, malformed or repeated");
    headers[name] = value;
  }
  const { socket } = batch;
  return { method, url, headers, rawHeaders, httpVersionMajor: 1, httpVersionMinor: 1, socket, complete: true, body };
}

const noBody = new Uint8Array(0);

export class FrameResponse implements HttpResponse {
  readonly socket: Socket;
  readonly #index: number;
  readonly #onFrame: (frame: Frame) => void;
  #head = "";

  constructor(index: number, { socket }: FastPathRequest, onFrame: (frame: Frame) => void) {
    this.socket = socket;
    this.#index = index;
    this.#onFrame = onFrame;
  }

  /** No route of a batch sends interim responses. */
  writeProcessing(): void {}

  writeHead(status: number, headers: readonly string[]): void {
    this.#head = `${this.#index}\n${status}\n${headers.join("\n")}\nDate\n${httpDate()}`;
  }

  end(content: string | Uint8Array = noBody, encoding: "latin1" | "utf8" = "utf8"): void {
    const body = typeof content === "string" ? Buffer.from(content, encoding) : content;
    // Only a read has a large response, and it is safe to repeat.
    if (body.length > frameBodyBytesMax) this.#onFrame({ head: `${this.#index}\n${sendAloneStatus}`, body: noBody });
    else this.#onFrame({ head: this.#head, body });
  }
}
