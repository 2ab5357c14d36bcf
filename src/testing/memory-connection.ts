/**
 * @module
 * One request and its response in memory: what the HTTP handlers write, the client reads.
 */

import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import type { ServerClock } from "../base/async/server-clock.ts";
import { parseHeaderLines } from "../client/transport/complete-response.ts";
import { TransportError, type TransportRequest, type TransportResponse } from "../client/transport/transport.ts";
import type { StreamableResponse } from "../server/http/exchange/message.ts";
import type { FastPathRequest } from "../server/http/fast-path/request.ts";
import { UnconnectedSocket } from "../server/listener/unconnected-socket.ts";
import { memoryAddress } from "./config.ts";

/** Emits `close` once, when the response is complete or the connection breaks. */
export class MemoryConnection extends EventEmitter implements StreamableResponse {
  readonly #response = Promise.withResolvers<TransportResponse>();
  readonly socket: Socket;
  readonly request: FastPathRequest;
  /** Resolves one event-loop iteration after the head is written, so watches get a change before its writer continues. */
  readonly response: Promise<TransportResponse> = this.#response.promise;
  readonly shouldKeepAlive = true;
  readonly writableLength = 0;
  statusCode = 0;
  destroyed = false;
  readonly #clock: ServerClock;
  readonly #unread: Uint8Array[] = [];
  #onReadable: (() => void) | undefined;
  #failure: TransportError | undefined;

  constructor({ method, path, headers, body }: TransportRequest, clock: ServerClock) {
    super();
    this.#clock = clock;
    const socket = new UnconnectedSocket(() => this.destroy());
    this.socket = socket;
    const fields = Object.entries({ host: memoryAddress, ...headers, "content-length": String(body?.length ?? 0) });
    this.request = {
      method,
      url: path,
      headers: Object.fromEntries(fields.map(([name, value]) => [name.toLowerCase(), value.trim()])),
      rawHeaders: fields.flat(),
      httpVersionMajor: 1,
      httpVersionMinor: 1,
      socket,
      complete: true,
      body: Buffer.from(body ?? []),
    };
  }

  writeHead(status: number, fields: string[]): void {
    this.statusCode = status;
    const headers = new Map([["date", new Date(this.#clock.now()).toUTCString()], ...parseHeaderLines(fields)]);
    const chunks = { [Symbol.asyncIterator]: () => this.#chunks() };
    this.#clock.defer(() =>
      this.#response.resolve({ status, headers, chunks, whole: (bytesMax) => this.#whole(bytesMax) }),
    );
  }

  write(bytes: string | Uint8Array, onFlushed?: (error?: Error | null) => void): boolean {
    if (this.destroyed) return true;
    this.#unread.push(Buffer.from(bytes));
    this.#onReadable?.();
    if (onFlushed !== undefined) void Promise.resolve(null).then(onFlushed);
    return true;
  }

  end(body?: string | Uint8Array, encoding?: "latin1"): void {
    if (body !== undefined) this.write(typeof body === "string" ? Buffer.from(body, encoding) : body);
    this.#close();
  }

  /** Breaks the connection, unless the response is complete. */
  destroy(reason = "the connection was reset"): void {
    if (this.destroyed) return;
    this.#failure = new TransportError(reason, true);
    this.#response.reject(this.#failure);
    this.#close();
  }

  // The client needs no interim responses, and nothing is buffered.
  writeProcessing(): void {}
  writeContinue(): void {}
  flushHeaders(): void {}

  #close(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.socket.destroy();
    this.#onReadable?.();
    // Handlers expect the event after their own call has returned.
    void Promise.resolve().then(() => this.emit("close"));
  }

  async *#chunks(): AsyncGenerator<Uint8Array, void, void> {
    try {
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure;
        if (this.#unread.length > 0) yield Buffer.concat(this.#unread.splice(0));
        else if (this.destroyed) return;
        else await this.#readable();
      }
    } finally {
      this.destroy();
    }
  }

  async #whole(bytesMax: number): Promise<Uint8Array> {
    while (!this.destroyed) await this.#readable();
    if (this.#failure !== undefined) throw this.#failure;
    const body = Buffer.concat(this.#unread);
    if (body.length > bytesMax) throw new TransportError("the response is too large", true);
    return body;
  }

  #readable(): Promise<void> {
    return new Promise((resolve) => {
      this.#onReadable = resolve;
    });
  }
}
