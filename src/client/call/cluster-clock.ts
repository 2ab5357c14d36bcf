/**
 * @module
 * The client's wall clock, corrected by the `Balsa-Time` of responses. The leader ends keys by its own clock, and workers
 * compare due times with theirs, so all have to add durations to the same time.
 */

import { type Clock, clockToleranceMs, importedNow, realClock } from "../../base/async/clock.ts";
import { warnOnce } from "../../base/warn.ts";

export class ClusterClock implements Clock {
  /** Whether a response has had the cluster's time. */
  isChecked = false;
  readonly #own: Clock;
  #offsetMs = 0;
  /** The `wallEpochMs` of the last correction. */
  #epochMs = 0;
  /** The last result of `keepInOrder`. */
  #orderedMs = 0;

  constructor(own: Clock) {
    this.#own = own;
  }

  /** The cluster's time minus the process's. It is 0 for a clock that is right within a second. */
  get offsetMs(): number {
    if (this.#offsetMs === 0) return 0;
    // If the clock has been set right, an idle client's next call must not be off by the old offset.
    const remainingMs = this.#offsetMs - (wallEpochMs() - this.#epochMs);
    if (Math.abs(remainingMs) < Math.min(clockToleranceMs, Math.abs(this.#offsetMs) / 2)) this.#offsetMs = 0;
    return this.#offsetMs;
  }

  get isManual(): boolean {
    return this.#own.isManual === true;
  }

  get isClosed(): boolean {
    return this.#own.isClosed === true;
  }

  now(): number {
    return this.#own.now() + this.offsetMs;
  }

  monotonic(): number {
    return this.#own.monotonic();
  }

  setTimer(...given: Parameters<Clock["setTimer"]>): ReturnType<Clock["setTimer"]> {
    return this.#own.setTimer(...given);
  }

  /** Converts a time of the cluster for a library, which compares it with the process's clock. */
  processDateOf(clusterMs: number): Date {
    return new Date(clusterMs - this.offsetMs);
  }

  /**
   * For the times by which things sort, such as a queue's items. The correction of a fast clock sets `now` back, so later
   * ones would overtake. They share the last time instead, but never run further ahead than the process's clock.
   */
  keepInOrder(clusterMs: number): number {
    this.#orderedMs = Math.max(clusterMs, Math.min(this.#orderedMs, clusterMs - this.offsetMs));
    return this.#orderedMs;
  }

  /**
   * Call it when a response arrives. `sentAtMs` is the `importedNow` of its request. The response's time lies between
   * the two, so no delay can cause a correction.
   */
  observe(headers: ReadonlyMap<string, string>, sentAtMs: number): void {
    const clusterMs = Number(headers.get("balsa-time"));
    if (!Number.isSafeInteger(clusterMs) || clusterMs <= 0) return;
    this.isChecked = true;
    const [leastMs, mostMs] = [clusterMs - importedNow(), clusterMs - sentAtMs];
    // Either the clock was set back meanwhile, or it is a fake.
    if (!(leastMs <= mostMs)) return;
    const fits = (offsetMs: number): boolean =>
      offsetMs >= leastMs - clockToleranceMs && offsetMs <= mostMs + clockToleranceMs;
    if (fits(this.offsetMs)) return;
    // The nearest bound never overshoots, however slow the request was.
    this.#offsetMs = fits(0) ? 0 : Math.min(Math.max(this.#offsetMs, leastMs), mostMs);
    this.#epochMs = wallEpochMs();
    if (this.#offsetMs === 0) return;
    const direction = this.#offsetMs > 0 ? "behind" : "ahead of";
    warnOnce(`this process's clock is ${direction} the cluster's, so durations count by the cluster's clock`);
  }
}

/** Changes only when the wall clock is set, or the machine is suspended. */
function wallEpochMs(): number {
  return importedNow() - realClock.monotonic();
}
