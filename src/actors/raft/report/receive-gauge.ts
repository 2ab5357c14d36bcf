/**
 * @module
 * Publishes in the shared counters whether this node is receiving a snapshot.
 */

import type { SharedCounters } from "../../runtime/shared-counters.ts";

/** A sender that gives up sends no notice, so a transfer counts as ended after this long without a chunk. */
const idleMsMax = 3_000;

export class ReceiveGauge {
  readonly #counters: SharedCounters;
  readonly #now: () => number;
  /** Chunks that the store has not acknowledged. The last one takes until the whole snapshot is verified. */
  #storing = 0;
  #idleAtMs = 0;

  constructor(counters: SharedCounters, now: () => number) {
    this.#counters = counters;
    this.#now = now;
  }

  /** Returns `stored`, which settles when the store has handled one chunk. */
  track<Ack>(stored: Promise<Ack>): Promise<Ack> {
    const onSettled = (): void => {
      this.#storing -= 1;
      this.#idleAtMs = this.#now() + idleMsMax;
    };
    this.#storing += 1;
    stored.then(onSettled, onSettled);
    return stored;
  }

  onInstalled(): void {
    this.#idleAtMs = 0;
  }

  /** Called once per step. */
  publish(): void {
    if (this.#idleAtMs !== 0 && this.#now() >= this.#idleAtMs) this.#idleAtMs = 0;
    this.#counters.set("receivingSnapshot", this.#storing > 0 || this.#idleAtMs !== 0 ? 1 : 0);
  }
}
