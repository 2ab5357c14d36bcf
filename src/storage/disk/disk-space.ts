/**
 * @module
 * What a file system has left, and how an error says that it has nothing.
 */

import { statfs } from "node:fs/promises";
import { isError } from "../../base/errors/caught.ts";

export interface DiskSpace {
  /** To a user without privileges. */
  readonly availableBytes: number;
  readonly totalBytes: number;
}

/** Of the file system that holds `path`; null when it does not say: some network file systems report nothing. */
export async function diskSpaceOf(path: string): Promise<DiskSpace | null> {
  try {
    const { bavail, blocks, bsize } = await statfs(path);
    return blocks === 0 ? null : { availableBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return null; // Whoever writes there hears why.
  }
}

const fullCodes = ["ENOSPC", "EDQUOT"];
/** LevelDB gives the system's text and no code of its own for it. */
const fullTexts = /\b(ENOSPC|EDQUOT)\b|No space left on device|[Qq]uota exceeded/;

/** Did this fail because a disk or a quota is full? */
export function isDiskFull(error: unknown): boolean {
  if (!isError(error)) return false;
  if ("code" in error && typeof error.code === "string" && fullCodes.includes(error.code)) return true;
  return fullTexts.test(error.message) || isDiskFull(error.cause);
}
