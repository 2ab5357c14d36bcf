/**
 * @module
 * Hedged requests: while an attempt has no response, copies of it go out on other connections. A client cannot tell a
 * slow node from a vanished one, so the attempt itself stays open.
 *
 * A slow node must not pay for the copies with handshakes. So before a copy, the client closes only the idle
 * connections that have had no response since the silent request (`Transport.closeIdle`).
 *
 * Only keep-alives are hedged. A copy needs no request id, because it can only extend the lease, and the client counts
 * the ttl from the start of the call.
 */

import { onAbort } from "../../base/async/abort.ts";
import type { Clock, ClockTimer } from "../../base/async/clock.ts";
import { setResponseTimer } from "../../base/async/response-timer.ts";
import { Semaphore } from "../../base/async/semaphore.ts";

const intervalsPerTimeout = 8;
const intervalMsMin = 50;
const intervalMsMax = 1_000;
/** A browser has six connections to a host, and replaces a silent one only when its request is cancelled. */
const hedgesPerAttemptMax = 3;
/**
 * Without a leader, all attempts wait. Their hedges must not use up the process's file descriptors. Further hedges wait
 * for a slot.
 */
const hedgesPerClientMax = 128;

interface Hedge {
  readonly signal: AbortSignal;
  /** Starts at 1. */
  readonly number: number;
  readonly remainingMs: number;
  /** Whether the attempt has ended without this hedge. */
  readonly isOvertaken: () => boolean;
}

interface HedgedAttempt<R> {
  readonly deadline: number;
  readonly signal: AbortSignal | undefined;
  readonly send: (signal: AbortSignal) => Promise<R>;
  /** A hedge that rejects, or resolves with undefined, is ignored. */
  readonly sendHedge: (hedge: Hedge) => Promise<R | undefined>;
}

export class Hedger {
  readonly #clock: Clock;
  readonly #slots = new Semaphore(hedgesPerClientMax);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Settles like `send`, unless a hedge has a result first. */
  run<R>(attempt: HedgedAttempt<R>): Promise<R> {
    return new Race(this.#clock, this.#slots, attempt).run();
  }
}

/** The requests of one attempt. */
class Race<R> {
  readonly #clock: Clock;
  readonly #slots: Semaphore;
  readonly #attempt: HedgedAttempt<R>;
  readonly #intervalMs: number;
  /** Those in flight, by their number. The first request has 0. */
  readonly #requests = new Map<number, AbortController>();
  #hedges = 0;
  #timer: ClockTimer | undefined;
  #isOver = false;

  constructor(clock: Clock, slots: Semaphore, attempt: HedgedAttempt<R>) {
    this.#clock = clock;
    this.#slots = slots;
    this.#attempt = attempt;
    const shareMs = Math.ceil(this.#remainingMs / intervalsPerTimeout);
    this.#intervalMs = Math.max(intervalMsMin, Math.min(shareMs, intervalMsMax));
  }

  get #remainingMs(): number {
    return Math.ceil(this.#attempt.deadline - this.#clock.monotonic());
  }

  async run(): Promise<R> {
    const { signal, send } = this.#attempt;
    const startMs = this.#clock.monotonic();
    const first = new AbortController();
    this.#requests.set(0, first);
    const unsubscribe = onAbort(signal, () => first.abort(signal?.reason));
    let winner = Number.POSITIVE_INFINITY;
    try {
      let result: R;
      [winner, result] = await new Promise<[number, R]>((resolve, reject) => {
        this.#awaitSilence(resolve);
        send(first.signal).then((sent) => resolve([0, sent]), reject);
      });
      return result;
    } finally {
      this.#isOver = true;
      this.#timer?.cancel();
      unsubscribe();
      if (this.#hedges > 0) this.#cancelAround(winner, this.#clock.monotonic() - startMs);
    }
  }

  /**
   * A request that the winner has overtaken may never end. Later ones are probably just as slow as the winner, so they get
   * its time again: cancelling them would close their connections, and a slow node would pay for new handshakes.
   */
  #cancelAround(winner: number, tookMs: number): void {
    this.#requests.delete(winner);
    for (const [number, request] of this.#requests) {
      if (number < winner) request.abort();
      else this.#clock.setTimer(tookMs, () => request.abort()).unref();
    }
  }

  #awaitSilence(onResult: (winner: [number, R]) => void): void {
    this.#timer = setResponseTimer(this.#clock, this.#intervalMs, () => {
      this.#awaitSilence(onResult);
      this.#hedge(onResult).catch(() => undefined);
    }).unref();
  }

  /** Sends one more hedge, if it gets a slot before the next one is due. */
  async #hedge(onResult: (winner: [number, R]) => void): Promise<void> {
    // The oldest hedge stays open, since it may only be slow.
    if (this.#requests.size > hedgesPerAttemptMax) [...this.#requests.values()][2]?.abort();
    const slots = this.#slots;
    if (!slots.tryAcquire() && !(await slots.acquireWithin(this.#intervalMs, this.#attempt.signal, this.#clock)))
      return;
    const remainingMs = this.#remainingMs;
    if (this.#isOver || remainingMs <= 0) return slots.release();
    const number = ++this.#hedges;
    const request = new AbortController();
    this.#requests.set(number, request);
    try {
      const isOvertaken = (): boolean => this.#isOver;
      const result = await this.#attempt.sendHedge({ signal: request.signal, number, remainingMs, isOvertaken });
      if (result !== undefined) onResult([number, result]);
    } finally {
      this.#requests.delete(number);
      slots.release();
    }
  }
}
