/**
 * @module
 * Where the damaged parts of a directory wait until the node has been refilled: beside their place, as `log.damaged`.
 */

import { access } from "node:fs/promises";
import { join } from "node:path";
import { StorageError } from "../../base/errors/balsa-error.ts";
import {
  type DataDirectory,
  type DirectoryIdentity,
  writeLostIdentity,
} from "../../storage/directory/data-directory.ts";
import { errorCode, makeDirectoryDurably, removeDurably, renameDurably } from "../../storage/disk/files.ts";
import { DiskLogFiles } from "../../storage/log/disk-log-files.ts";
import { SegmentLog } from "../../storage/log/segments/segment-log.ts";

/** Leaves a directory without any data. The log is kept for who wants to look at it; state and snapshots are only removed. */
export async function setAside(directory: DataDirectory): Promise<void> {
  const { logDirectory, stateDirectory, snapshotDirectory } = directory;
  for (const path of [stateDirectory, snapshotDirectory]) await removeDurably(path);
  await putLogAside(directory);
  // Any of them may be what a link to another disk points at.
  for (const path of [logDirectory, stateDirectory, snapshotDirectory]) await makeDirectoryDurably(path);
}

/** Leaves state and snapshots where they are. */
export async function putLogAside(directory: DataDirectory): Promise<void> {
  for (const path of keptOf(directory)) await moveAside(path);
  await makeDirectoryDurably(directory.logDirectory);
}

/** The node has everything again. */
export async function removeSetAside(directory: DataDirectory): Promise<void> {
  for (const path of keptOf(directory)) await removeDurably(asideOf(path));
}

/** The directory becomes a new one, of this owner. Before the last step it is still the old one, and empty. */
export async function beginAnew(directory: DataDirectory, identity: DirectoryIdentity): Promise<void> {
  await setAside(directory);
  await writeLostIdentity(directory.path, identity, false);
}

function keptOf({ path, logDirectory, watermarkFile }: DataDirectory): readonly string[] {
  return [logDirectory, watermarkFile, join(path, "begun")];
}

/** Also when an earlier process did it already. */
async function moveAside(path: string): Promise<void> {
  try {
    await access(path);
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return;
    throw cause;
  }
  await removeDurably(asideOf(path));
  await renameDurably(path, asideOf(path));
}

function asideOf(path: string): string {
  return `${path}.damaged`;
}

// A node that is resynced as a new member never compares its old log with the cluster's. That log may be the last copy
// of writes which the cluster has forgotten. So a log that verifies is kept until an operator removes it.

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
