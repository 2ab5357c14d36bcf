/**
 * @module
 * Checks a history file in any supported format, and looks up its published result.
 */

import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type CheckOptions, checkHistory, type Decision, type Report } from "./check.ts";
import { looksLikeJepsenLog, readJepsenLog } from "./jepsen-log.ts";
import { looksLikeJsonLines, readJsonLines } from "./json-lines.ts";
import type { History } from "./operation.ts";
import { looksLikePorcupineKv, readPorcupineKv } from "./porcupine-kv.ts";
import { HistoryError } from "./text-lines.ts";

interface Format {
  readonly name: string;
  recognises(text: string): boolean;
  read(text: string): History;
}

const formats: readonly Format[] = [
  { name: "Jepsen's log of etcd", recognises: looksLikeJepsenLog, read: readJepsenLog },
  { name: "Porcupine's key-value history", recognises: looksLikePorcupineKv, read: readPorcupineKv },
  { name: "JSON lines", recognises: looksLikeJsonLines, read: readJsonLines },
];

/** Whether the text starts like a supported format. */
export function isHistory(text: string): boolean {
  return formats.some((format) => format.recognises(text));
}

/** Throws a HistoryError if the format is unknown or a line is malformed. */
export function readHistory(text: string): History {
  const format = formats.find((candidate) => candidate.recognises(text));
  if (format !== undefined) return format.read(text);
  const known = formats.map(({ name }) => name).join(", ");
  throw new HistoryError(text.trim() === "" ? 0 : 1, `this begins as no history that is known (${known})`);
}

export interface FileReport extends Report {
  /** The published result; null if there is none. */
  readonly expected: Decision | null;
}

/** Throws a HistoryError, or the error of the file system. */
export function checkHistoryFile(path: string, options: CheckOptions = {}): FileReport {
  const report = checkHistory(readHistory(readFileSync(path, "utf8")), options);
  return { ...report, expected: publishedResult(path) };
}

/**
 * A file name that ends in `ok` or `bad` states the result. A numbered file (`etcd_007.log`) is linearizable if a
 * README in or above its folder lists it: `Linearizable here: 2 5 7`.
 */
export function publishedResult(path: string): Decision | null {
  const [name = ""] = basename(path).split(".");
  if (/(^|[-_])ok$/.test(name)) return "linearizable";
  if (/(^|[-_])bad$/.test(name)) return "not linearizable";
  const number = /_(\d+)$/.exec(name)?.[1];
  const listed = number === undefined ? null : listedNear(path);
  if (listed === null) return null;
  return listed.has(Number(number)) ? "linearizable" : "not linearizable";
}

/** The list in the nearest README that has one, up to two folders above. */
function listedNear(path: string): ReadonlySet<number> | null {
  const folder = dirname(path);
  for (const near of [folder, dirname(folder), dirname(dirname(folder))]) {
    const [, numbers] = /Linearizable here:((?:[\s,]*\d+)+)/.exec(readIfThere(join(near, "README.md"))) ?? [];
    if (numbers !== undefined)
      return new Set(
        numbers
          .split(/[\s,]+/)
          .filter(Boolean)
          .map(Number),
      );
  }
  return null;
}

function readIfThere(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return ""; // An unreadable README lists nothing.
  }
}
