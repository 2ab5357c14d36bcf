/**
 * @module
 * The connection of the program that embeds the node. Its requests arrive as messages from the main thread, and pass
 * through the router like any other.
 */

import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import {
  type LocalRequest,
  localBodyBytesMax,
  type RequestMessage,
  type ResponseMessage,
} from "../../../actors/protocol/main-ingress.ts";
import { IdMap } from "../../../base/async/id-map.ts";
import { UnconnectedSocket } from "../../listener/unconnected-socket.ts";
import { Exchange, type Recorders } from "../exchange/exchange.ts";
import type { StreamableResponse } from "../exchange/message.ts";
import { httpDate } from "../fast-path/date.ts";
import { FastPathRequest } from "../fast-path/request.ts";
import type { Router } from "../router.ts";

/** The program holds the node's own credentials, so a request on this socket counts as presenting them. */
export class LocalSocket extends UnconnectedSocket {
  /** What the audit log and the log of slow requests name as the client. */
  override readonly remoteAddress = "local";
}

/** V8 allocates a literal that starts with a spread like an instance of a class: see `IdMap`. */
const hostHeader = { host: "localhost" };
const noRawHeaders: readonly string[] = [];

/** Not a literal: see `IdMap`. */
class PendingRequest {
  readonly exchange: Exchange;
  readonly response: LocalResponseWriter;

  constructor(exchange: Exchange, response: LocalResponseWriter) {
    this.exchange = exchange;
    this.response = response;
  }
}

export class LocalConnection {
  readonly #router: Router;
  readonly #recorders: Recorders;
  readonly #sendFrame: (messages: readonly ResponseMessage[]) => void;
  /** The requests whose response is not complete, by id. */
  readonly #pending = new IdMap<PendingRequest>();
  #socket = this.#newSocket();
  #unsent: ResponseMessage[] = [];
  #unsentBytes = 0;

  constructor(router: Router, recorders: Recorders, sendFrame: (messages: readonly ResponseMessage[]) => void) {
    this.#router = router;
    this.#recorders = recorders;
    this.#sendFrame = sendFrame;
  }

  get isBusy(): boolean {
    return this.#pending.size > 0;
  }

  onMessage(message: RequestMessage): void {
    if (message.kind === "request") this.#start(message);
    else if (message.kind === "read") this.#pending.get(message.id)?.response.onRead(message.bytes);
    else this.#abandon(message.id);
  }

  /** Ends the pending requests without a response. */
  reset(): void {
    for (const id of this.#pending.keys()) {
      this.#abandon(id);
      this.#send({ kind: "reset", id });
    }
    this.#flush();
  }

  #start({ id, method, path, headers, body, isStream }: LocalRequest): void {
    const socket = this.#socket;
    const allHeaders = { ...hostHeader, "content-length": String(body.length), ...headers };
    const request = new FastPathRequest(method, path, { headers: allHeaders, rawHeaders: noRawHeaders }, socket, body);
    const response = new LocalResponseWriter({ id, isStream }, socket, this.#send);
    const exchange = new Exchange(request, response, performance.now(), this.#recorders);
    this.#pending.add(id, new PendingRequest(exchange, response));
    this.#router.onRequest(exchange);
  }

  #abandon(id: number): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#pending.delete(id);
    const { exchange, response } = pending;
    if (!exchange.responded) {
      this.#recorders.slow.onAbandoned(exchange, performance.now());
      this.#router.abandon(exchange);
    }
    response.close();
  }

  /** The responses of one step share a frame. */
  readonly #send = (message: ResponseMessage): void => {
    if (message.kind === "response" || message.kind === "reset") this.#pending.delete(message.id);
    if (this.#unsent.push(message) === 1) queueMicrotask(() => this.#flush());
    if ("body" in message) this.#unsentBytes += message.body.length;
    if (this.#unsentBytes >= localBodyBytesMax) this.#flush();
  };

  #flush(): void {
    const messages = this.#unsent;
    this.#unsent = [];
    this.#unsentBytes = 0;
    this.#sendFrame(messages);
  }

  /** A handler that destroys the socket ends all its requests, as on the network. Later ones get a new socket. */
  #newSocket(): LocalSocket {
    return new LocalSocket(() => {
      this.#socket = this.#newSocket();
      this.reset();
    });
  }
}

const noBody = new Uint8Array(0);

/**
 * A response to the embedding program, in the shape that handlers expect. It never asks its writer to wait: the
 * program's clients collect a whole response, or read a stream whose writer limits `writableLength`.
 * Emits `close` once, when the response is complete or abandoned.
 */
class LocalResponseWriter extends EventEmitter implements StreamableResponse {
  readonly socket: Socket;
  readonly shouldKeepAlive = true;
  statusCode = 0;
  destroyed = false;
  readonly #id: number;
  readonly #isStream: boolean;
  readonly #send: (message: ResponseMessage) => void;
  #headers = "";
  #hasSentHead = false;
  #unreadBytes = 0;

  constructor(
    { id, isStream }: Pick<LocalRequest, "id" | "isStream">,
    socket: Socket,
    send: (message: ResponseMessage) => void,
  ) {
    super();
    this.socket = socket;
    this.#id = id;
    this.#isStream = isStream;
    this.#send = send;
  }

  /** What a stream's client has not read, beyond a socket's worth. A client that keeps up has no backlog. */
  get writableLength(): number {
    return Math.max(0, this.#unreadBytes - localBodyBytesMax);
  }

  writeHead(status: number, headers: string[]): void {
    this.statusCode = status;
    this.#headers = `${headers.join("\n")}\nDate\n${httpDate()}`;
  }

  onRead(bytes: number): void {
    this.#unreadBytes -= bytes;
  }

  write(content: string | Uint8Array, onFlushed?: (error?: Error | null) => void): boolean {
    const bytes = typeof content === "string" ? Buffer.from(content) : content;
    if (this.#isStream && !this.destroyed) {
      if (!this.#hasSentHead)
        this.#send({ kind: "head", id: this.#id, status: this.statusCode, headers: this.#headers });
      this.#hasSentHead = true;
      this.#unreadBytes += bytes.length;
    }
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
