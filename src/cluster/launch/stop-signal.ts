/**
 * @module
 * Ctrl-C, SIGTERM, and SIGHUP when a terminal is closed: the first asks for an orderly end, a later one for an end at
 * once.
 *
 * One Ctrl-C often arrives twice: a terminal sends it to the whole process group, and npm, `sh` or a service manager
 * hand it on to the same process. So signals shortly after the first count as the same request.
 */

/** From the first signal on. */
export const sameRequestMs = 1_000;

export interface StopHandlers {
  /** Called once, at the first signal. */
  readonly stop: (signal: NodeJS.Signals) => void;
  /** Called at each signal that comes later than `sameRequestMs` after the first. */
  readonly stopAtOnce: (signal: NodeJS.Signals) => void;
}

let hungUp = false;

/**
 * To be called last. Node.js aborts when it exits after its terminal was closed; SIGHUP, no longer caught, ends the process
 * as it would have done at first.
 */
export function endIfHungUp(): void {
  if (!hungUp || ![process.stdin, process.stdout, process.stderr].some(({ isTTY }) => isTTY)) return;
  process.removeAllListeners("SIGHUP");
  process.kill(process.pid, "SIGHUP");
}

export function onStopSignal({ stop, stopAtOnce }: StopHandlers): void {
  let firstAtMs: number | undefined;
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) {
    process.on(signal, () => {
      hungUp ||= signal === "SIGHUP";
      if (firstAtMs === undefined) {
        firstAtMs = performance.now();
        stop(signal);
      } else if (performance.now() - firstAtMs >= sameRequestMs) stopAtOnce(signal);
    });
  }
}
