/**
 * @module
 * Node.js starts no thread in a process whose working directory has been deleted, as by a deploy that replaces the app's
 * directory before its stop signal.
 *
 * A stopping instance then warns, and changes to the new directory at the same path, or else to `/`. The app's relative
 * paths start there too. The threads also need Balsa's files, of the same version, at the path from which the app
 * loaded them.
 */

import { realpathSync } from "node:fs";
import { sep } from "node:path";
import { isMainThread } from "node:worker_threads";
import { codeOf } from "../../base/errors/caught.ts";
import type { Logger } from "../../base/logger.ts";

/** The system no longer reports the path of a deleted directory. */
const pathAtLoad = knownPath();

/**
 * If the working directory has been deleted, changes to the directory that has its path now, or else to the root. That
 * affects the whole program, so only an instance that stops may call this.
 */
export function leaveDeletedDirectory(log: Logger): void {
  // Only the main thread can change the directory.
  if (!isMainThread || !isDeleted()) return;
  for (const path of [knownPath() ?? pathAtLoad ?? sep, sep]) {
    try {
      process.chdir(path);
    } catch {
      continue; // If no path works, the thread reports its failure.
    }
    return log.warn(`the working directory has been deleted, so the process changes to ${path} to finish its stop`);
  }
}

function knownPath(): string | undefined {
  try {
    return process.cwd();
  } catch {
    return undefined;
  }
}

/** `process.cwd()` cannot tell, because it caches its result. */
function isDeleted(): boolean {
  try {
    realpathSync.native(".");
    return false;
  } catch (cause) {
    return codeOf(cause) === "ENOENT";
  }
}
