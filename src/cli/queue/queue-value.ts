/**
 * @module
 * Reads the value of `balsa queue add` from its argument or from stdin.
 */

import { parseJsonText } from "../../base/json/parse.ts";
import { hasInexactInteger } from "../../base/json/scan.ts";
import { decodeText } from "../../base/text/decode.ts";
import { isStdin } from "../args/file-name.ts";
import { UsageError } from "../args/resolve.ts";
import { readStdin } from "../io/open-client.ts";
import type { ProgressText } from "../io/progress.ts";
import { escapeLine } from "../io/terminal.ts";

/** Throws a UsageError unless a worker would get the value as it was written. */
export async function readItemValue(argument: string | undefined, progress: ProgressText): Promise<unknown> {
  const text = argument === undefined || isStdin(argument) ? await textOfStdin(progress) : argument;
  if (text.trim() === "") throw new UsageError("the value is empty, and has to be JSON, such as {}");
  const parsed = parseJsonText(text);
  if (parsed.kind === "fault") throw new UsageError(`the value is not JSON: ${escapeLine(parsed.why)}`);
  for (const [, number] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|(\d[\d.eE+-]*)/g)) {
    if (number !== undefined && !isKept(number))
      throw new UsageError(`the number ${number.slice(0, 40)} is too large for JavaScript; write it in double quotes`);
  }
  return parsed.value;
}

function isKept(number: string): boolean {
  return Number.isFinite(Number(number)) && !hasInexactInteger(number);
}

async function textOfStdin(progress: ProgressText): Promise<string> {
  const decoded = decodeText(await readStdin("the value", progress));
  if (decoded.kind === "text") return decoded.text;
  throw new UsageError(`the value on stdin is not UTF-8: ${decoded.why}`);
}
