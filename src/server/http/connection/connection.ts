/**
 * @module
 * One client connection: its pending requests, and how it closes after a parse error.
 *
 * A submitted request may take effect, so no error may replace its response. A later parse error is reported only after
 * that response.
 */

import type { Socket } from "node:net";
import type { ErrorCode } from "../../../base/errors/codes.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { type HttpRequest, type HttpResponse, isStreamed } from "../exchange/message.ts";
import { rawProblem } from "../exchange/problem.ts";

/** How long the client has to read the last response before the connection is destroyed. */
const lingerMs = 1000;

/** An incoming request and its response object. */
export interface IncomingCall {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
  /** Whether the client waits for `100 Continue`. */
  readonly awaitsContinue: boolean;
}

export interface ConnectionOptions {
  /** Maximum responses that wait behind an earlier one; at least 1. */
  readonly pipelinedMax: number;
  /** Called with each postponed request, in order, once it may start. */
  readonly onReady: (arrival: IncomingCall) => void;
}

export class HttpConnection {
  /** Whether a request has arrived. */
  hasRequested = false;
  readonly #pipelinedMax: number;
  readonly #onReady: (arrival: IncomingCall) => void;
  #socket: Socket;
  /** Whether the connection is ready for HTTP. */
  #isOpen = false;
  /**
   * The pending requests, usually one. An array, since a Set's discarded tables would retain their contents (see
   * `IdMap`).
   */
  readonly #open: Exchange[] = [];
  /** The number of requests whose responses wait behind an earlier one. */
  #pipelined = 0;
  /**
   * Requests that wait until fewer are pipelined. The socket is paused meanwhile, so one chunk of input bounds them.
   */
  readonly #postponed: IncomingCall[] = [];
  /** The request whose body the postponed requests wait for, if any. */
  #awaited: Exchange | undefined;
  #hasResumeListener = false;
  #isEnding = false;
  #finalResponse = "";
  #linger: NodeJS.Timeout | undefined;
  #bytesTransferred = 0;
  #activeAtMs = performance.now();

  constructor(socket: Socket, { pipelinedMax, onReady }: ConnectionOptions) {
    this.#socket = socket;
    this.#pipelinedMax = pipelinedMax;
    this.#onReady = onReady;
  }

  /** The socket that carries, or will carry, HTTP. */
  get socket(): Socket {
    return this.#socket;
  }

  /** Marks the connection ready for HTTP over `socket`, which is a new one after a TLS handshake. */
  open(socket: Socket): void {
    this.#socket = socket;
    this.#isOpen = true;
    this.#activeAtMs = performance.now();
  }

  /** Whether the connection is ready for HTTP, and the client has sent nothing. */
  get hasSentNothing(): boolean {
    return this.#isOpen && this.#socket.bytesRead === 0;
  }

  /** Milliseconds since traffic was last observed. */
  idleMs(nowMs: number): number {
    const transferred = this.#socket.bytesRead + this.#socket.bytesWritten - this.#socket.writableLength;
    if (transferred !== this.#bytesTransferred) {
      this.#bytesTransferred = transferred;
      this.#activeAtMs = nowMs;
    }
    return nowMs - this.#activeAtMs;
  }

  /** Whether a request waits for its response. */
  get isBusy(): boolean {
    return this.#open.length > 0;
  }

  /** Whether further requests are ignored. */
  get isEnding(): boolean {
    return this.#isEnding;
  }

  /** Ignores further requests: the connection closes after the pending response. */
  ignoreFurtherRequests(): void {
    this.#isEnding = true;
  }

  /** Whether the socket is paused until earlier requests have their responses. */
  get isPaused(): boolean {
    return this.#postponed.length > 0;
  }

