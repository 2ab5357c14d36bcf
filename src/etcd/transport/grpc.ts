/**
 * @module
 * One gRPC call on an HTTP/2 stream.
 */

import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { withoutSecrets } from "../../base/errors/secret.ts";
import { type EtcdError, grpcCodes } from "../errors.ts";
import type { MessageLayout } from "../schema/layout.ts";
import { encodeMessage, encodeMessageInSteps } from "../schema/protobuf.ts";
import { FrameSplitter, framePrefixBytes } from "./framing.ts";
import type { Wire } from "./wire.ts";

const responseHeaders = { ":status": 200, "content-type": "application/grpc" };
const okTrailers = { "grpc-status": "0" };
const withTrailers = { waitForTrailers: true, sendDate: false };
const messageCharsMax = 1_000;
const unitsMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };

export function isGrpc({ "content-type": type = "" }: IncomingHttpHeaders): boolean {
  return type === "application/grpc" || /^application\/grpc(\+proto)?(;|$)/.test(type);
}

/** Parses the header `grpc-timeout`; undefined if it is malformed. */
export function parseGrpcTimeoutMs(text: string): number | undefined {
  const unitMs = unitsMs[text.slice(-1)];
  return unitMs !== undefined && /^\d{1,9}.$/.test(text) ? Number.parseInt(text, 10) * unitMs : undefined;
}

export class GrpcWire implements Wire {
  readonly socket: Socket;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly input: ServerHttp2Stream;
  readonly splitter: FrameSplitter;
  readonly emptyRequest = undefined;
  #trailers: OutgoingHttpHeaders = okTrailers;

  constructor(socket: Socket, stream: ServerHttp2Stream, headers: IncomingHttpHeaders, messageBytesMax: number) {
    this.socket = socket;
    this.path = headers[":path"] ?? "";
    this.headers = headers;
    this.input = stream;
    this.splitter = new FrameSplitter(messageBytesMax);
  }

  toProtobuf(_: MessageLayout, message: Buffer): Buffer {
    return message;
  }

  encode(layout: MessageLayout, message: object): Buffer {
    const frame = encodeMessage(layout, message, framePrefixBytes);
    frame.writeUInt32BE(frame.length - framePrefixBytes, 1);
    return frame;
  }

  *encodeInSteps(layout: MessageLayout, message: object): Generator<void, Buffer[]> {
    const prefix = Buffer.alloc(framePrefixBytes);
    const pieces: Buffer[] = [prefix];
    prefix.writeUInt32BE(yield* encodeMessageInSteps(layout, message, pieces), 1);
    return pieces;
  }

  /** The frame's prefix has the length. */
  setLength(): void {}

  write(bytes: Buffer, onSent: () => void): void {
    if (this.#begin()) this.input.write(bytes, onSent);
  }

  end(last: Buffer | undefined): void {
    if (this.#begin()) this.input.end(last);
  }

  fail({ status, message }: EtcdError): void {
    this.#trailers = { "grpc-status": grpcCodes[status], "grpc-message": percentEncoded(message) };
    if (this.input.headersSent) this.end(undefined);
    else if (this.#isOpen) this.input.respond({ ...responseHeaders, ...this.#trailers }, { endStream: true });
  }

  reset(): void {
    // Without an error, the client would see the code NO_ERROR.
    this.input.destroy(new Error("the call was reset"));
  }

  onClose(listener: () => void): void {
    this.input.on("close", listener);
  }

  /** node:http2 throws for a stream that the client has closed, even before its `close` event. */
  get #isOpen(): boolean {
    return !this.input.closed && !this.input.destroyed;
  }

  #begin(): boolean {
    if (!this.#isOpen) return false;
    const stream = this.input;
    if (stream.headersSent) return true;
    stream.respond(responseHeaders, withTrailers);
    stream.on("wantTrailers", () => {
      if (this.#isOpen) stream.sendTrailers(this.#trailers);
    });
    return true;
  }
}

function percentEncoded(message: string): string {
  const bytes = Buffer.from(withoutSecrets(message).slice(0, messageCharsMax).trim()).toString("latin1");
  return bytes.replace(/[^ -$&-~]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
}
