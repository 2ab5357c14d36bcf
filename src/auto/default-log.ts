/**
 * @module
 * What `auto` writes to stderr if the program passes no `log`: warnings, errors, what it has long been waiting for,
 * and that it runs alone.
 */

import { startBackgroundTimer } from "../base/async/timer.ts";
import { seeSymptom } from "../base/errors/symptoms.ts";
import { type LogLine } from "../base/logger.ts";
import { alonePrefix } from "./setup/alone.ts";

/** A usual start ends within this time, and prints nothing. */
const quietMs = 5_000;

export class DefaultLog {
  readonly #write: (text: string) => void;
  readonly #timer = startBackgroundTimer(() => this.#endQuiet(), quietMs);
  #phase: "quiet" | "waiting" | "ready" = "quiet";
  #waitsFor = "waiting: the instance is starting";

  constructor(write: (text: string) => void = writeToStderr) {
    this.#write = write;
  }

  readonly log = ({ level, message }: LogLine): void => {
    if (level === "warn" || level === "error")
      this.#write(`balsa: ${level === "warn" ? "warning" : level}: ${message}`);
    else if (message.startsWith(alonePrefix)) this.#write(`balsa: ${message}`);
    else if (message.startsWith("waiting: ")) {
      this.#waitsFor = message;
      if (this.#phase === "waiting") this.#write(`balsa: ${message}`);
    }
  };

  /** Call it when `auto` has resolved or rejected. */
  endStart(): void {
    this.#phase = "ready";
    clearTimeout(this.#timer);
  }

  #endQuiet(): void {
    this.#phase = "waiting";
    this.#write(`balsa: ${this.#waitsFor}. ${seeSymptom.waits}`);
  }
}

/** Unlike `process.stderr`, the console ignores errors of its stream. */
function writeToStderr(line: string): void {
  // oxlint-disable-next-line no-console -- See above.
  console.error("%s", line);
}
