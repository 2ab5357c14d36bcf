/**
 * @module
 * Where the damaged parts of a directory wait until the node has been refilled: beside their place, as `log.damaged`.
 */

import { access } from "node:fs/promises";
import { join } from "node:path";
import {
  type DataDirectory,
  type DirectoryIdentity,
  writeLostIdentity,
} from "../../storage/directory/data-directory.ts";
import { errorCode, makeDirectoryDurably, removeDurably, renameDurably } from "../../storage/disk/files.ts";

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
