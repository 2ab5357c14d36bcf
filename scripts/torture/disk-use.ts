/**
 * @module
 * The size of a running node's files.
 */

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

export function bytesUnder(path: string): number {
  return unlessGone(() => {
    const stats = statSync(path);
    return stats.isDirectory()
      ? readdirSync(path).reduce((sum, name) => sum + bytesUnder(join(path, name)), 0)
      : stats.size;
  }, 0);
}

/** The node deletes and closes files meanwhile. */
export function unlessGone<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return fallback;
    throw cause;
  }
}
