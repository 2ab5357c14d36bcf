/**
 * @module
 * The errors and the checks of arguments that the commands for folders share.
 */

import { isError } from "../../base/errors/caught.ts";
import { explainBrokenLink } from "../../storage/disk/files.ts";
import { UsageError } from "../args/resolve.ts";
import { printNotice } from "../io/open-client.ts";
import { StdoutFailure } from "../io/stdout.ts";
import { escapeLine } from "../io/terminal.ts";

/** Input that a command rejects, with exit code 1. The message never has a value, which may be a secret. */
export class FolderError extends Error {
  override readonly name = "FolderError";
  /** The message, and any further problems. */
  readonly lines: readonly string[];

  constructor(message: string, further: readonly string[] = []) {
    super(message);
    this.lines = [message, ...further];
  }
}

const namedKeysMax = 20;

/** Throws a FolderError unless the list is empty. It names the first keys, and counts the rest, which cannot be `one` or `many`. */
export function rejectKeys(problems: readonly string[], one = "a file", many = "files"): void {
  const [first, ...further] = problems.slice(0, namedKeysMax);
  const rest = problems.length - namedKeysMax;
  if (rest > 0) further.push(`${rest} more ${rest === 1 ? "key" : "keys"} cannot be ${rest === 1 ? one : many} either`);
  if (first !== undefined) throw new FolderError(first, further);
}

/** Throws a UsageError. An unset variable in a script must not select every key, nor `app` those of `apple/`. */
export function parseFolderArgument(argument: string): Buffer {
  if (argument.endsWith("/")) return Buffer.from(argument);
  const advice = argument === "" ? "config/" : `${argument.replace(/\/?\*+$/, "")}/`;
  const problem = argument === "" ? "the folder's name is empty" : `${JSON.stringify(argument)} is no folder`;
  throw new UsageError(escapeLine(`${problem}: a folder ends in /, such as ${JSON.stringify(advice)}`));
}

/** Escapes in a pipe too, because a terminal may show a deploy's log. */
export function notify(line: string): void {
  printNotice(escapeLine(line));
}

/** Prints an expected failure, and returns its exit code. Throws any other. */
export function reportFailure(cause: unknown, signal: AbortSignal): number {
  if (signal.aborted) notify("interrupted");
  else if (cause instanceof FolderError) for (const line of cause.lines) notify(line);
  else if (isError(cause) && "syscall" in cause) notify(explainBrokenLink(cause) ?? cause.message);
  else if (!(cause instanceof StdoutFailure)) throw cause;
  return 1;
}
