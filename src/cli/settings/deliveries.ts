/**
 * @module
 * When `balsa follow` delivers: at the start, after changes have settled, and again after a failure.
 */

import { onAbort } from "../../base/async/abort.ts";
import { type Clock, type ClockTimer, systemClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";

/** A delivery follows once no value has changed for this long. */
const quietMs = 1_000;
/** A folder that keeps changing is delivered this long after its first change. */
const delayMsMax = 5_000;
const retryMsMin = 1_000;
const retryMsMax = 60_000;
/** Changes that have waited this long for a running delivery get a notice. */
const noticeMs = 10_000;

export interface DeliveryDependencies {
  /** Delivers the keys as they are at the call. Resolves with the cause of a failure, and never rejects. */
  readonly deliver: () => Promise<string | undefined>;
  readonly notify: (line: string) => void;
  readonly clock?: Clock;
}

export class Deliveries {
  readonly #dependencies: DeliveryDependencies;
  readonly #clock: Clock;
  /** The monotonic times of the changes that no delivery has started with. */
  #changed: { readonly firstMs: number; readonly lastMs: number } | undefined;
  /** Ends the current pause. */
  #pause: AbortController | undefined;
  #isDelivering = false;
  #noticeTimer: ClockTimer | undefined;

  constructor(dependencies: DeliveryDependencies) {
    this.#dependencies = dependencies;
    this.#clock = dependencies.clock ?? systemClock;
  }

  onChange(): void {
    const nowMs = this.#clock.monotonic();
    this.#changed = { firstMs: this.#changed?.firstMs ?? nowMs, lastMs: nowMs };
    this.#pause?.abort();
    if (!this.#isDelivering) return;
    this.#noticeTimer ??= this.#clock.setTimer(noticeMs, () =>
      this.#dependencies.notify(
        `changes have waited ${noticeMs / 1_000} s for the running delivery, and follow when it ends`,
      ),
    );
  }

  /** Resolves once `signal` has aborted, and no delivery runs. */
  async run(signal: AbortSignal): Promise<void> {
    const unsubscribe = onAbort(signal, () => this.#pause?.abort());
    let retryMs = retryMsMin;
    while (!signal.aborted) {
      const failure = await this.#deliver();
      const next = this.#changed === undefined ? `trying again in ${retryMs / 1_000} s` : "trying the newer keys";
      if (failure !== undefined) this.#dependencies.notify(signal.aborted ? failure : `${failure}; ${next}`);
      await this.#untilDue(
        failure === undefined ? Number.POSITIVE_INFINITY : this.#clock.monotonic() + retryMs,
        signal,
      );
      retryMs = this.#changed === undefined ? Math.min(2 * retryMs, retryMsMax) : retryMsMin;
    }
    unsubscribe();
  }

  async #deliver(): Promise<string | undefined> {
    this.#changed = undefined;
    this.#isDelivering = true;
    const failure = await this.#dependencies.deliver();
    this.#isDelivering = false;
    this.#noticeTimer?.cancel();
    this.#noticeTimer = undefined;
    return failure;
  }

  /** `retryAtMs` counts only until a change. */
  async #untilDue(retryAtMs: number, signal: AbortSignal): Promise<void> {
    const clock = this.#clock;
    while (!signal.aborted) {
      const changed = this.#changed;
      const dueMs =
        changed === undefined ? retryAtMs : Math.min(changed.lastMs + quietMs, changed.firstMs + delayMsMax);
      const remainingMs = Math.ceil(dueMs - clock.monotonic());
      if (remainingMs <= 0) return;
      this.#pause = new AbortController();
      await sleep(Math.min(remainingMs, retryMsMax), this.#pause.signal, { clock });
    }
  }
}
