/**
 * @module
 * Temporary directories, which the root hooks remove after a test's own hooks have run.
 */

import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const directories: string[] = [];

/** The real path of a new directory. It lasts until the test ends, or, if `before` creates it, until the file ends. */
export function temporaryDirectory(): string {
  const path = realpathSync(mkdtempSync(join(tmpdir(), "balsa-test-")));
  directories.push(path);
  return path;
}

/** Returns a function that removes the directories that are created from now on. */
export function trackDirectories(): () => void {
  const from = directories.length;
  return () => {
    for (const path of directories.splice(from)) rmSync(path, { recursive: true, force: true, maxRetries: 3 });
  };
}
