/**
 * @module
 * What a stop signal does to a process with instances, as a pure step function.
 *
 * A second signal cancels the hand-over and the backup only once `close()` has been called, or while the process is
 * ending. A second SIGINT counts after 0.2 s. If the app still has a listener for it, `close()` continues, but an exit
 * no longer waits. A second Ctrl-C also ends the wait for jobs. An instance without peers listens for SIGUSR2 too.
 */

export const stopSignals = ["SIGTERM", "SIGINT"] as const;
export type StopSignal = (typeof stopSignals)[number];

/** nodemon's signal for a restart. It starts no hand-over, and Balsa only notes that it ends the process. */
export const restartSignal = "SIGUSR2";
export type EndSignal = StopSignal | typeof restartSignal;

/** A signal within this time repeats the first: npm passes on what the whole process group has received already. */
const repeatMs = 200;

export interface SignalState {
  readonly firstAtMs: number | null;
  /** Whether a signal ends the process as soon as the instances have handed over. */
  readonly isEnding: boolean;
  /** Whether a signal has cancelled the hand-over and the final backup. */
  readonly isForced: boolean;
}

export const noSignal: SignalState = { firstAtMs: null, isEnding: false, isForced: false };

export interface SignalInput {
  readonly signal: StopSignal;
  readonly nowMs: number;
  /** Whether the process survives the signal: the program listens for it, or is the first process of a container. */
  readonly isHandled: boolean;
  /** Whether the program is waiting for `close()`. */
  readonly isClosing: boolean;
  readonly isTerminal: boolean;
}

/** `leave`: leave the cluster, and keep running. `end`: hand over, then raise the signal. `raise`: raise it at once. */
export type SignalEffect = "none" | "leave" | "end" | "raise";

export function stepSignal(state: SignalState, input: SignalInput): { state: SignalState; effect: SignalEffect } {
  const { signal, nowMs, isHandled, isClosing, isTerminal } = input;
  const firstAtMs = state.firstAtMs ?? nowMs;
  const interrupts = (state.isEnding || isClosing) && nowMs - firstAtMs >= repeatMs && mayCancel(signal, isTerminal);
  const next = { ...state, firstAtMs, isForced: state.isForced || interrupts };
  if (isHandled) return { state: next, effect: signal === "SIGTERM" ? "leave" : "none" };
  if (next.isForced) return { state: next, effect: "raise" };
  return { state: { ...next, isEnding: true }, effect: state.isEnding ? "none" : "end" };
}

/** Whether a repeated signal cancels a stop. Platforms repeat SIGTERM, and still grant their grace period. */
export function mayCancel(signal: string, isTerminal: boolean): boolean {
  return signal !== "SIGTERM" || isTerminal;
}

/** The signals that may end the process while its main thread blocks, and so cannot run `stepSignal`. */
export function cancellingSignals({ firstAtMs }: SignalState, nowMs: number, isTerminal: boolean): StopSignal[] {
  // A first SIGTERM only asks for what is happening already.
  if (firstAtMs === null) return ["SIGINT"];
  return nowMs - firstAtMs < repeatMs ? [] : stopSignals.filter((signal) => mayCancel(signal, isTerminal));
}
