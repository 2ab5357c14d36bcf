/**
 * @module
 * The connection of the program that embeds the node. Its requests arrive as messages from the main thread, and pass
 * through the router like any other.
 */

import {
  type LocalRequest,
  localBodyBytesMax,
  type RequestMessage,
  type ResponseMessage,
} from "../../../actors/protocol/main-ingress.ts";
import { UnconnectedSocket } from "../../listener/unconnected-socket.ts";
import { Exchange, type Recorders } from "../exchange/exchange.ts";
import type { FastPathRequest } from "../fast-path/request.ts";
import type { Router } from "../router.ts";
import { LocalResponseWriter } from "./response-writer.ts";

/** The program holds the node's own credentials, so a request on this socket counts as presenting them. */
export class LocalSocket extends UnconnectedSocket {
  /** What the audit log and the log of slow requests name as the client. */
  override readonly remoteAddress = "local";
}

export class LocalConnection {
  readonly #router: Router;
  readonly #recorders: Recorders;
  readonly #sendFrame: (messages: readonly ResponseMessage[]) => void;
  /** The requests whose response is not complete, by id. */
  readonly #pending = new Map<number, { readonly exchange: Exchange; readonly response: LocalResponseWriter }>();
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

  #start({ id, method, path, headers, body }: LocalRequest): void {
    const socket = this.#socket;
    const request: FastPathRequest = {
      method,
      url: path,
      headers: { host: "localhost", "content-length": String(body.length), ...headers },
      rawHeaders: [],
      httpVersionMajor: 1,
      httpVersionMinor: 1,
      socket,
      complete: true,
      body,
    };
    const response = new LocalResponseWriter(id, socket, this.#send);
    const exchange = new Exchange(request, response, performance.now(), this.#recorders);
    this.#pending.set(id, { exchange, response });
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
    if (message.kind !== "piece") this.#pending.delete(message.id);
    if (this.#unsent.push(message) === 1) queueMicrotask(() => this.#flush());
    if (message.kind !== "reset") this.#unsentBytes += message.body.length;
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
