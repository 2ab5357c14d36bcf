/**
 * @module
 * Parses the flags of Node.js, and finds those that a thread accepts.
 *
 * Relies on an internal: the message of a `Worker` that rejects flags. Tested in
 * `test/unit/actors/runtime/exec-argv.test.ts`.
 */

import { Worker } from "node:worker_threads";
import { messageOf } from "../../base/errors/caught.ts";

export interface Flag {
  /** With dashes in place of underscores. */
  readonly name: string;
  readonly value: string | undefined;
  /** As it was given. */
  readonly words: readonly string[];
}

/** Where a thread gets a flag. */
export type FlagSource = "execArgv" | "NODE_OPTIONS";

/** A value follows its flag after `=`, or as the next word. Node.js takes no word with a leading dash as a value. */
export function parseFlags(words: readonly string[]): Flag[] {
  return words.flatMap((word, at): Flag[] => {
    if (!word.startsWith("-")) return [];
    const [given = word] = word.split("=", 1);
    const name = given.replaceAll("_", "-");
    if (given !== word) return [{ name, value: word.slice(given.length + 1), words: [word] }];
    const next = words[at + 1];
    const value = next?.startsWith("-") === false ? next : undefined;
    return [{ name, value, words: value === undefined ? [word] : [word, value] }];
  });
}

/** Splits as Node.js does: at spaces outside double quotes. Within them, a backslash escapes the next character. */
export function parseNodeOptions(nodeOptions = ""): Flag[] {
  const words = nodeOptions.match(/(?:"(?:\\.|[^"\\])*"|[^ "])+/gs) ?? [];
  const unquote = (_: string, quoted: string): string => quoted.replace(/\\(.)/gs, "$1");
  return parseFlags(words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"/gs, unquote)).filter((word) => word !== ""));
}

export function formatNodeOptions(flags: readonly Flag[]): string {
  const quote = (word: string): string => (/[ "]/.test(word) ? `"${word.replace(/["\\]/g, "\\$&")}"` : word);
  return flags.flatMap(({ words }) => words.map(quote)).join(" ");
}

const unknownFlag = "--balsa-unknown-flag";

/**
 * Whether a thread can be given the flag. Node.js rejects those that apply to the whole process, such as `--title`.
 * They differ between versions, and no API lists them. So this adds an unknown flag, with which no thread starts, and
 * checks that the error names only that one.
 */
export function isThreadFlag(flag: Flag, source: FlagSource): boolean {
  // The others select the program, as `--eval` does.
  if (!process.allowedNodeEnvironmentFlags.has(flag.name)) return false;
  const execArgv = [...(source === "execArgv" ? flag.words : []), unknownFlag];
  const env = source === "execArgv" ? {} : { NODE_OPTIONS: formatNodeOptions([flag]) };
  try {
    // Another runtime may check no flags.
    void new Worker("", { eval: true, execArgv, env }).on("error", () => undefined).terminate();
    return true;
  } catch (cause) {
    return messageOf(cause).endsWith(`: ${unknownFlag}`);
  }
}
