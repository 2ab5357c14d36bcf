/**
 * @module
 * How long a parser takes, on a machine that has others to serve.
 */

/** Gives a function that says how many milliseconds of processor time have passed since. */
export function startTimer(): () => number {
  const [startedAt, before] = [performance.now(), process.cpuUsage()];
  return () => {
    const { user, system } = process.cpuUsage(before);
    // Other threads of the process count as well, while others of the machine make it wait.
    return Math.min(performance.now() - startedAt, (user + system) / 1_000);
  };
}

/** Milliseconds that `call` takes: the least of three when it seems long. */
export function durationOf(call: () => void, enoughMs: number): number {
  let least = Number.POSITIVE_INFINITY;
  for (let attempts = 0; attempts < 3 && least > enoughMs; attempts += 1) {
    const elapsed = startTimer();
    call();
    least = Math.min(least, elapsed());
  }
  return least;
}
