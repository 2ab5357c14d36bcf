/**
 * @module
 * Finds the files that a sparse checkout omits. They look deleted, and only git's index tells the difference.
 */

import { spawnSync } from "node:child_process";

/**
 * Returns their paths from `directory`, normalized like the names of keys. The list is empty if git is missing or
 * fails, as it does outside a repository.
 */
export function omittedPaths(directory: string): string[] {
  // A repository's configuration can name a program as its monitor.
  const args = ["-C", directory, "-c", "core.fsmonitor=", "ls-files", "-t", "-z"];
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8", maxBuffer: Number.POSITIVE_INFINITY });
  if (status !== 0) return [];
  return stdout.split("\0").flatMap((entry) => (entry.startsWith("S ") ? [entry.slice(2).normalize()] : []));
}
