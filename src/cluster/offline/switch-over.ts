/**
 * @module
 * Converts a surviving node's directory into that of a new cluster's first node.
 *
 * `recovery/` holds both inputs: a backup and the new identity. Once both exist, no node starts on the directory, and
 * the conversion can resume after a crash at any step. The last step atomically renames the identity into place.
 */

import { join } from "node:path";
import type { BackupFile } from "../../storage/backup/backup-file.ts";
import { type DirectoryIdentity, recoveryPathOf, resolveLayout } from "../../storage/directory/data-directory.ts";
import { isAccessible, removeDurably, renameDurably } from "../../storage/disk/files.ts";
import { scanBackup } from "../../storage/snapshot/backup-state.ts";
import { fillFromBackup, type Restored, readRevocations, restoredFrom } from "./restore.ts";

const replacedSuffix = ".replaced";

export function backupIn(root: string): string {
  return join(recoveryPathOf(root), "backup.balsa");
}

/** Removes the `*.replaced` files of an earlier recovery, which `switchOver` would mistake for its own. */
export async function removeReplaced(root: string): Promise<void> {
  for (const path of await replacedPaths(root)) await removeDurably(`${path}${replacedSuffix}`);
}

/** Idempotent, so it can be repeated after a crash. */
export async function switchOver(
  root: string,
  identity: DirectoryIdentity,
  onRead: (file: BackupFile) => void,
): Promise<Restored> {
  const survey = await scanBackup(backupIn(root), true, onRead);
  const revocations = await readRevocations(root);
  for (const path of await replacedPaths(root)) await putAside(path);
  await fillFromBackup(await resolveLayout(root, null), survey, identity, revocations);
  await renameDurably(join(recoveryPathOf(root), "identity.json"), join(root, "identity.json"));
  return restoredFrom(survey, identity.clusterId);
}

/** The paths that belong to the old cluster. `vote-hold` is not among them, because the hold still applies. */
async function replacedPaths(root: string): Promise<readonly string[]> {
  const { logDirectory, watermarkFile, stateDirectory, snapshotDirectory } = await resolveLayout(root, null);
  const files = ["identity.json", "begun", "healing.json", "witness.json"].map((name) => join(root, name));
  return [...files, watermarkFile, logDirectory, stateDirectory, snapshotDirectory];
}

/** If an earlier attempt moved the path aside, the current file is that attempt's partial output, and is removed. */
async function putAside(path: string): Promise<void> {
  if (await isAccessible(`${path}${replacedSuffix}`)) await removeDurably(path);
  else if (await isAccessible(path)) await renameDurably(path, `${path}${replacedSuffix}`);
}
