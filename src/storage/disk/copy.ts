/**
 * @module
 * Copies parts of a data directory, for commands that must not change the original.
 */

import { constants } from "node:fs";
import { cp } from "node:fs/promises";
import { basename } from "node:path";

/**
 * Copies a file or directory, and follows links. Skips `lost+found`: a part may be a volume of its own, and only root can
 * read that directory. Once `signal` is aborted, it skips all remaining files.
 */
export async function copyPart(from: string, to: string, signal?: AbortSignal): Promise<void> {
  const filter = (path: string): boolean => signal?.aborted !== true && basename(path) !== "lost+found";
  await cp(from, to, { recursive: true, dereference: true, mode: constants.COPYFILE_FICLONE, filter });
}
