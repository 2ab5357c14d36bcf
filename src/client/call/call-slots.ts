/**
 * @module
 * Limits a client's calls in flight. The requests of locks and all other calls take freed slots alternately, so a crowd
 * of one kind cannot starve the other. Among those of locks, a release goes first.
 */

import { onAbort } from "../../base/async/abort.ts";
import type { Clock, ClockTimer } from "../../base/async/clock.ts";
import { setResponseTimer } from "../../base/async/response-timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Call } from "./call.ts";
import { unsentDetail } from "./failures.ts";

/** The limit of calls in flight, and so of their connections. More would not raise the write throughput. */
const callsMax = 128;

/** Offers a slot to a waiting call. Returns false if it has stopped waiting. */
type Waiter = () => boolean;

/** Waiters in order of arrival. */
class Line {
  #arrivals: Waiter[] = [];
  /** The earlier waiters, in reverse: `shift` is slow on a long array. */
  #front: Waiter[] = [];

  add(waiter: Waiter): void {
    this.#arrivals.push(waiter);
  }

  /** Gives a slot to the first waiter. False if there is none. */
  handOver(): boolean {
    while (this.#front.length + this.#arrivals.length > 0) {
      if (this.#front.length === 0) [this.#front, this.#arrivals] = [this.#arrivals.reverse(), this.#front];
      if (this.#front.pop()?.() === true) return true;
    }
    return false;
  }
}

export class CallSlots {
  readonly #clock: Clock;
  readonly #releases = new Line();
  readonly #lockSteps = new Line();
  readonly #others = new Line();
  #free = callsMax;
  #isLockNext = true;
  #respondedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** When a call in a slot last got its response. */
  get respondedAtMs(): number {
    return this.#respondedAtMs;
  }

  /** Takes a slot if one is free. */
  tryAcquire(): boolean {
    if (this.#free <= 0) return false;
    this.#free -= 1;
    return true;
  }

  /** Waits for a freed slot, and resolves with the call's deadline. Rejects with `TIMEOUT`, or with its signal's reason. */
  async wait({ lockStep, signal, background }: Call, timeoutMs: number): Promise<number> {
    const clock = this.#clock;
    const startMs = clock.monotonic();
    // Each response restarts the timeout of a lock's request. A failure does not, so an outage takes one timeout only.
    const restartsUntilMs = lockStep?.deadlineMs ?? startMs;
    const deadline = (): number => Math.max(startMs, Math.min(this.#respondedAtMs, restartsUntilMs)) + timeoutMs;
    const remainingMs = (): number => deadline() - clock.monotonic();
    let state: "waiting" | "admitted" | "left" = "waiting";
    let timer: ClockTimer | undefined;
    let unsubscribe = (): void => undefined;
    const isAdmitted = await new Promise<boolean>((resolve) => {
      const end = (next: typeof state): boolean => {
        if (state !== "waiting") return false;
        state = next;
        resolve(next === "admitted");
        return true;
      };
      const arm = (ms: number): void => {
        const onTimer = (): unknown => (remainingMs() > 0 ? arm(Math.ceil(remainingMs())) : end("left"));
        // After a block of the event loop, the responses that extend a lock's wait are still unread.
        timer = lockStep === undefined ? clock.setTimer(ms, onTimer) : setResponseTimer(clock, ms, onTimer);
        if (background === true) timer.unref();
      };
      const lockLine = lockStep?.isRelease === true ? this.#releases : this.#lockSteps;
      (lockStep === undefined ? this.#others : lockLine).add(() => end("admitted"));
      arm(timeoutMs);
      unsubscribe = onAbort(signal, () => end("left"));
    });
    timer?.cancel();
    unsubscribe();
    if (isAdmitted) return deadline();
    signal?.throwIfAborted();
    const detail = `${unsentDetail}: ${callsMax} other calls of this client were in flight`;
    throw new BalsaError("TIMEOUT", detail, "not-applied");
  }

  /** Takes a slot, or waits for one. Resolves with false at the deadline, and rejects with the signal's reason. */
  async acquireBy(call: Call, deadlineMs: number): Promise<boolean> {
    if (this.tryAcquire()) return true;
    try {
      await this.wait({ ...call, lockStep: undefined }, Math.max(1, Math.ceil(deadlineMs - this.#clock.monotonic())));
      return true;
    } catch {
      call.signal?.throwIfAborted();
      return false;
    }
  }

  /** A call in a slot has got its response. */
  onResponse(): void {
    this.#respondedAtMs = this.#clock.monotonic();
  }

  release(): void {
    if (!this.#handOver()) this.#free += 1;
  }

  /** Gives every waiter a slot, beyond the limit. */
  admitAll(): void {
    while (this.#handOver()) this.#free -= 1;
  }

  #handOver(): boolean {
    const ofLocks = [this.#releases, this.#lockSteps];
    const order = this.#isLockNext ? [...ofLocks, this.#others] : [this.#others, ...ofLocks];
    const served = order.find((line) => line.handOver());
    if (served === undefined) return false;
    this.#isLockNext = served === this.#others;
    return true;
  }
}
