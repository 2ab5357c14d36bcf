/**
 * @module
 * Finds the files that a sparse checkout omits. They look deleted, and only git's index tells the difference.
 */

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

export type Omissions =
  /** The paths start at the directory, and are normalized like the names of keys. */
  | { readonly kind: "known"; readonly paths: ReadonlySet<string> }
  /** The checkout may be sparse, and git is missing or has failed. */
  | { readonly kind: "unknown"; readonly why: string };

export function omissionsIn(directory: string): Omissions {
  // A repository's configuration can name a program as its monitor.
  const args = ["-C", directory, "-c", "core.fsmonitor=", "ls-files", "-t", "-z"];
  const git = spawnSync("git", args, { encoding: "utf8", maxBuffer: Number.POSITIVE_INFINITY });
  if (git.status === 0) {
    const omitted = git.stdout.split("\0").filter((entry) => entry.startsWith("S "));
    return { kind: "known", paths: new Set(omitted.map((entry) => entry.slice(2).normalize())) };
  }
  if (!mayBeSparse(directory)) return { kind: "known", paths: new Set() };
  return { kind: "unknown", why: git.error?.message ?? git.stderr.trim().split("\n", 1).join() };
}

function mayBeSparse(directory: string): boolean {
  try {
    const gitDirectory = gitDirectoryOf(realpathSync(directory));
    if (gitDirectory === undefined) return false;
    const patterns = statSync(join(gitDirectory, "info", "sparse-checkout"), { throwIfNoEntry: false });
    return patterns !== undefined && !isDisabledIn(gitDirectory);
  } catch {
    // Git's directory is unreadable, or missing, as when only a worktree is mounted.
    return true;
  }
}

/** Undefined outside a repository. In a worktree or a submodule, `.git` is a file that names git's directory. */
function gitDirectoryOf(directory: string): string | undefined {
  const path = join(directory, ".git");
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return dirname(directory) === directory ? undefined : gitDirectoryOf(dirname(directory));
  if (!stats.isFile()) return path;
  return realpathSync(resolve(directory, readFileSync(path, "utf8").replace("gitdir:", "").trim()));
}

/** `git sparse-checkout disable` leaves the file of patterns. */
function isDisabledIn(gitDirectory: string): boolean {
  const settings = ["config", "config.worktree"]
    .map((name) => join(gitDirectory, name))
    .flatMap((path) => (existsSync(path) ? readFileSync(path, "utf8").split("\n") : []))
    .filter((line) => /^\s*sparseCheckout\b/i.test(line));
  return settings.length > 0 && settings.every((line) => /=\s*false\s*$/i.test(line));
}
