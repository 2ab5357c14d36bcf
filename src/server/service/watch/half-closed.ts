/**
 * @module
 * Watches whose client has closed its half of the connection. It may read on (RFC 9112, section 9.6), or be gone: what it
 * sends ends in the same way. Only writing tells. The system of a client that is gone answers with a reset, and the next
 * write fails; Node.js does not notice the reset before that, because it reads no more.
 */

import { setImmediate, setTimeout } from "node:timers/promises";
import { Slice } from "../../../base/async/time-slice.ts";
import type { Watcher } from "./watcher.ts";

/** The pause after the first write: the reset may be here by then. Each pause is longer than the one before. */
const pauseMsMin = 1;
const pauseGrowth = 4;
/** One that reads on may go at any time: it is written to this often. */
const pauseMsMax = 1_000;

export class HalfClosed {
  readonly #write: (watcher: Watcher) => void;
  readonly #onFailure: (cause: unknown) => void;
  /** The longest half-closed first; some may have ended since. */
  readonly #known = new Set<Watcher>();
  /** Those of this turn of the event loop: they are written to together. */
  #latest: Watcher[] = [];

  /** `write` gives a watch a sign of life. */
  constructor(write: (watcher: Watcher) => void, onFailure: (cause: unknown) => void) {
    this.#write = write;
    this.#onFailure = onFailure;
  }

  /** The one whose client closed its half first; undefined if there is none. */
  oldest(): Watcher | undefined {
    for (const watcher of this.#known) {
      if (!watcher.ended) return watcher;
      this.#known.delete(watcher);
    }
    return undefined;
  }

  /** Sees to it that the watch ends soon after its client is gone. */
  add(watcher: Watcher): void {
    this.#known.add(watcher);
    this.#latest.push(watcher);
    if (this.#latest.length === 1) this.#tellApart().catch(this.#onFailure);
  }

  async #tellApart(): Promise<void> {
    await setImmediate();
    let left: readonly Watcher[] = this.#latest;
    this.#latest = [];
    const slice = new Slice();
    for (let pauseMs = pauseMsMin; left.length > 0; pauseMs = Math.min(pauseGrowth * pauseMs, pauseMsMax)) {
      for (const watcher of left) {
        // While bytes wait to be taken, Node.js sees the reset by itself.
        if (!watcher.ended && watcher.backlog === 0) this.#write(watcher);
        if (slice.isOver) await slice.next();
      }
      await setTimeout(pauseMs, undefined, { ref: false });
      for (const watcher of left) if (watcher.ended) this.#known.delete(watcher);
      left = left.filter((watcher) => !watcher.ended);
    }
  }
}
