/**
 * @module
 * One client connection: which of its requests are owed an answer, and how it ends when it can no longer be parsed.
 *
 * A request that has been submitted may have its effect, so nothing may be said in its place: what cannot be
 * parsed behind it is answered only after it.
 */

import type { Socket } from "node:net";
import type { ErrorCode } from "../../../base/errors/codes.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { type HttpRequest, type HttpResponse, isStreamed } from "../exchange/message.ts";
import { rawProblem } from "../exchange/problem.ts";

/** So long the client has to read a last answer before the connection is cut. */
const lingerMs = 1000;

/** A request that has come, and where its answer goes. */
export interface Arrival {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
  /** Whether the client waits for `100 Continue`. */
  readonly awaitsContinue: boolean;
}

export interface ConnectionOptions {
  /** Answers that may wait behind an earlier one; at least 1. */
  readonly pipelinedMax: number;
  /** Given each request that was postponed, in order, when its turn has come. */
  readonly onTurn: (arrival: Arrival) => void;
}

export class Connection {
  /** Whether a request has come. */
  hasAsked = false;
  readonly #pipelinedMax: number;
  readonly #onTurn: (arrival: Arrival) => void;
  #socket: Socket;
  /** Whether HTTP is spoken. */
  #isOpen = false;
  /** Mostly one. An array, since the tables that a Set leaves behind would keep what was in them (see `ById`). */
  readonly #open: Exchange[] = [];
  /** Requests whose answers wait behind an earlier one. */
  #pipelined = 0;
  /** Requests that wait until fewer are pipelined. The socket is not read meanwhile, so one piece of it bounds them. */
  readonly #postponed: Arrival[] = [];
  /** The one whose body they wait for, if any. */
  #awaited: Exchange | undefined;
  #isGuarded = false;
  #ending = false;
  #lastWords = "";
  #linger: NodeJS.Timeout | undefined;
  #bytesMoved = 0;
  #movedAtMs = performance.now();

  constructor(socket: Socket, { pipelinedMax, onTurn }: ConnectionOptions) {
    this.#socket = socket;
    this.#pipelinedMax = pipelinedMax;
    this.#onTurn = onTurn;
  }

  /** On which HTTP is or will be spoken. */
  get socket(): Socket {
    return this.#socket;
  }

  /** HTTP is spoken from now on: over `socket`, which is another one when TLS has begun. */
  open(socket: Socket): void {
    this.#socket = socket;
    this.#isOpen = true;
    this.#movedAtMs = performance.now();
  }

  /** Whether HTTP could be spoken, and the client has not said a word. */
  get isMute(): boolean {
    return this.#isOpen && this.#socket.bytesRead === 0;
  }

  /** Milliseconds since bytes were last seen to have moved. */
  silentMs(nowMs: number): number {
    const moved = this.#socket.bytesRead + this.#socket.bytesWritten - this.#socket.writableLength;
    if (moved !== this.#bytesMoved) {
      this.#bytesMoved = moved;
      this.#movedAtMs = nowMs;
    }
    return nowMs - this.#movedAtMs;
  }

  /** Whether a request waits for its answer. */
  get isBusy(): boolean {
    return this.#open.length > 0;
  }

  /** Whether nothing that comes after is heard. */
  get isEnding(): boolean {
    return this.#ending;
  }

  /** The connection ends with the answer that is owed. */
  hearNoMore(): void {
    this.#ending = true;
  }

  /** Whether the socket is left unread until earlier requests are answered. */
  get isHeldBack(): boolean {
    return this.#postponed.length > 0;
  }

  /** Whether a pipelined request has to wait: it is given to `onTurn` later. */
  postpone(arrival: Arrival): boolean {
    if (!this.isHeldBack && this.#mayBegin(arrival)) return false;
    this.#postponed.push(arrival);
    this.#socket.pause();
    this.#awaitBody();
    if (this.#isGuarded) return true;
    this.#isGuarded = true;
    // node:http resumes the socket whenever it is done with a request.
    this.#socket.on("resume", () => {
      if (this.isHeldBack) this.#socket.pause();
    });
    return true;
  }

  /**
   * Reads run side by side, and so do writes, which keep their order in the log. Between a read and a write the earlier
   * one is answered first, as if the client had waited (RFC 9112 §9.3.2).
   */
  #mayBegin({ request }: Arrival): boolean {
    if (this.#pipelined >= this.#pipelinedMax) return false;
    const last = this.#open.at(-1);
    return last === undefined || (!isArriving(last) && isRead(last.request) === isRead(request));
  }

  #takeTurns(): void {
    if (!this.isHeldBack || this.#socket.destroyed) return;
    for (let next = this.#postponed[0]; next !== undefined && this.#mayBegin(next); next = this.#postponed[0]) {
      this.#postponed.shift();
      this.#onTurn(next);
    }
    if (this.isHeldBack) this.#awaitBody();
    else this.#socket.resume();
  }

  /** The node is asked once a body is there: after that the next may begin. */
  #awaitBody(): void {
    const last = this.#open.at(-1);
    if (last === undefined || !isArriving(last) || last === this.#awaited || !isStreamed(last.request)) return;
    this.#awaited = last;
    last.request.once("end", () => this.#takeTurns());
  }

  hold(exchange: Exchange): void {
    if (this.#open.includes(exchange)) return;
    this.#open.push(exchange);
    exchange.onAnswered = (answered) => this.#drop(answered);
  }

  /** Held until its answer has left, since answers ahead of it may not have yet. */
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
    this.#takeTurns();
    if (this.#lastWords !== "" && this.#open.length === 0) this.#sayLastWords();
  }

  /** What came on this connection cannot be understood: says so behind every answer that is owed, then ends it. */
  refuse(code: ErrorCode, detail: string): void {
    if (this.#lastWords !== "") return;
    if (!this.#isOpen) return void this.#socket.destroy();
    this.#ending = true;
    // Of a postponed request that broke off nothing has been asked: these words are its answer.
    if (this.#postponed.at(-1)?.request.complete === false) this.#postponed.pop();
    for (const exchange of this.#open) {
      // One whose body is all there is owed its own answer: what cannot be parsed came behind it.
      if (!exchange.receiving || exchange.request.complete) continue;
      exchange.closing = true;
      exchange.brokenOff = true;
      exchange.refuse(code, detail);
      this.#lingerOn();
      return;
    }
    this.#lastWords = rawProblem(code, detail);
    if (this.#open.length === 0) this.#sayLastWords();
  }

  /** The socket is closed. Gives the requests that were not answered. */
  close(): readonly Exchange[] {
    clearTimeout(this.#linger);
    this.#postponed.length = 0;
    return this.#open.filter((exchange) => !exchange.answered);
  }

  #sayLastWords(): void {
    if (this.#socket.writable) this.#socket.end(this.#lastWords);
    this.#lingerOn();
  }

  #lingerOn(): void {
    this.#linger ??= setTimeout(() => this.#socket.destroy(), lingerMs).unref();
  }
}

/** Whether the node has not been asked yet, since the rest of the body is awaited. */
function isArriving({ receiving, answered }: Exchange): boolean {
  return receiving && !answered;
}

function isRead({ method }: HttpRequest): boolean {
  return method === "GET" || method === "HEAD";
}
