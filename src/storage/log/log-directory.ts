/**
 * @module
 * The directory of a node's log:
 *
 *     in-use/     an empty LevelDB, whose lock keeps other processes out
 *     segments/   the log
 *
 * Builds before segments stored the log in a LevelDB in the directory itself. Such a log is migrated before use. The
 * new log is ignored until it is complete. Then one atomic rename switches the node's identity to a version that those
 * builds reject. So a crash at any point leaves one complete log.
 */

import { join } from "node:path";
import { declareSegments, hasLevelLog } from "../directory/data-directory.ts";
import { DirectoryWatch, type HeldDirectory } from "../directory/directory-watch.ts";
import { markCloseOnExec } from "../disk/close-on-exec.ts";
import { isAccessible, makeDirectoryDurably, removeDurably, syncDirectory } from "../disk/files.ts";
import { lockDirectory } from "./directory-lock.ts";
import { DiskLogFiles } from "./disk-log-files.ts";
import { destroyLevel, LevelLog } from "./level-log.ts";
import { SegmentLog } from "./segments/segment-log.ts";

export interface LogDirectory {
  readonly files: DiskLogFiles;
  /** Releases the directory's lock. */
  readonly release: () => Promise<void>;
}

/**
 * Locks the log's directory, and migrates an old log. `directory` and `root`, the data directory, are real paths.
 * With `held`, no segment is created or reused once another directory is at `root`.
 *
 * Throws `StartError` if another process uses the log. Throws `DamageError`, and changes nothing, if an old log does
 * not verify.
 */
export async function openLogDirectory(directory: string, root: string, held?: HeldDirectory): Promise<LogDirectory> {
  const watch = new DirectoryWatch(held);
  await makeDirectoryDurably(directory);
  const inUse = join(directory, "in-use");
  const release = await lockDirectory(inUse, directory);
  await markCloseOnExec(inUse);
  const segments = join(directory, "segments");
  try {
    if (await hasLevelLog(root)) await migrateToSegments(directory, segments, root);
    await removeLevelLog(directory);
    return { files: new DiskLogFiles(segments, undefined, () => watch.requireSame()), release };
  } catch (cause) {
    await release();
    throw cause;
  }
}

/**
 * Migrates a LevelDB log. It stays open, and so locked, until the identity has a version that earlier builds reject.
 */
async function migrateToSegments(directory: string, segments: string, root: string): Promise<void> {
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

/** Removes what remains of the old log. LevelDB deletes `LOCK` last, so without that file nothing remains. */
async function removeLevelLog(directory: string): Promise<void> {
  if (!(await isAccessible(join(directory, "LOCK")))) return;
  await destroyLevel(directory);
  await syncDirectory(directory);
}
