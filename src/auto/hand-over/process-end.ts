/**
 * @module
 * Notices that the process ends, or is asked to, and lets its instances hand over first. The process then ends as it
 * would have without these listeners.
 *
 * Libraries such as signal-exit end the process only if theirs is the only listener of a signal. So this one runs first,
 * and hides while the others run. If they remove themselves to raise the signal again, it is back in time to get that.
 */

import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { inspect } from "node:util";
import { realClock } from "../../base/async/clock.ts";
import {
  cancellingSignals,
  type EndSignal,
  noSignal,
  restartSignal,
  type StopSignal,
  stepSignal,
  stopSignals,
} from "./signals.ts";

/** An instance of `auto`. Copies of this package share the listeners, so this interface only ever grows. */
export interface ExitHook {
  /** Whether the program is waiting for `close()`. */
  readonly isClosing: boolean;
  /** A stop signal has arrived, so the grace period may have started. */
  onSignal(): void;
  /** The process ends because of a signal, and not a crash. With it, SIGUSR2 counts too. */
  readonly onInterrupted?: (() => void) | undefined;
  /** The process was asked to stop, and keeps running for now. */
  onStopRequest(): void;
  /** A signal is about to end the process. Returns the wait for the running jobs, if there is one. It never rejects. */
  drain?(): Promise<void> | null;
  /** The process waits for the jobs of some instance, and then ends. That would cut any job that starts meanwhile. */
  stopTakingWork?(): void;
  /** A second signal has cancelled the stop. */
  onForced?(): void;
  /** The last use of the event loop before a signal ends the process. Never rejects. */
  prepareExit(): Promise<void>;
  /** Starts the hand-over. Returns a function that tells whether it has ended. Neither throws. */
  startExit(): () => boolean;
}

const checkMs = 10;
/** Node.js prints an uncaught exception only after the `exit` listeners, and a kill during a longer wait would hide it. */
const crashHiddenMs = 1_000;
/** A signal this soon after an uncaught exception is part of the crash: many handlers send it to their own process. */
const crashSignalMs = 30_000;

/** Returns the function that removes the hook. */
export function onProcessEnd(hook: ExitHook): () => void {
  const key = Symbol.for("balsa.process-end");
  const shared = process as unknown as Record<symbol, Pick<ProcessEnd, "add"> | undefined>;
  const processEnd = shared[key] ?? new ProcessEnd();
  Object.defineProperty(process, key, { value: processEnd, configurable: true });
  return processEnd.add(hook);
}

export function hasTerminal(): boolean {
  return [0, 1, 2].some((descriptor) => isatty(descriptor));
}

