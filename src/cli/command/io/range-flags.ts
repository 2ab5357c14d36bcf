/**
 * @module
 * Which keys a command is about: an argument, or `--start` and `--end`.
 */

import type { KeyRange } from "../../../client/call/range.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { textFlag } from "./open-client.ts";

export function keyOf(args: readonly string[]): string {
  const key = args[0];
  if (key === undefined || key === "") throw new UsageError("a key is at least one byte long");
  return key;
}

/** What is named by an argument, or else by `--start` and `--end`; undefined when neither is there. */
export function rangeOf<R>(named: R | undefined, flags: Flags): R | KeyRange | undefined {
  const [start, end] = [textFlag(flags, "start"), textFlag(flags, "end")];
  if (named === undefined) {
    if (start !== undefined) return { start, end };
    return end === undefined ? undefined : { end };
  }
  if (start === undefined && end === undefined) return named;
  throw new UsageError("--start and --end cannot be used with a key or a prefix");
}
