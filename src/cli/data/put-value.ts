/**
 * @module
 * Reads the value of `balsa put` from its argument or from stdin.
 */

import { existsSync, statSync } from "node:fs";
import { shellWord } from "../../base/errors/shell-word.ts";
import { UsageError } from "../args/resolve.ts";
import { readStdin } from "../io/open-client.ts";
import type { ProgressText } from "../io/progress.ts";

/** Throws a UsageError for empty stdin, as after a failed pipe, and for `@file`, which names a file in curl and Consul. */
export async function valueToPut(argument: string | undefined, progress: ProgressText): Promise<string | Uint8Array> {
  if (argument === undefined || argument === "-") {
    const value = await readStdin("the value", progress);
    if (value.length === 0) throw new UsageError('stdin is empty; to store an empty value: balsa put <key> ""');
    return value;
  }
  const file = argument.slice(1);
  if (!argument.startsWith("@") || !existsSync(file) || statSync(file).isDirectory()) return argument;
  throw new UsageError(
    `${JSON.stringify(argument)} names a file; to store its content: balsa put <key> < ${shellWord(file)}; to store the text itself, pass it on stdin`,
  );
}
