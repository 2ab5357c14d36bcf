/**
 * @module
 * Paths and values that no shell has processed. Unit files, `--data=~/x` and `docker run --env-file` pass on `~`, quotes and
 * the CR of a Windows line ending literally.
 */

import { type Dir, existsSync, opendirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";

const homePrefix = /^~(?=$|[/\\])/;

/**
 * Removes white space and matching quotes around a value.
 *
 * @example
 * unquote('"debug"\r'); // debug
 */
export function unquote(text: string): string {
  const trimmed = text.trim();
  const [, double, single] = /^(?:"([^"]*)"|'([^']*)')$/.exec(trimmed) ?? [];
  const inner = double ?? single;
  return inner === undefined ? trimmed : unquote(inner);
}

/**
 * Returns the path that the user meant: unquoted, and with `~` expanded. A path that exists under its literal name is
 * returned unchanged, because an earlier release may have stored data there.
 *
 * Throws a StartError that begins with `setting` if the meaning is unclear. It omits the value, which may be a secret.
 *
 * @example
 * intendedPath("~/balsa\r", "data"); // /home/ada/balsa
 */
export function intendedPath(input: string, setting: string): string {
  const exists = existsSync(input);
  if (exists && !isEmptyDirectory(input)) return input;
  const path = expandHome(unquote(input));
  const problem = problemOf(path);
  // An empty directory under the literal name must not hide the intended one.
  if (exists && !isUrl(path)) return problem === undefined && existsSync(path) ? path : input;
  if (problem !== undefined) throw new StartError(`${setting}: ${problem}`);
  return path;
}

/** True for `s3://acme/shop`, and for `s3:/acme/shop`, which `path.join` makes of it. A drive letter is no scheme. */
export function isUrl(text: string): boolean {
  return /^[a-z][a-z\d+.-]+:[/\\]/i.test(text);
}

/** Whether `intendedPath` would change or reject this path if it did not exist. */
export function isLiteralPath(path: string): boolean {
  return unquote(path) !== path || path.includes("\r") || problemOf(path) !== undefined;
}

/** True if the directory holds nothing but the `lost+found` of a volume. False if it cannot be read. */
export function isEmptyDirectory(path: string): boolean {
  let entries: Dir | undefined;
  try {
    // Reading all names would stall the event loop in a large directory.
    entries = opendirSync(path);
    return [entries.readSync(), entries.readSync()].every((entry) => entry === null || entry.name === "lost+found");
  } catch {
    return false;
  } finally {
    entries?.closeSync();
  }
}

/** Leaves `~` in place if the user has no home directory. */
function expandHome(path: string): string {
  if (!homePrefix.test(path)) return path;
  try {
    const home = homedir();
    return home === "" ? path : join(home, path.slice(1));
  } catch {
    return path;
  }
}

function problemOf(path: string): string | undefined {
  if (path === "") return "the path is empty";
  if (isUrl(path)) return "this is a URL, and has to be the path of a local file or directory";
  if (homePrefix.test(path)) return "the path begins with ~, but this user has no home directory; write the full path";
  if (/^~[\w.-]+\//.test(path)) return "~user is not expanded; write the full path";
  if (/^\$\{?[A-Z_]/.test(path)) return "variables in the path are not expanded; write the full path";
  // As in `$BASE/n1`, where BASE comes from a file with Windows line endings.
  if (path.includes("\r") && !existsSync(path.slice(0, path.lastIndexOf("\r") + 1)))
    return "the path has a carriage return inside; save the file that sets it with LF line endings";
  if (/^["']|"$/.test(path)) return "the path has quotes that do not enclose all of it; remove them";
  return undefined;
}
