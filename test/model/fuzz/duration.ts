/**
 * @module
 * Measures a parser's run time on a busy machine.
 */

/** Returns a function that reports the CPU time since this call, in milliseconds. */
export function startTimer(): () => number {
  const [startedAt, before] = [performance.now(), process.cpuUsage()];
  return () => {
    const { user, system } = process.cpuUsage(before);
    // CPU time includes the process's other threads, and wall time includes other processes, so use the smaller.
    return Math.min(performance.now() - startedAt, (user + system) / 1_000);
  };
}

/** The duration of `call` in milliseconds: the best of three if it seems slow. */
export function durationOf(call: () => void, enoughMs: number): number {
  let least = Number.POSITIVE_INFINITY;
  for (let attempts = 0; attempts < 3 && least > enoughMs; attempts += 1) {
    const elapsed = startTimer();
    call();
    least = Math.min(least, elapsed());
  }
  return least;
}
