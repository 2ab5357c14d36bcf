/**
 * @module
 * Waits for background work after a slice, so that it counts towards that slice's CPU time and not the next one's.
 */

import { sleep } from "../../src/base/async/timer.ts";
import { processorMs } from "../stage/machine-load.ts";

const pollMs = 200;
const settleMsMax = 3_000;
const quietShareMax = 0.3;

export function processorMsOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + processorMs(pid), 0);
}

/** Resolves when these processes use little CPU time, or after `settleMsMax`. */
export async function settle(pids: readonly number[]): Promise<void> {
  const deadline = performance.now() + settleMsMax;
  for (let used = Number.POSITIVE_INFINITY; used > quietShareMax * pollMs && performance.now() < deadline;) {
    const before = processorMsOf(pids);
    await sleep(pollMs);
    used = processorMsOf(pids) - before;
  }
}
