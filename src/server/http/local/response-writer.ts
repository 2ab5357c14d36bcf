/**
 * @module
 * A response to the embedding program, in the shape that handlers expect. It has no backpressure, because the program's
 * clients send only requests whose whole response they collect.
 */

import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { localBodyBytesMax, type ResponseMessage } from "../../../actors/protocol/main-ingress.ts";
import type { StreamableResponse } from "../exchange/message.ts";
import { httpDate } from "../fast-path/date.ts";

const noBody = new Uint8Array(0);

/** Emits `close` once, when the response is complete or abandoned. */
export class LocalResponseWriter extends EventEmitter implements StreamableResponse {
  readonly socket: Socket;
  readonly shouldKeepAlive = true;
  readonly writableLength = 0;
  statusCode = 0;
  destroyed = false;
  readonly #id: number;
  readonly #send: (message: ResponseMessage) => void;
  #headers = "";

  constructor(id: number, socket: Socket, send: (message: ResponseMessage) => void) {
    super();
    this.socket = socket;
    this.#id = id;
    this.#send = send;
  }

  writeHead(status: number, headers: string[]): void {
    this.statusCode = status;
    this.#headers = `${headers.join("\n")}\nDate\n${httpDate()}`;
  }

  write(content: string | Uint8Array, onFlushed?: (error?: Error | null) => void): boolean {
    const bytes = typeof content === "string" ? Buffer.from(content) : content;
    for (let at = 0; at < bytes.length && !this.destroyed; at += localBodyBytesMax)
      this.#send({ kind: "piece", id: this.#id, body: bytes.subarray(at, at + localBodyBytesMax) });
    if (onFlushed !== undefined) queueMicrotask(onFlushed);
    return true;
  }

  end(content: string | Uint8Array = noBody, encoding: "latin1" | "utf8" = "utf8"): void {
    if (this.destroyed) return;
    let body = typeof content === "string" ? Buffer.from(content, encoding) : content;
    if (body.length > localBodyBytesMax) {
      this.write(body);
      body = noBody;
    }
    this.#send({ kind: "response", id: this.#id, status: this.statusCode, headers: this.#headers, body });
    this.close();
  }

  destroy(): void {
    if (!this.destroyed) this.#send({ kind: "reset", id: this.#id });
    this.close();
  }

  /** Discards whatever is written from now on. */
  close(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    // Handlers expect the event after their own call has returned.
    if (this.listenerCount("close") > 0) queueMicrotask(() => this.emit("close"));
  }

  // The client needs no interim responses.
  writeProcessing(): void {}
  writeContinue(): void {}
  flushHeaders(): void {}
}