class ProcessEnd {
  readonly #hooks = new Set<ExitHook>();
  /** A bare `process.emit(signal)` has no argument, and ends no process. */
  readonly #listener = (name?: string): void => {
    const signal = this.#signals.find((each) => each === name);
    if (signal !== undefined) this.#onSignal(signal);
  };
  /** The signals that have lost a listener of the program since the last callback of the event loop. */
  readonly #justHandled = new Set<EndSignal>();
  #signals: readonly EndSignal[] = stopSignals;
  /** Whether a signal has arrived that is no part of a crash. An exit then counts as its result. */
  #isSignalled = false;
  #exceptionAtMs = Number.NEGATIVE_INFINITY;
  #state = noSignal;
  #isListening = false;
  /** The uncaught exception that ends the process, until it is printed. */
  #crash: { readonly error: unknown; readonly atMs: number } | null = null;

  add(hook: ExitHook): () => void {
    if (this.#hooks.size === 0) this.#start();
    this.#hooks.add(hook);
    if (hook.onInterrupted !== undefined) {
      this.#signals = [...stopSignals, restartSignal];
      this.#listen(restartSignal);
    }
    return () => {
      // The program has responded to the signal with `close()`.
      if (this.#isSignalled && hook.isClosing) hook.onInterrupted?.();
      if (this.#hooks.delete(hook) && this.#hooks.size === 0) this.#stop();
    };
  }

  #start(): void {
    this.#isListening = true;
    this.#isSignalled = false;
    this.#state = { ...noSignal, isEnding: this.#state.isEnding };
    // First, because Balsa's other listeners stop the threads and remove temporary directories.
    process.prependListener("exit", this.#onExit);
    process.on("removeListener", this.#onListenerRemoved);
    process.on("uncaughtExceptionMonitor", this.#onException);
    for (const signal of stopSignals) this.#listen(signal);
  }

  #stop(): void {
    this.#isListening = false;
    process.off("exit", this.#onExit);
    process.off("removeListener", this.#onListenerRemoved);
    process.off("uncaughtExceptionMonitor", this.#onException);
    for (const signal of this.#signals) process.off(signal, this.#listener);
    this.#signals = stopSignals;
  }

  #listen(signal: EndSignal): void {
    const listener = this.#listener;
    if (this.#isListening && !process.listeners(signal).includes(listener)) process.prependListener(signal, listener);
  }

  readonly #onListenerRemoved = (event: string | symbol, listener: unknown): void => {
    const signal = this.#signals.find((name) => name === event);
    if (signal === undefined || listener === this.#listener) return;
    // A `once` listener in front of this one is gone by the time that this one runs.
    this.#justHandled.add(signal);
    process.nextTick(() => this.#justHandled.delete(signal));
    if (process.listenerCount(signal) === 0) this.#listen(signal);
  };

  #onSignal(signal: EndSignal): void {
    const hasOtherListener = process.listenerCount(signal) > 1;
    if (hasOtherListener) {
      process.off(signal, this.#listener);
      process.nextTick(() => this.#listen(signal));
    }
    // The first process of a container survives a signal without a listener, until it is killed.
    const isHandled = hasOtherListener || this.#justHandled.has(signal) || process.pid === 1;
    this.#isSignalled = realClock.monotonic() - this.#exceptionAtMs > crashSignalMs;
    if (this.#isSignalled && !isHandled) this.#markInterrupted();
    if (signal !== restartSignal) this.#onStopSignal(signal, isHandled);
    else if (!isHandled) this.#raise(signal);
  }

  #markInterrupted(): void {
    for (const hook of this.#hooks) hook.onInterrupted?.();
  }

  #onStopSignal(signal: StopSignal, isHandled: boolean): void {
    const { state, effect } = stepSignal(this.#state, {
      signal,
      nowMs: realClock.monotonic(),
      isHandled,
      isClosing: [...this.#hooks].some(({ isClosing }) => isClosing),
      isTerminal: hasTerminal(),
    });
    this.#state = state;
    for (const hook of this.#hooks) hook.onSignal();
    if (state.isForced) for (const hook of this.#hooks) hook.onForced?.();
    if (effect === "leave") for (const hook of this.#hooks) hook.onStopRequest();
    else if (effect === "raise") this.#raise(signal);
    else if (effect === "end") void this.#endBy(signal);
  }

  async #endBy(signal: StopSignal): Promise<void> {
    const drains = [...this.#hooks].flatMap((hook) => hook.drain?.() ?? []);
    if (drains.length > 0) {
      for (const hook of this.#hooks) hook.stopTakingWork?.();
      // The jobs of one instance must not delay the hand-over of another.
      if (this.#hooks.size > 1) for (const hook of this.#hooks) hook.onStopRequest();
      await Promise.all(drains);
    }
    await Promise.all([...this.#hooks].map((hook) => hook.prepareExit()));
    this.#handOver();
    this.#raise(signal);
  }

  readonly #onExit = (): void => {
    if (this.#isSignalled) this.#markInterrupted();
    if (!this.#state.isForced) this.#handOver();
  };

  readonly #onException = (error: unknown): void => {
    const isHandled = process.listenerCount("uncaughtException") > 0 || process.hasUncaughtExceptionCaptureCallback();
    this.#isSignalled = false;
    this.#exceptionAtMs = realClock.monotonic();
    this.#crash = isHandled ? null : { error, atMs: this.#exceptionAtMs };
  };

  #printCrashIfDue(): void {
    if (this.#crash === null || realClock.monotonic() - this.#crash.atMs < crashHiddenMs) return;
    const { error } = this.#crash;
    this.#crash = null;
    try {
      writeSync(
        2,
        `balsa: the process ends after the hand-over, because of an uncaught exception: ${inspect(error)}\n`,
      );
    } catch {
      // A closed stderr must not end the hand-over.
    }
  }

  /** Blocks this thread. No listener can run meanwhile, so only a signal's default action can end the wait. */
  #handOver(): void {
    process.off(restartSignal, this.#listener);
    let pending = [...this.#hooks].map((hook) => hook.startExit());
    const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    for (let isReleased = false; ; Atomics.wait(cell, 0, 0, checkMs)) {
      pending = pending.filter((hasEnded) => !hasEnded());
      if (pending.length === 0) return;
      this.#printCrashIfDue();
      const released = isReleased ? [] : cancellingSignals(this.#state, realClock.monotonic(), hasTerminal());
      if (released.length === 0) continue;
      isReleased = true;
      this.#release(released);
    }
  }

  #release(released: readonly EndSignal[]): void {
    this.#isListening = false;
    for (const signal of released) process.removeAllListeners(signal);
  }

  #raise(signal: EndSignal): void {
    // Node.js does this for a stop signal that never had a listener.
    if (signal !== restartSignal && isatty(0) && process.stdin.isRaw) process.stdin.setRawMode(false);
    this.#release([signal]);
    process.kill(process.pid, signal);
  }
}
