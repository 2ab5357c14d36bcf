/**
 * @module
 * Serves the subscribers that have no connection, as in an outage or at a node's limit of watches: it lets them poll,
 * and reports the cause. One poll is in flight at a time, so that a node at its limit does not get a flood of reads.
 *
 * They poll about once a second, and less often if there are many.
 *
 * Each of them reports `there is no watch` with the cause: after 5 s if the nodes respond `OVERLOADED`, otherwise after
 * 12 s, and then once a minute. Maps, locks and elections have no `onError`, and warn. A subscriber that lacks only the
 * connection for messages that are not durable reports `there is no stream`.
 */

import type { ClockTimer } from "../../base/async/clock.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import type { Subscriber } from "./watch-stream.ts";

/** Time is counted in ticks, so that a blocked thread is not taken for a shortage. */
const tickMs = 1_000;
/** When the first report is due if the nodes reject the watch. */
const rejectedTicks = 5;
/** The same in an outage. A failover is shorter, and a task with the default `ttl` reports its lost lease instead. */
const outageTicks = 12;
const reportEveryTicks = 60;
/** After a round of polls, the client pauses as long as the round took, up to this limit. */
const pauseMsMax = 5_000;

type Waiter = Pick<Subscriber, "onShortage" | "poll">;

export class WatchShortage {
  readonly #link: ClusterLink;
  readonly #effect: string | undefined;
  /** `ticks` counts from the start of the subscriber's shortage, or from its last report. */
  readonly #waits = new Map<Waiter, { ticks: number; isReported: boolean }>();
  #timer: ClockTimer | undefined;
  #cause: unknown;
  /** Infinite during a round of polls. */
  #pollFromMs = 0;

  /** `effect`: see `shortageError`. */
  constructor(link: ClusterLink, effect?: string) {
    this.#link = link;
    this.#effect = effect;
  }

  add(subscriber: Waiter): void {
    this.#waits.set(subscriber, { ticks: 0, isReported: false });
    this.#timer ??= this.#startTimer();
  }

  delete(subscriber: Waiter): void {
    if (!this.#waits.delete(subscriber) || this.#waits.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#cause = undefined;
  }

  /** Notes why the last connection has failed. */
  setCause(cause: unknown): void {
    this.#cause = cause;
  }

  #startTimer(): ClockTimer {
    return this.#link.detached(() => this.#link.clock.setTimer(tickMs, () => this.#tick())).unref();
  }

  #tick(): void {
    this.#timer = this.#startTimer();
    const cause = this.#cause;
    const firstTicks = cause instanceof BalsaError && cause.code === "OVERLOADED" ? rejectedTicks : outageTicks;
    for (const [subscriber, wait] of this.#waits) {
      wait.ticks += 1;
      if (wait.ticks < (wait.isReported ? reportEveryTicks : firstTicks)) continue;
      wait.ticks = 0;
      wait.isReported = true;
      subscriber.onShortage(shortageError(cause, this.#effect));
    }
    if (this.#link.clock.monotonic() >= this.#pollFromMs) void this.#poll();
  }

  async #poll(): Promise<void> {
    const startedMs = this.#link.clock.monotonic();
    this.#pollFromMs = Number.POSITIVE_INFINITY;
    for (const subscriber of [...this.#waits.keys()]) {
      try {
        if (this.#waits.has(subscriber)) await subscriber.poll?.();
      } catch {
        // The shortage is reported already, and the next round tries again.
      }
    }
    const nowMs = this.#link.clock.monotonic();
    this.#pollFromMs = nowMs + Math.min(nowMs - startedMs, pauseMsMax);
  }
}

/** The error for a task that cannot get a watch. It starts with `effect`, and has the code of its cause, if any. */
export function shortageError(cause: unknown, effect = "there is no watch, so changes arrive late"): BalsaError {
  const fallback = cause === undefined ? "TIMEOUT" : "CONNECTION_LOST";
  const why = cause === undefined ? "no node has responded" : messageOf(cause);
  return new BalsaError(cause instanceof BalsaError ? cause.code : fallback, `${effect}: ${why}`, "not-applied");
}
