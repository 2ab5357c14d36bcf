/**
 * @module
 * Prints the changes of a plan, as text or as lines of JSON.
 */

import { isUtf8 } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { textOf } from "../../base/bytes.ts";
import { jsonField } from "../../client/support/bytes.ts";
import { cellOfBytes, type OutputFormat } from "./print.ts";
import { writeStdoutOrFail } from "./stdout.ts";
import { escapeLine, paint, type TerminalTone } from "./terminal.ts";

const chunkCharsMin = 32 * 1024;

export interface PlannedChange {
  readonly action: "create" | "update" | "delete";
  readonly key: Uint8Array;
  /** The present value. Undefined if the key is absent. */
  readonly before?: Uint8Array | undefined;
  /** The new value. Undefined for a deletion. */
  readonly after?: Uint8Array | undefined;
}

interface PrinterOptions {
  readonly output: OutputFormat;
  readonly withValues: boolean;
  /** Whether text omits the first and last lines that both values of an update share. */
  readonly omitsCommonLines?: boolean;
  /** Whether no write follows, so that the reader may close the pipe, as `head` does. */
  readonly isPreview: boolean;
  readonly signal: AbortSignal;
}

/** Prints many small changes in one write. Throws if stdout fails: nothing may change unless the user has the plan. */
export class BufferedChangePrinter {
  readonly #options: PrinterOptions;
  #unprinted = "";

  constructor(options: PrinterOptions) {
    this.#options = options;
  }

  async print(change: PlannedChange): Promise<void> {
    const { output, withValues, omitsCommonLines } = this.#options;
    this.#unprinted += changeText(output, change, withValues, omitsCommonLines);
    if (this.#unprinted.length >= chunkCharsMin) await this.flush();
  }

  async flush(): Promise<void> {
    if (this.#unprinted === "") return;
    await writeStdoutOrFail(Buffer.from(this.#unprinted), this.#options);
    this.#unprinted = "";
    await setImmediate(); // Writes to a terminal are synchronous, and would delay Ctrl-C.
    this.#options.signal.throwIfAborted();
  }
}

/**
 * Whole lines for stdout. Control characters are escaped in a pipe too, because a terminal may show a deploy's log.
 *
 * Text has the action and the key, and with `withValues` each line of the present value after `-`, and of the new one
 * after `+`. JSON has `action` and `key`, and with `withValues` also `before` and `after`. Each name ends in `Base64` if
 * its bytes are not UTF-8. `omitsCommonLines` affects only text.
 */
export function changeText(
  output: OutputFormat,
  change: PlannedChange,
  withValues: boolean,
  omitsCommonLines = false,
): string {
  const { action, key } = change;
  const [before, after] = withValues ? [change.before, change.after] : [];
  if (output === "json") {
    const values = { ...(before && jsonField("before", before)), ...(after && jsonField("after", after)) };
    return `${escapeLine(JSON.stringify({ action, ...jsonField("key", key), ...values }))}\n`;
  }
  const lines = [linesOf(before), linesOf(after)] as const;
  const isText = before !== undefined && after !== undefined && isUtf8(before) && isUtf8(after);
  const [removed, added] = omitsCommonLines && isText ? withoutCommonLines(...lines) : lines;
  return `${action} ${escapeLine(cellOfBytes(key))}\n${linesText("-", removed, "bad")}${linesText("+", added, "good")}`;
}

function linesOf(value: Uint8Array | undefined): string[] {
  if (value === undefined) return [];
  return isUtf8(value) ? textOf(value).split("\n") : [cellOfBytes(value)];
}

function withoutCommonLines(before: readonly string[], after: readonly string[]): [string[], string[]] {
  const shorter = Math.min(before.length, after.length);
  let [first, last] = [0, 0];
  while (first < shorter && before[first] === after[first]) first += 1;
  while (first + last < shorter && before.at(-1 - last) === after.at(-1 - last)) last += 1;
  return [before.slice(first, before.length - last), after.slice(first, after.length - last)];
}

function linesText(sign: string, lines: readonly string[], tone: TerminalTone): string {
  return lines.map((line) => `  ${paint(`${sign} ${escapeLine(line)}`, tone)}\n`).join("");
}