  /** Returns true if a pipelined request has to wait; it is passed to `onReady` later. */
  postpone(arrival: IncomingCall): boolean {
    if (!this.isPaused && this.#mayStart(arrival)) return false;
    this.#postponed.push(arrival);
    this.#socket.pause();
    this.#awaitBody();
    if (this.#hasResumeListener) return true;
    this.#hasResumeListener = true;
    // node:http resumes the socket whenever it is done with a request.
    this.#socket.on("resume", () => {
      if (this.isPaused) this.#socket.pause();
    });
    return true;
  }

  /**
   * Reads run concurrently, and so do writes, which keep their order in the log. Between a read and a write, the
   * earlier one completes first, as if the client had waited (RFC 9112 §9.3.2).
   */
  #mayStart({ request }: IncomingCall): boolean {
    if (this.#pipelined >= this.#pipelinedMax) return false;
    const last = this.#open.at(-1);
    return last === undefined || (!isArriving(last) && isRead(last.request) === isRead(request));
  }

  #startPostponed(): void {
    if (!this.isPaused || this.#socket.destroyed) return;
    for (let next = this.#postponed[0]; next !== undefined && this.#mayStart(next); next = this.#postponed[0]) {
      this.#postponed.shift();
      this.#onReady(next);
    }
    if (this.isPaused) this.#awaitBody();
    else this.#socket.resume();
  }

  /** A request is submitted once its body has arrived. Only then may the next one start. */
  #awaitBody(): void {
    const last = this.#open.at(-1);
    if (last === undefined || !isArriving(last) || last === this.#awaited || !isStreamed(last.request)) return;
    this.#awaited = last;
    last.request.once("end", () => this.#startPostponed());
  }

  hold(exchange: Exchange): void {
    if (this.#open.includes(exchange)) return;
    this.#open.push(exchange);
    exchange.onResponded = (responded) => this.#drop(responded);
  }

  /** Held until its response is sent, which may wait for earlier responses. */
  holdPipelined(exchange: Exchange): void {
    this.#open.push(exchange);
    this.#pipelined++;
    exchange.response.once("close", () => {
      this.#pipelined--;
      this.#drop(exchange);
    });
  }

  #drop(exchange: Exchange): void {
    const position = this.#open.indexOf(exchange);
    if (position >= 0) this.#open.splice(position, 1);
    this.#startPostponed();
    if (this.#finalResponse !== "" && this.#open.length === 0) this.#sendFinalResponse();
  }

  /** Rejects the connection's input: sends the error after all pending responses, then closes the connection. */
  reject(code: ErrorCode, detail: string): void {
    if (this.#finalResponse !== "") return;
    if (!this.#isOpen) return void this.#socket.destroy();
    this.#isEnding = true;
    // A truncated postponed request was never submitted, so this error is its response.
    if (this.#postponed.at(-1)?.request.complete === false) this.#postponed.pop();
    for (const exchange of this.#open) {
      // A request with a complete body gets its own response: the parse error came after it.
      if (!exchange.receiving || exchange.request.complete) continue;
      exchange.closing = true;
      exchange.isBodyTruncated = true;
      exchange.reject(code, detail);
      this.#startLinger();
      return;
    }
    this.#finalResponse = rawProblem(code, detail);
    if (this.#open.length === 0) this.#sendFinalResponse();
  }

  /** Call when the socket has closed. Returns the requests that got no response. */
  close(): readonly Exchange[] {
    clearTimeout(this.#linger);
    this.#postponed.length = 0;
    return this.#open.filter((exchange) => !exchange.responded);
  }

  #sendFinalResponse(): void {
    if (this.#socket.writable) this.#socket.end(this.#finalResponse);
    this.#startLinger();
  }

  #startLinger(): void {
    this.#linger ??= setTimeout(() => this.#socket.destroy(), lingerMs).unref();
  }
}

/** Whether the request is not submitted yet, because its body is still arriving. */
function isArriving({ receiving, responded }: Exchange): boolean {
  return receiving && !responded;
}

function isRead({ method }: HttpRequest): boolean {
  return method === "GET" || method === "HEAD";
}
