/**
 * @module
 * One request and its answer within their time, whole or as a stream, and how far it came when it failed.
 */

import { onAbort } from "../../base/async/abort.ts";
import { startBackgroundTimer, type Timer } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isError, messageOf } from "../../base/errors/caught.ts";
import {
  Ending,
  type Transport,
  type TransportAnswer,
  TransportError,
  type TransportRequest,
  wordsOf,
} from "./transport.ts";

export interface Exchange extends Pick<TransportRequest, "method" | "endpoint" | "path" | "headers" | "body"> {
  /** Counted from the call to the last byte of the answer; of a stream, to the end of its head. */
  readonly timeoutMs: number;
  /** Counted to the end of the answer's head, where that shall come sooner than the rest. */
  readonly headTimeoutMs?: number;
  /** Each ends the exchange, a stream too. */
  readonly signals?: readonly (AbortSignal | undefined)[];
  /** Whether the program may end while it is under way. Default false. */
  readonly background?: boolean | undefined;
}

export interface Answer extends Pick<TransportAnswer, "status" | "headers"> {
  readonly body: Uint8Array;
}

/** An answer whose body is still to come. Whoever has it calls `close` in the end. */
export interface OpenAnswer extends Pick<TransportAnswer, "status" | "headers" | "chunks"> {
  close(): void;
}

/** The exchange failed; `sent` says whether the node may have seen the request. */
export class ExchangeError extends Error {
  readonly sent: boolean;
  readonly timedOut: boolean;

  constructor(message: string, state: { readonly sent: boolean; readonly timedOut: boolean }) {
    super(message);
    this.name = "ExchangeError";
    this.sent = state.sent;
    this.timedOut = state.timedOut;
  }
}

/** More than a node answers with: the largest value as base64 in JSON, and some room. */
const answerBytesMax = 128 * 1024 * 1024;

/** Throws an ExchangeError, or a BalsaError for a request that cannot be sent. */
export async function exchange(transport: Transport, asked: Exchange): Promise<Answer> {
  const attempt = new Attempt(transport, asked);
  try {
    attempt.endAfter(asked.timeoutMs);
    return await attempt.collect(await attempt.head());
  } finally {
    attempt.release();
  }
}

/** As `exchange`, and a success is left open, so that its body can be read as it comes. */
export async function openExchange(transport: Transport, asked: Exchange): Promise<Answer | OpenAnswer> {
  const attempt = new Attempt(transport, { ...asked, headTimeoutMs: asked.headTimeoutMs ?? asked.timeoutMs });
  try {
    const answer = await attempt.head();
    if (answer.status === 200) return attempt.leaveOpen(answer);
    attempt.endAfter(asked.timeoutMs);
    const whole = await attempt.collect(answer);
    attempt.release();
    return whole;
  } catch (cause) {
    attempt.release();
    throw cause;
  }
}

/** One request on its way. */
class Attempt {
  readonly #transport: Transport;
  readonly #asked: Exchange;
  readonly #ending = new Ending();
  readonly #unlink: readonly (() => void)[];
  readonly #timers: Timer[] = [];
  #timedOut = false;

  constructor(transport: Transport, asked: Exchange) {
    this.#transport = transport;
    this.#asked = asked;
    this.#unlink = (asked.signals ?? []).map((signal) => onAbort(signal, () => this.#end(messageOf(signal?.reason))));
  }

  endAfter(timeoutMs: number): Timer {
    const start = this.#asked.background === true ? startBackgroundTimer : setTimeout;
    const timer = start(() => {
      this.#timedOut = true;
      this.#end(`no answer within ${timeoutMs} ms`);
    }, timeoutMs);
    this.#timers.push(timer);
    return timer;
  }

  async head(): Promise<TransportAnswer> {
    const { method, endpoint, path, headers, body, headTimeoutMs, background = false } = this.#asked;
    const timer = headTimeoutMs === undefined ? undefined : this.endAfter(headTimeoutMs);
    try {
      const ending = this.#ending;
      return await this.#transport.request({ method, endpoint, path, headers, body, background, ending });
    } catch (cause) {
      throw this.#failure(cause);
    } finally {
      clearTimeout(timer);
    }
  }

  async collect(answer: TransportAnswer): Promise<Answer> {
    try {
      const { status, headers } = answer;
      return { status, headers, body: await answer.whole(answerBytesMax) };
    } catch (cause) {
      throw this.#failure(cause);
    }
  }

  leaveOpen({ status, headers, chunks }: TransportAnswer): OpenAnswer {
    const close = (): void => {
      this.release();
      this.#end("it was closed");
    };
    return { status, headers, chunks, close };
  }

  /** Nothing ends it any more, and it waits for nothing. */
  release(): void {
    for (const unlink of this.#unlink) unlink();
    for (const timer of this.#timers) clearTimeout(timer);
  }

  #end(reason: string): void {
    this.#ending.end(new Error(reason));
  }

  #failure(cause: unknown): unknown {
    if (cause instanceof BalsaError || !isError(cause)) return cause;
    const why = this.#ending.reason ?? cause;
    // What is no TransportError is a fault of this side, of which nothing is certain.
    const sent = cause instanceof TransportError ? cause.sent : true;
    return new ExchangeError(wordsOf(why), { sent, timedOut: this.#timedOut });
  }
}
