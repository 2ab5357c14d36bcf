/**
 * @module
 * One request and its response, buffered or streamed, with timeouts. An error records whether the request was sent.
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
  /** The time limit until the last byte of the response; for a stream, until the end of its head. */
  readonly timeoutMs: number;
  /** A shorter time limit for the response's head. */
  readonly headTimeoutMs?: number;
  /** Each signal cancels the exchange, including an open stream. */
  readonly signals?: readonly (AbortSignal | undefined)[];
  /** Whether the process may exit while the request is in flight. Default false. */
  readonly background?: boolean | undefined;
}

export interface Answer extends Pick<TransportAnswer, "status" | "headers"> {
  readonly body: Uint8Array;
}

/** A response whose body has not been read yet. Its owner must call `close`. */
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

/** Larger than any response of a node: the largest value as base64 in JSON, plus a margin. */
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

/** Like `exchange`, but leaves the body of a 200 open for streaming. */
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

/** One request in flight. */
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
      this.#end(`no response within ${timeoutMs} ms`);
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

  /** Removes the signal listeners and the timers. */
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
    // Any other error is a local failure, after which the request may have been sent.
    const sent = cause instanceof TransportError ? cause.sent : true;
    return new ExchangeError(wordsOf(why), { sent, timedOut: this.#timedOut });
  }
}
