/**
 * @module
 * Measures how late an event loop runs its timers, and records that in the shared counters.
 */

import type { HistogramName, SharedCounters } from "./shared-counters.ts";

/** Each sample wakes the thread, even on an idle node. */
const sampleMs = 1_000;
/** A delay of at least this is reported as a stall: nothing on the thread ran for that long. */
const stallMs = 1_000;

/** Measures the loop of the calling thread until `clearInterval`; keeps no process alive. */
export function watchEventLoop(
  counters: SharedCounters,
  histogram: HistogramName,
  onStall: (lateMs: number) => void = () => undefined,
): NodeJS.Timeout {
  let expected = performance.now() + sampleMs;
  const timer = setInterval(() => {
    const now = performance.now();
    const lateMs = now - expected;
    counters.record(histogram, lateMs * 1000);
    expected = now + sampleMs;
    if (lateMs >= stallMs) onStall(lateMs);
  }, sampleMs);
  timer.unref();
  return timer;
}
