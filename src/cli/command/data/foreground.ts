/**
 * @module
 * Signal handling for commands that run child processes. A signal is forwarded to the running child, and interrupts any
 * wait between children.
 */

import { onStopSignal } from "../../../cluster/launch/stop-signal.ts";
import { ChildCommand, type ChildOptions, exitCodeOf } from "./child-command.ts";

export class Foreground {
  /** Aborts at the first signal, with its name as the reason. The running child is not forced to exit. */
  readonly interrupted: AbortSignal;
  #child: ChildCommand | undefined;

  constructor() {
    const controller = new AbortController();
    this.interrupted = controller.signal;
    const stop = (signal: NodeJS.Signals): void => {
      controller.abort(signal);
      this.#child?.forward(signal);
    };
    const stopAtOnce = (signal: NodeJS.Signals): void => {
      if (this.#child === undefined) process.exit(exitCodeOf(signal));
      this.#child.forward(signal);
    };
    onStopSignal({ stop, stopAtOnce });
  }

  /** 128 + n after signal n, or 0 without a signal. */
  get interruptedCode(): number {
    return this.interrupted.aborted ? exitCodeOf(this.interrupted.reason as NodeJS.Signals) : 0;
  }

  start(command: readonly string[], options: ChildOptions): ChildCommand {
    const child = new ChildCommand(command, options);
    this.#child = child;
    void child.exited.then(() => {
      if (this.#child === child) this.#child = undefined;
    });
    return child;
  }
}
