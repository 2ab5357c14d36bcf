/**
 * @module
 * What `auto` writes to stderr if the program passes no `log`: warnings, errors, what it has long been waiting for,
 * that it runs alone, and writes to audited keys.
 */

import { startBackgroundTimer } from "../base/async/timer.ts";
import { seeSymptom } from "../base/errors/symptoms.ts";
import { auditedWrite, type LogFields, type LogLine } from "../base/logger.ts";
import type { Variables } from "../cluster/options/variables.ts";
import { alonePrefix } from "./setup/alone.ts";

/** A usual start ends within this time, and prints nothing. */
const quietMs = 5_000;

export class DefaultLog {
  readonly #write: (text: string) => void;
  readonly #timer = startBackgroundTimer(() => this.#endQuiet(), quietMs);
  #phase: "quiet" | "waiting" | "ready" = "quiet";
  #consoleFragment = "";
  #waitsFor = "waiting: the instance is starting";

  constructor(write: (text: string) => void = writeToStderr) {
    this.#write = write;
  }

  readonly log = ({ level, message, fields }: LogLine): void => {
    if (level === "warn" || level === "error")
      this.#write(`balsa: ${level === "warn" ? "warning" : level}: ${message}`);
    else if (message.startsWith(alonePrefix))
      this.#write(`balsa: ${message}${message.endsWith("/ui") ? this.#consoleFragment : ""}`);
    else if (message.startsWith(auditedWrite)) this.#write(`balsa: ${message}: ${auditText(fields)}`);
    else if (message.startsWith("waiting: ")) {
      this.#waitsFor = message;
      if (this.#phase === "waiting") this.#write(`balsa: ${message}`);
    }
  };

  /**
   * Adds the token to the console's link, as a fragment, which reaches no server. Only a terminal gets it: a file, a pipe
   * and the terminal of a CI job keep the line for other readers. A program's `log` never gets it.
   */
  linkConsoleWith(token: string, { isTTY }: { readonly isTTY?: boolean }, env: Variables): void {
    if (isTTY === true && (env["CI"] ?? "") === "") this.#consoleFragment = `#token=${token}`;
  }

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

/** `keys` is JSON already. No key or caller can break the line, or control a terminal. */
function auditText(fields: LogFields): string {
  const pairs = Object.entries({ time: new Date().toISOString(), ...fields }).map(
    ([name, value]) => `${name}=${name === "keys" ? value : JSON.stringify(value)}`,
  );
  const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return pairs.join(" ").replace(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, escaped);
}

/** Unlike `process.stderr`, the console ignores errors of its stream. */
function writeToStderr(line: string): void {
  // oxlint-disable-next-line no-console -- See above.
  console.error("%s", line);
}
