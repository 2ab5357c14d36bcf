/**
 * @module
 * Finds the writes that last long enough to be watched. Most end within a millisecond, and timers of their own would be
 * a large part of their cost. So they share one.
 */

const checkMs = 100;

type Stop = () => void;

/** For one write at a time. */
export class LastingWrites {
  readonly #startWatches: () => readonly Stop[];
  #isCheckScheduled = false;
  #isWriting = false;
  #stops: readonly Stop[] = [];

  /** `startWatches` is called once for each write that lasts 100 ms, and for a few shorter ones. */
  constructor(startWatches: () => readonly Stop[]) {
    this.#startWatches = startWatches;
  }

  onStarted(): void {
    this.#isWriting = true;
    if (this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    setTimeout(() => {
      this.#isCheckScheduled = false;
      if (this.#isWriting) this.#stops = this.#startWatches();
    }, checkMs).unref();
  }

  onEnded(): void {
    this.#isWriting = false;
    for (const stop of this.#stops) stop();
    this.#stops = [];
  }
}
