/**
 * @module
 * Handles SIGINT, SIGTERM and SIGHUP: the first requests a graceful stop, a later one an immediate exit.
 *
 * One Ctrl-C often arrives twice: the terminal sends it to the whole process group, and npm, `sh` or a service manager
 * forwards it to the same process. So signals shortly after the first count as the same request.
 */

/** Signals within this time after the first count as the same request. */
export const sameRequestMs = 1_000;

export interface StopHandlers {
  /** Called once, at the first signal. */
  readonly stop: (signal: NodeJS.Signals) => void;
  /** Called at each signal that comes later than `sameRequestMs` after the first. */
  readonly stopAtOnce: (signal: NodeJS.Signals) => void;
}

/** The IPC message by which a parent requests a graceful stop on Windows, where every signal that it can send kills. */
export const stopMessage = "stop";

let hungUp = false;
const stopRequest = new AbortController();

/** Aborts at the first signal that `onStopSignal` handles. */
export const stopRequested: AbortSignal = stopRequest.signal;

/**
 * Call this last. Node.js aborts if it exits after its terminal was closed, so this raises SIGHUP again without a
 * handler, which ends the process. Windows cannot raise that signal.
 */
export function endIfHungUp(isHungUp: boolean = hungUp): void {
  if (process.platform === "win32") return;
  if (!isHungUp || ![process.stdin, process.stdout, process.stderr].some(({ isTTY }) => isTTY)) return;
  process.removeAllListeners("SIGHUP");
  process.kill(process.pid, "SIGHUP");
}

/** `others` are further signals that request a stop. */
export function onStopSignal({ stop, stopAtOnce }: StopHandlers, others: readonly NodeJS.Signals[] = []): void {
  let firstAtMs: number | undefined;
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP", ...others] as const) {
    process.on(signal, () => {
      hungUp ||= signal === "SIGHUP";
      if (firstAtMs === undefined) {
        firstAtMs = performance.now();
        stop(signal);
        stopRequest.abort(signal);
      } else if (performance.now() - firstAtMs >= sameRequestMs) stopAtOnce(signal);
    });
  }
}
