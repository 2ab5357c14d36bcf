/**
 * @module
 * Reports a cancellation to its attempt within a second. A worker watches its markers only once an attempt has run for
 * half a second, so short jobs cost no request.
 */

import type { ClockTimer } from "../../../../base/async/clock.ts";
import { textOf } from "../../../../base/bytes.ts";
import type { Session } from "../session.ts";

/** The other half of the second is left for opening the watch. */
const delayMs = 500;

export interface WatchedAttempt {
  readonly slot: number;
  readonly fence: number;
  /** By the monotonic clock. */
  readonly startedAtMs: number;
  onCancelled(): void;
}

export class CancelWatch {
  readonly #session: Session;
  readonly #attempts: ReadonlySet<WatchedAttempt>;
  readonly #readSlots: () => Promise<void>;
  /** By slot, the revision of its last marker. It may arrive before its attempt has started. */
  readonly #markers = new Map<number, number>();
  #readAt = 0;
  #timer: ClockTimer | undefined;
  #unsubscribe: (() => void) | undefined;

  /** `attempts` are the running ones, oldest first. `readSlots` finds the cancelled ones without a watch. */
  constructor(session: Session, attempts: ReadonlySet<WatchedAttempt>, readSlots: () => Promise<void>) {
    this.#session = session;
    this.#attempts = attempts;
    this.#readSlots = readSlots;
  }

  onStart(attempt: WatchedAttempt): void {
    if (this.#unsubscribe === undefined) this.#timer ??= this.#startTimer(delayMs);
    else this.#report(attempt);
  }

  /** The slots were read at this revision, so a new watch needs no earlier history. */
  onRead(revision: number): void {
    this.#readAt = Math.max(this.#readAt, revision);
  }

  /** Closes the watch unless an attempt needs it. Opening one for each long job would cost more than a rare call. */
  trim(): void {
    if (this.#unsubscribe === undefined || this.#dueInMs() <= 0) return;
    this.close();
    this.#openIfDue();
  }

  close(): void {
    this.#timer?.cancel();
    this.#unsubscribe?.();
    this.#timer = this.#unsubscribe = undefined;
  }

  get #oldest(): WatchedAttempt | undefined {
    return this.#attempts.values().next().value;
  }

  #dueInMs(): number {
    const { startedAtMs = Number.POSITIVE_INFINITY } = this.#oldest ?? {};
    return startedAtMs + delayMs - this.#session.context.clock.monotonic();
  }

  #startTimer(ms: number): ClockTimer {
    return this.#session.context.clock.setTimer(ms, () => this.#openIfDue()).unref();
  }

  #openIfDue(): void {
    const oldest = this.#oldest;
    this.#timer = undefined;
    if (oldest === undefined) return;
    const dueInMs = this.#dueInMs();
    if (dueInMs > 0) this.#timer = this.#startTimer(dueInMs);
    else this.#open(Math.max(oldest.fence, this.#readAt));
  }

  #open(since: number): void {
    const { context, id } = this.#session;
    const prefix = `${context.layout.cancelled}${id}/`;
    this.#unsubscribe = context.runtime.subscribe({ prefix }, since, {
      onRevision: (revision, changes) => {
        const puts = changes.filter(({ kind }) => kind === "put");
        for (const { key } of puts) this.#markers.set(Number(textOf(key).slice(prefix.length)), revision);
        if (puts.length > 0) for (const attempt of this.#attempts) this.#report(attempt);
      },
      // The polls keep the signal on time, and an outage is reported by the requests that it delays.
      onShortage: () => undefined,
      poll: this.#readSlots,
      onEnd: () => {
        this.close();
        if (this.#attempts.size === 0) return;
        this.#timer = this.#startTimer(delayMs);
        void this.#readSlots();
      },
    });
  }

  #report(attempt: WatchedAttempt): void {
    if ((this.#markers.get(attempt.slot) ?? 0) > attempt.fence) attempt.onCancelled();
  }
}
