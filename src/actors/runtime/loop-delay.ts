/**
 * @module
 * Measures how late an event loop runs its timers, and records that in the shared counters.
 */

import type { Board, BoardHistogram } from "./shared-counters.ts";

/** Each sample wakes the thread, even on an idle node. */
const sampleMs = 1_000;
/** A delay of at least this is reported as a stall: nothing on the thread ran for that long. */
const newsMs = 1_000;

/** Measures the loop of the calling thread until `clearInterval`; keeps no process alive. */
export function watchEventLoop(
  board: Board,
  histogram: BoardHistogram,
  onNews: (lateMs: number) => void = () => undefined,
): NodeJS.Timeout {
  let expected = performance.now() + sampleMs;
  const timer = setInterval(() => {
    const now = performance.now();
    const lateMs = now - expected;
    board.record(histogram, lateMs * 1000);
    expected = now + sampleMs;
    if (lateMs >= newsMs) onNews(lateMs);
  }, sampleMs);
  timer.unref();
  return timer;
}
