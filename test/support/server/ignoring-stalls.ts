/**
 * @module
 * Short timeouts that a slow host cannot use up, for servers on the test's own thread.
 */

const stepMsMax = 2;

/**
 * Runs `work` while `performance.now()` follows the real time by at most `stepMsMax` per event-loop iteration. So the
 * thread handles its pending messages before a deadline passes, however long it stalls. Timers stay real.
 */
export async function ignoringStalls<T>(work: () => Promise<T>): Promise<T> {
  const realNow = performance.now.bind(performance);
  let nowMs = realNow();
  const timer = setInterval(() => {
    nowMs = Math.min(nowMs + stepMsMax, realNow());
  }, 1);
  performance.now = () => nowMs;
  const restore = (): void => {
    clearInterval(timer);
    Reflect.deleteProperty(performance, "now");
  };
  // If `work` hangs, later tests still get the real clock.
  const limit = setTimeout(restore, 30_000);
  try {
    return await work();
  } finally {
    clearTimeout(limit);
    restore();
  }
}
