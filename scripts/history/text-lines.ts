/**
 * @module
 * Helpers for history parsers: errors with line numbers, and pairing of invocations with completions by process.
 */

import type { Action, Operation } from "./operation.ts";

/** The text is not a history; the message says which line, what is wrong with it, and what it should be. */
export class HistoryError extends Error {
  constructor(line: number, why: string) {
    super(line === 0 ? why : `line ${line}: ${why}`);
    this.name = "HistoryError";
  }
}

export interface Line {
  readonly text: string;
  /** From 1. */
  readonly number: number;
}

/** The non-empty lines. */
export function linesOf(text: string): readonly Line[] {
  return text
    .split("\n")
    .map((line, at) => ({ text: line.trimEnd(), number: at + 1 }))
    .filter((line) => line.text !== "");
}

/** A process's invocation, and its line. */
export interface Invoked<T> {
  readonly process: string;
  readonly request: T;
  readonly line: number;
}

/** Pairs invocations with completions. A process has one operation in flight at a time. */
export class Pairing<T> {
  readonly #inFlight = new Map<string, Invoked<T>>();

  begin(invoked: Invoked<T>): void {
    const { process, line } = invoked;
    const other = this.#inFlight.get(process);
    if (other !== undefined) {
      throw new HistoryError(line, `process ${process} begins, but what it began on line ${other.line} has no end`);
    }
    this.#inFlight.set(process, invoked);
  }

  end(process: string, line: number): Invoked<T> {
    const invoked = this.#inFlight.get(process);
    if (invoked === undefined) throw new HistoryError(line, `process ${process} ends something that it has not begun`);
    this.#inFlight.delete(process);
    return invoked;
  }

  /** Invocations without a completion. */
  unfinished(): readonly Invoked<T>[] {
    return [...this.#inFlight.values()];
  }
}

/** Line numbers serve as timestamps. */
export function operationOf({ process, line }: Invoked<unknown>, key: string, action: Action, to: number): Operation {
  return { key, process, action, from: line, to, line };
}
