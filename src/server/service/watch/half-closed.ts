/**
 * @module
 * Watches whose client has half-closed the connection. The client may still be reading (RFC 9112, section 9.6), or be
 * gone: both look the same until the node writes. If it is gone, its system responds with a reset, and the next write
 * fails. Node.js does not notice the reset earlier, because it no longer reads.
 */

import { setImmediate } from "node:timers/promises";
import { realTimers } from "../../../base/async/real-timers.ts";
import { TimeSlice } from "../../../base/async/time-slice.ts";
import type { Watcher } from "./watcher.ts";

/** The pause after the first probe, by which the reset may have arrived. Later pauses grow. */
const pauseMsMin = 1;
const pauseGrowth = 4;
/** A client that still reads may disconnect at any time, so it is probed this often. */
const pauseMsMax = 1_000;

export class HalfClosed {
  readonly #write: (watcher: Watcher) => void;
  readonly #onFailure: (cause: unknown) => void;
  /** Half-closed watchers, oldest first. Some may have ended since. */
  readonly #watchers = new Set<Watcher>();
  /** Those added in this event-loop iteration, which are probed together. */
  #latest: Watcher[] = [];

  /** `write` sends a keep-alive to a watch. */
  constructor(write: (watcher: Watcher) => void, onFailure: (cause: unknown) => void) {
    this.#write = write;
    this.#onFailure = onFailure;
  }

  /** The open watcher whose client half-closed first; undefined if there is none. */
  oldest(): Watcher | undefined {
    for (const watcher of this.#watchers) {
      if (!watcher.ended) return watcher;
      this.#watchers.delete(watcher);
    }
    return undefined;
  }

  /** Ensures that the watch ends soon after its client is gone. */
  add(watcher: Watcher): void {
    this.#watchers.add(watcher);
    this.#latest.push(watcher);
    if (this.#latest.length === 1) this.#probe().catch(this.#onFailure);
  }

  async #probe(): Promise<void> {
    await setImmediate();
    let remaining: readonly Watcher[] = this.#latest;
    this.#latest = [];
    const slice = new TimeSlice();
    for (let pauseMs = pauseMsMin; remaining.length > 0; pauseMs = Math.min(pauseGrowth * pauseMs, pauseMsMax)) {
      for (const watcher of remaining) {
        // While bytes are unsent, Node.js notices the reset by itself.
        if (!watcher.ended && watcher.backlog === 0) this.#write(watcher);
        if (slice.isExpired) await slice.next();
      }
      await realTimers.sleep(pauseMs, undefined, { ref: false });
      for (const watcher of remaining) if (watcher.ended) this.#watchers.delete(watcher);
      remaining = remaining.filter((watcher) => !watcher.ended);
    }
  }
}
