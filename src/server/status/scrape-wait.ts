/**
 * @module
 * Limits how long a scrape waits for figures that have to be read from the state.
 */

import type { Clock } from "../../base/async/clock.ts";
import { ReadViewClosedError } from "../../kv/state-view.ts";

export const scrapeWaitMsMax = 250;

/** Resolves when `read` has ended, or has taken too long. `onError` receives its failure, unless the state was closed. */
export function waitBriefly(clock: Clock, read: Promise<void>, onError: (cause: unknown) => void): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(scrapeWaitMsMax, resolve);
    read
      .catch((cause: unknown) => cause instanceof ReadViewClosedError || onError(cause))
      .finally(() => {
        timer.cancel();
        resolve();
      });
  });
}
