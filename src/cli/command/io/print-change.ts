/**
 * @module
 * Prints one change of a plan, as text or as a line of JSON.
 */

import { isUtf8 } from "node:buffer";
import { jsonField, textOf } from "../../../client/support/bytes.ts";
import { cellOfBytes, type OutputFormat } from "./print.ts";
import { escapeLine, paint, type Tone } from "./terminal.ts";

export interface PlannedChange {
  readonly action: "create" | "update" | "delete";
  readonly key: Uint8Array;
  /** The present value. Undefined if the key is absent. */
  readonly before?: Uint8Array | undefined;
  /** The new value. Undefined for a deletion. */
  readonly after?: Uint8Array | undefined;
}

/**
 * Whole lines for stdout. Control characters are escaped in a pipe too, because a terminal may show a deploy's log.
 *
 * Text has the action and the key, and with `withValues` each line of the present value after `-`, and of the new one
 * after `+`. JSON has `action` and `key`, and with `withValues` also `before` and `after`. Each name ends in `Base64` if
 * its bytes are not UTF-8.
 */
export function changeText(output: OutputFormat, change: PlannedChange, withValues: boolean): string {
  const { action, key } = change;
  const [before, after] = withValues ? [change.before, change.after] : [];
  if (output === "json") {
    const values = { ...(before && jsonField("before", before)), ...(after && jsonField("after", after)) };
    return `${escapeLine(JSON.stringify({ action, ...jsonField("key", key), ...values }))}\n`;
  }
  return `${action} ${escapeLine(cellOfBytes(key))}\n${valueText("-", before, "bad")}${valueText("+", after, "good")}`;
}

function valueText(sign: string, value: Uint8Array | undefined, tone: Tone): string {
  if (value === undefined) return "";
  const lines = isUtf8(value) ? textOf(value).split("\n") : [cellOfBytes(value)];
  return lines.map((line) => `  ${paint(`${sign} ${escapeLine(line)}`, tone)}\n`).join("");
}
