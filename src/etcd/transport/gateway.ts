/**
 * @module
 * One call of the JSON gateway, over HTTP/1 or HTTP/2. A stream's messages are lines of `{"result":…}`.
 */

import { type IncomingHttpHeaders, type OutgoingHttpHeaders, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";
import { withoutSecrets } from "../../base/errors/secret.ts";
import { type EtcdError, type GrpcCode, grpcCodes } from "../errors.ts";
import { jsonToProtobuf, messageToJson, messageToJsonInSteps } from "../schema/json.ts";
import type { MessageLayout } from "../schema/layout.ts";
import { JsonSplitter, messageTooLarge } from "./framing.ts";
import type { Wire } from "./wire.ts";

/** A request and its response, in either version of HTTP. */
export interface HttpExchange {
  readonly socket: Socket;
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly input: Readable;
  readonly output: Writable;
  /** Returns false if the response can have no body, or the client has gone. */
  writeHead(status: number, headers: OutgoingHttpHeaders): boolean;
}

const httpStatuses: Readonly<Record<GrpcCode, number>> = {
  ok: 200,
  canceled: 408,
  unknown: 500,
  invalidArgument: 400,
  deadlineExceeded: 504,
  notFound: 404,
  alreadyExists: 409,
  permissionDenied: 403,
  resourceExhausted: 429,
  failedPrecondition: 412,
  aborted: 409,
  outOfRange: 400,
  unimplemented: 501,
  internal: 500,
  unavailable: 503,
  dataLoss: 500,
  unauthenticated: 401,
};

const jsonType = "application/json";
const emptyObject = Buffer.from("{}");

export class GatewayWire implements Wire {
  readonly socket: Socket;
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly headers: IncomingHttpHeaders;
  readonly input: Readable;
  readonly splitter: JsonSplitter;
  readonly emptyRequest: Buffer = emptyObject;
  /** Headers of the response. They may be changed until it begins. */
  readonly responseHeaders: OutgoingHttpHeaders = { "content-type": jsonType, "x-content-type-options": "nosniff" };
  /** Replaces the status that the outcome implies. */
  status: number | undefined = undefined;
  readonly #exchange: HttpExchange;
  readonly #messageBytesMax: number;
  #hasBegun = false;

  constructor(exchange: HttpExchange, messageBytesMax: number) {
    const { url } = exchange;
    const queryAt = url.includes("?") ? url.indexOf("?") : url.length;
    this.socket = exchange.socket;
    this.method = exchange.method;
    this.path = url.slice(0, queryAt);
    this.query = url.slice(queryAt + 1);
    this.headers = exchange.headers;
    this.input = exchange.input;
    // Base64 adds a third, and the names of the fields add more.
    this.splitter = new JsonSplitter(2 * messageBytesMax);
    this.#exchange = exchange;
    this.#messageBytesMax = messageBytesMax;
  }

  toProtobuf(layout: MessageLayout, message: Buffer): Buffer {
    const bytes = jsonToProtobuf(layout, message.toString());
    if (bytes.length > this.#messageBytesMax) throw messageTooLarge(bytes.length, this.#messageBytesMax);
    return bytes;
  }

  encode(layout: MessageLayout, message: object, isStream: boolean): Buffer {
    const text = JSON.stringify(messageToJson(layout, message));
    return Buffer.from(isStream ? `{"result":${text}}\n` : text);
  }

  encodeInSteps(layout: MessageLayout, message: object): Generator<void, Buffer[]> {
    return messageToJsonInSteps(layout, message);
  }

  setLength(bytes: number): void {
    this.responseHeaders["content-length"] = bytes;
  }

  write(bytes: Buffer, onSent: () => void): void {
    if (this.#begin(200)) this.#exchange.output.write(bytes, onSent);
  }

  end(last: Buffer | undefined, status = 200): void {
    if (!this.#hasBegun && last !== undefined) this.responseHeaders["content-length"] = last.length;
    if (this.#begin(status)) this.#exchange.output.end(last);
  }

  fail(error: EtcdError, isStream: boolean): void {
    const code = grpcCodes[error.status];
    const message = withoutSecrets(error.message);
    const status = error.code === "WRONG_HOST" ? 421 : httpStatuses[error.status];
    const body = isStream
      ? { error: { grpc_code: code, http_code: status, message, http_status: STATUS_CODES[status] } }
      : { error: message, message, code };
    this.end(Buffer.from(JSON.stringify(body) + (isStream ? "\n" : "")), status);
  }

  reset(): void {
    this.#exchange.output.destroy(new Error("the call was reset"));
  }

  onClose(listener: () => void): void {
    this.#exchange.output.on("close", listener);
  }

  #begin(status: number): boolean {
    const { output } = this.#exchange;
    if (this.#hasBegun) return !output.destroyed && !output.writableEnded;
    this.#hasBegun = true;
    return this.#exchange.writeHead(this.status ?? status, this.responseHeaders);
  }
}
