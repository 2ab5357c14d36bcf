/**
 * @module
 * A node that is resynced as a new member never compares its old log with the cluster's. That log may be the last copy of
 * writes which the cluster has forgotten. So a log that verifies is kept until an operator removes it.
 */

import { join } from "node:path";
import { StorageError } from "../../base/errors/balsa-error.ts";
import type { DataDirectory } from "../../storage/directory/data-directory.ts";
import { renameDurably } from "../../storage/disk/files.ts";
import { DiskLogFiles } from "../../storage/log/disk-log-files.ts";
import { SegmentLog } from "../../storage/log/segments/segment-log.ts";

/** Renames an intact log to `log.kept-<time>`, and warns. Leaves a damaged or empty log in place. */
export async function keepIntactLog({ logDirectory }: DataDirectory, warn: (message: string) => void): Promise<void> {
  const lastIndex = await lastVerifiedIndex(logDirectory);
  if (lastIndex === 0) return;
  const kept = `${logDirectory}.kept-${new Date().toISOString().replaceAll(/[-:.]/g, "")}`;
  await renameDurably(logDirectory, kept);
  warn(
    `the old log is intact up to entry ${lastIndex}, and is kept as ${kept}. Remove it if the cluster lacks no writes`,
  );
}

/** 0 for a log that is missing or does not verify. */
async function lastVerifiedIndex(logDirectory: string): Promise<number> {
  const log = new SegmentLog(new DiskLogFiles(join(logDirectory, "segments")));
  try {
    const { last } = await log.open();
    await log.close();
    return last.index;
  } catch (cause) {
    if (cause instanceof StorageError) return 0;
    throw cause;
  }
}
