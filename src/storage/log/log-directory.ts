/**
 * @module
 * The directory of a node's log, as one process uses it:
 *
 *     in-use/     LevelDB, empty: its lock keeps other processes out
 *     segments/   the log
 *
 * Builds before the segments kept a LevelDB in the directory itself. Their log is carried over before it is used. Until
 * the new one is whole nothing says that it is there; then one rename does, of the node's identity, whose version those
 * builds refuse. So a crash at any moment leaves one of the two whole.
 */

import { join } from "node:path";
import { declareSegments, hasLevelLog } from "../directory/data-directory.ts";
import { isAccessible, makeDirectoryDurably, removeDurably, syncDirectory } from "../disk/files.ts";
import { lockDirectory } from "./directory-lock.ts";
import { DiskLogFiles } from "./disk-log-files.ts";
import { destroyLevel, LevelLog } from "./level-log.ts";
import { SegmentLog } from "./segments/segment-log.ts";

export interface LogDirectory {
  readonly files: DiskLogFiles;
  /** Lets other processes in. */
  readonly release: () => Promise<void>;
}

/**
 * `directory` is a real path, `root` that of the node's whole directory.
 *
 * Throws `StartError` when another process uses the log, `StorageError` when one that is to be carried over does not
 * verify: then nothing has changed.
 */
export async function openLogDirectory(directory: string, root: string): Promise<LogDirectory> {
  await makeDirectoryDurably(directory);
  const release = await lockDirectory(join(directory, "in-use"), directory);
  const segments = join(directory, "segments");
  try {
    if (await hasLevelLog(root)) await carryOver(directory, segments, root);
    await removeLevelLog(directory);
    return { files: new DiskLogFiles(segments), release };
  } catch (cause) {
    await release();
    throw cause;
  }
}

/** The old log stays open, and so locked, until earlier builds refuse the directory. */
async function carryOver(directory: string, segments: string, root: string): Promise<void> {
  const old = await LevelLog.open(directory);
  try {
    await removeDurably(segments);
    const log = new SegmentLog(new DiskLogFiles(segments));
    await log.open();
    try {
      for await (const operations of old.operations()) await log.write(operations);
    } finally {
      await log.close();
    }
    await declareSegments(root);
  } finally {
    await old.close();
  }
}

/** LevelDB removes its lock's file last. */
async function removeLevelLog(directory: string): Promise<void> {
  if (!(await isAccessible(join(directory, "LOCK")))) return;
  await destroyLevel(directory);
  await syncDirectory(directory);
}
