/**
 * @module
 * Schedules the reclaiming of dropped rows' disk space: after a delay, in small steps, with pauses that leave the disk
 * to other work.
 */

import { hasFreeDescriptors, lacksDescriptors } from "../../base/async/lazy-import.ts";
import type { ReclaimResult, SpaceReclaimer } from "../../storage/state/space-reclaimer.ts";
import { monotonicMs } from "../runtime/clock.ts";

/** The delay from a drop to the first check, and between checks while reclaiming is not yet worthwhile. */
const checkMs = 10_000;
/** The interval between checks doubles up to this. */
const checkMsMax = 160_000;
/** The pause after a step, as a multiple of the step's duration. */
const pauseFactor = 4;
/** The longest delay after a drop, while it is urgent. */
const urgentMs = 250;

export interface ReclaimOptions {
  readonly firstCheckMs?: number;
  /** Whether the disk may fill up before the next regular check. */
  readonly isUrgent?: () => boolean;
}

export class Reclaim {
  readonly #space: SpaceReclaimer;
  readonly #checkMs: number;
  readonly #fail: (cause: unknown) => void;
  readonly #isUrgent: () => boolean;
  #timer: NodeJS.Timeout | null = null;
  #dueAtMs = 0;
  #waitMs: number;
  /** The current or last check; it never rejects. */
  #check: Promise<void> = Promise.resolve();
  #isChecking = false;
  /** Whether rows were dropped since the current check started. */
  #isStale = false;
  #isClosed = false;

  /** Schedules a first check even without a drop: an earlier process may have left space to reclaim. */
  constructor(space: SpaceReclaimer, fail: (cause: unknown) => void, options: ReclaimOptions = {}) {
    const { firstCheckMs = checkMs, isUrgent = () => false } = options;
    this.#isUrgent = isUrgent;
    this.#space = space;
    this.#fail = fail;
    this.#checkMs = firstCheckMs;
    this.#waitMs = firstCheckMs;
    this.#schedule(firstCheckMs);
  }

  onDropped(historyFrom: number, deletedBytes: number): void {
    this.#space.onDropped(historyFrom, deletedBytes);
    if (this.#isChecking) this.#isStale = true;
    else if (this.#isUrgent()) this.hurry();
    else this.#schedule(this.#checkMs);
  }

  /** Resolves once no compaction is running, and none will start. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    await this.#check;
  }

  /** Checks soon, or soon after the current check. */
  hurry(): void {
    if (this.#isChecking) {
      this.#isStale = true;
      return;
    }
    if (this.#timer !== null && this.#dueAtMs > monotonicMs() + urgentMs) {
      clearTimeout(this.#timer);
      this.#timer = null;
    }
    this.#schedule(urgentMs);
  }

  /** Does nothing if a check is already scheduled. */
  #schedule(waitMs: number): void {
    if (this.#timer !== null || this.#isClosed) return;
    this.#dueAtMs = monotonicMs() + waitMs;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.#check = this.#checkOnce().catch((cause: unknown) => {
        if (!this.#isClosed) this.#fail(cause);
      });
    }, waitMs).unref();
  }

  async #checkOnce(): Promise<void> {
    this.#isChecking = true;
    this.#isStale = false;
    const startedAtMs = monotonicMs();
    const step = await this.#step();
    this.#isChecking = false;
    if (step === "more") this.#schedule(pauseFactor * (monotonicMs() - startedAtMs));
    else if (step === "later") this.#schedule(this.#waitMs);
    else if (this.#isStale) this.#schedule(this.#checkMs);
    this.#waitMs = step === "later" ? Math.min(this.#waitMs * 2, checkMsMax) : this.#checkMs;
    if (this.#isStale && this.#isUrgent()) this.hurry();
  }

  /** A merge that finds no free descriptor would make LevelDB reject all later writes. */
  async #step(): Promise<ReclaimResult> {
    try {
      return hasFreeDescriptors() ? await this.#space.step() : "later";
    } catch (cause) {
      if (lacksDescriptors(cause)) return "later";
      throw cause;
    }
  }
}
