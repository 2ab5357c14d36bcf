/**
 * @module
 * The metric `balsa_keys`. The state stores no count, so a scrape counts the keys: the first by a scan, and later ones
 * from the changes since. A scrape that would wait for long gets the previous count.
 */

import { type ServerClock, systemServerClock } from "../base/async/server-clock.ts";
import type { KeyRange } from "../kv/rows/keys.ts";
import type { StateView } from "../kv/state-view.ts";
import { RangeCounts } from "./service/ranges/counts.ts";
import { type Family, gauge } from "./status/family.ts";
import { scrapeWaitMsMax, waitBriefly } from "./status/scrape-wait.ts";

const allKeys: KeyRange = { from: new Uint8Array(0), to: null };
/**
 * After a count of over `scrapeWaitMsMax`, scrapes get its result for this many times as long. So slow counts run for under
 * 5 % of the time.
 */
const restFactor = 20;

export class KeyCount {
  readonly #counts = new RangeCounts();
  readonly #clock: ServerClock;
  #keys: number | undefined;
  #nextAtMs = 0;

  constructor(clock: ServerClock = systemServerClock) {
    this.#clock = clock;
  }

  get family(): Family {
    return gauge("balsa_keys", "Keys in this node's state; absent until the first count has ended", this.#keys ?? []);
  }

  /** Resolves when the count is current, or has taken too long. `onError` receives a failure to read the state. */
  refresh(state: StateView | undefined, onError: (cause: unknown) => void): Promise<void> {
    if (state === undefined || this.#clock.monotonic() < this.#nextAtMs) return Promise.resolve();
    return waitBriefly(this.#clock, this.#count(state), onError);
  }

  async #count(state: StateView): Promise<void> {
    const view = state.readView();
    const startedMs = this.#clock.monotonic();
    const pause = (): Promise<void> => new Promise((resolve) => this.#clock.defer(resolve));
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    try {
      this.#keys = await this.#counts.count({ view, pause }, allKeys, view.revision);
    } finally {
      const tookMs = this.#clock.monotonic() - startedMs;
      this.#nextAtMs = tookMs < scrapeWaitMsMax ? 0 : startedMs + tookMs + restFactor * tookMs;
      await view.close();
    }
  }
}
