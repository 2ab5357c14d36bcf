/**
 * @module
 * Schedules the reclaiming of dropped rows' disk space: after a delay, in small steps, with pauses that leave the disk
 * to other work.
 */

import type { DroppedSpace } from "../../storage/state/dropped-space.ts";
import { monotonicMs } from "../runtime/clock.ts";

/** The delay from a drop to the first check, and between checks while reclaiming is not yet worthwhile. */
const lookMs = 10_000;
/** The interval between checks doubles up to this. */
const lookMsMax = 160_000;
/** The pause after a step, as a multiple of the step's duration. */
const pauseShare = 4;

export class Reclaim {
  readonly #space: DroppedSpace;
  readonly #lookMs: number;
  readonly #fail: (cause: unknown) => void;
  #timer: NodeJS.Timeout | null = null;
  #waitMs: number;
  /** The current or last check; it never rejects. */
  #look: Promise<void> = Promise.resolve();
  #isLooking = false;
  /** Whether rows were dropped since the current check started. */
  #isStale = false;
  #isClosed = false;

  /** Schedules a first check even without a drop: an earlier process may have left space to reclaim. */
  constructor(space: DroppedSpace, fail: (cause: unknown) => void, firstLookMs: number = lookMs) {
    this.#space = space;
    this.#fail = fail;
    this.#lookMs = firstLookMs;
    this.#waitMs = firstLookMs;
    this.#schedule(firstLookMs);
  }

  onDropped(historyFrom: number, deletedBytes: number): void {
    this.#space.onDropped(historyFrom, deletedBytes);
    if (this.#isLooking) this.#isStale = true;
    else this.#schedule(this.#lookMs);
  }

  /** Resolves once no compaction is running, and none will start. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    await this.#look;
  }

  /** Does nothing if a check is already scheduled. */
  #schedule(waitMs: number): void {
    if (this.#timer !== null || this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.#look = this.#lookOnce().catch((cause: unknown) => {
        if (!this.#isClosed) this.#fail(cause);
      });
    }, waitMs).unref();
  }

  async #lookOnce(): Promise<void> {
    this.#isLooking = true;
    this.#isStale = false;
    const beganAtMs = monotonicMs();
    const step = await this.#space.step();
    this.#isLooking = false;
    if (step === "more") this.#schedule(pauseShare * (monotonicMs() - beganAtMs));
    else if (step === "later") this.#schedule(this.#waitMs);
    else if (this.#isStale) this.#schedule(this.#lookMs);
    this.#waitMs = step === "later" ? Math.min(this.#waitMs * 2, lookMsMax) : this.#lookMs;
  }
}
