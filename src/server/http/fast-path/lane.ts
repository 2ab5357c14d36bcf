/**
 * @module
 * The quick lane: a connection begins here, where plain requests for a key cost less than in node:http. The first bytes
 * that are anything else go to node:http, and the connection with them, for good.
 */

import type { Socket } from "node:net";
import { QuickAnswer } from "./answer.ts";
import { type QuickRequest, RequestReader } from "./request.ts";

export interface LaneOptions {
  /** Request line and header fields of one request, roughly. */
  readonly headerBytesMax: number;
  readonly onRequest: (request: QuickRequest, answer: QuickAnswer) => void;
  /** Makes node:http serve the connection; what the socket has not been read of yet is its first input. */
  readonly speakHttp: (socket: Socket) => void;
}

const emptyLine = Buffer.from("\r\n");

/** Serves the connection, until node:http does. */
export function openLane(socket: Socket, options: LaneOptions): void {
  new QuickConnection(socket, options).open();
}

class QuickConnection {
  readonly #socket: Socket;
  readonly #options: LaneOptions;
  readonly #reader: RequestReader;
  #hasAsked = false;
  /** Whether a request waits for its answer. */
  #isOwing = false;
  /** Whether something came meanwhile, which is node:http's. */
  #isLeaving = false;
  /** Whether the client has closed its half. */
  #hasEnded = false;

  constructor(socket: Socket, options: LaneOptions) {
    this.#socket = socket;
    this.#options = options;
    this.#reader = new RequestReader(socket, options.headerBytesMax);
  }

  open(): void {
    this.#socket.on("data", this.#onData).on("end", this.#onEnd).on("error", ignore);
  }

  readonly #onData = (bytes: Buffer): void => {
    // The last words are said.
    if (!this.#socket.writable) return;
    // Behind an answer that its client has not taken yet, node:http knows when to read no more.
    const isFree = !this.#isOwing && this.#socket.writableLength === 0;
    const request = isFree ? this.#reader.read(bytes) : undefined;
    if (request === undefined) {
      // Some clients send one behind a body (RFC 9112, section 2.2). node:http would wait for the rest of a request.
      if (!this.#hasAsked || !emptyLine.equals(bytes)) this.#leave(bytes);
      return;
    }
    this.#hasAsked = true;
    this.#isOwing = true;
    this.#options.onRequest(request, new QuickAnswer(this.#socket, this.#onSent));
  };

  readonly #onSent = (isLast: boolean): void => {
    this.#isOwing = false;
    if (isLast || this.#hasEnded) this.#socket.destroySoon();
    else if (this.#isLeaving) this.#handOver();
  };

  readonly #onEnd = (): void => {
    this.#hasEnded = true;
    if (!this.#isOwing) this.#socket.end();
  };

  /** The bytes go back to where they came from. Until they are read again, the socket keeps what follows, within its bound. */
  #leave(bytes: Buffer): void {
    const socket = this.#socket;
    socket.off("data", this.#onData).off("end", this.#onEnd).pause();
    socket.unshift(bytes);
    this.#isLeaving = true;
    if (!this.#isOwing) this.#handOver();
  }

  /**
   * What the socket keeps is put together first. node:http reads the connection below the socket, and may go on with that
   * when it has paused between two pieces that are kept: later bytes would come before the second.
   */
  #handOver(): void {
    const socket = this.#socket;
    // Without a size, Node.js 26 gives only the first piece.
    const kept: Buffer | null = socket.read(socket.readableLength);
    if (kept !== null) socket.unshift(kept);
    socket.off("error", ignore);
    this.#options.speakHttp(socket);
    socket.resume();
  }
}

/** The socket closes by itself then, and its owner hears of that. */
function ignore(): void {}
