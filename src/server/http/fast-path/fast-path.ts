/**
 * @module
 * The fast path, which serves plain key requests more cheaply than node:http. Every connection starts here, and moves
 * to node:http permanently at the first input of any other kind.
 *
 * Bun has no fast path, because its own parser would run each request again.
 *
 * To stay on the fast path, the Node.js client keeps separate connections for small key requests. It still uses
 * node:http, because a bare socket would bypass a program's HTTP mocks and tracing.
 */

import type { Socket } from "node:net";
import { type FastPathRequest, RequestReader } from "./request.ts";
import { FastPathResponse } from "./response.ts";

export interface FastPathOptions {
  /** The approximate limit for one request's line and headers. */
  readonly headerBytesMax: number;
  readonly onRequest: (request: FastPathRequest, response: FastPathResponse) => void;
  /** Passes the connection to node:http, which starts with the socket's unread bytes. */
  readonly serveHttp: (socket: Socket) => void;
}

const emptyLine = Buffer.from("\r\n");

/** Serves the connection until it moves to node:http. */
export function openFastPath(socket: Socket, options: FastPathOptions): void {
  new FastPathConnection(socket, options).open();
}

class FastPathConnection {
  readonly #socket: Socket;
  readonly #options: FastPathOptions;
  readonly #reader: RequestReader;
  #hasRequested = false;
  /** Whether a request waits for its response. */
  #isResponsePending = false;
  /** Whether input for node:http has arrived meanwhile. */
  #isLeaving = false;
  /** Whether the client has closed its half. */
  #hasEnded = false;

  constructor(socket: Socket, options: FastPathOptions) {
    this.#socket = socket;
    this.#options = options;
    this.#reader = new RequestReader(socket, options.headerBytesMax);
  }

  open(): void {
    this.#socket.on("data", this.#onData).on("end", this.#onEnd).on("error", ignore);
  }

  readonly #onData = (bytes: Buffer): void => {
    // The final response has been sent.
    if (!this.#socket.writable) return;
    // While a response is still unsent, leave further input to node:http, which applies backpressure.
    const isFree = !this.#isResponsePending && this.#socket.writableLength === 0;
    const request = isFree ? this.#reader.read(bytes) : undefined;
    if (request === undefined) {
      // Some clients send an empty line after a body (RFC 9112, section 2.2). node:http would wait for the rest of a
      // request.
      if (!this.#hasRequested || !emptyLine.equals(bytes)) this.#leave(bytes);
      return;
    }
    this.#hasRequested = true;
    this.#isResponsePending = true;
    this.#options.onRequest(request, new FastPathResponse(this.#socket, this.#onSent));
  };

  readonly #onSent = (isLast: boolean): void => {
    this.#isResponsePending = false;
    if (isLast || this.#hasEnded) this.#socket.destroySoon();
    else if (this.#isLeaving) this.#handOver();
  };

  readonly #onEnd = (): void => {
    this.#hasEnded = true;
    if (!this.#isResponsePending) this.#socket.end();
  };

  /** Puts the bytes back into the socket, which buffers further input, up to its limit, until node:http reads it. */
  #leave(bytes: Buffer): void {
    const socket = this.#socket;
    socket.off("data", this.#onData).off("end", this.#onEnd).pause();
    socket.unshift(bytes);
    this.#isLeaving = true;
    if (!this.#isResponsePending) this.#handOver();
  }

  /**
   * Joins the socket's buffered chunks first. node:http reads from the handle below the socket, and may resume doing so
   * after a pause between two buffered chunks: later bytes would then overtake the second chunk.
   */
  #handOver(): void {
    const socket = this.#socket;
    // Without a size, Node.js 26 returns only the first chunk.
    const buffered: Buffer | null = socket.read(socket.readableLength);
    if (buffered !== null) socket.unshift(buffered);
    socket.off("error", ignore);
    this.#options.serveHttp(socket);
    socket.resume();
  }
}

/** The socket closes itself after an error, and its owner handles the `close` event. */
function ignore(): void {}
