/**
 * @module
 * Signals for a command that runs others: they reach the one that runs, and end the waiting between them.
 */

import { onStopSignal } from "../../../cluster/launch/stop-signal.ts";
import { ChildCommand, type ChildOptions, codeOf } from "./child-command.ts";

export class Foreground {
  /** Fires at the first signal, whose name is the reason. The command that runs may go on for as long as it likes. */
  readonly interrupted: AbortSignal;
  #child: ChildCommand | undefined;

  constructor() {
    const interrupting = new AbortController();
    this.interrupted = interrupting.signal;
    const stop = (signal: NodeJS.Signals): void => {
      interrupting.abort(signal);
      this.#child?.pass(signal);
    };
    const stopAtOnce = (signal: NodeJS.Signals): void => {
      if (this.#child === undefined) process.exit(codeOf(signal));
      this.#child.pass(signal);
    };
    onStopSignal({ stop, stopAtOnce });
  }

  /** 128 + n after signal n; 0 when there was none. */
  get interruptedCode(): number {
    return this.interrupted.aborted ? codeOf(this.interrupted.reason as NodeJS.Signals) : 0;
  }

  start(command: readonly string[], options: ChildOptions): ChildCommand {
    const child = new ChildCommand(command, options);
    this.#child = child;
    void child.ended.then(() => {
      if (this.#child === child) this.#child = undefined;
    });
    return child;
  }
}
