/**
 * @module
 * The directory of a lost cluster's survivor becomes that of a new cluster's first node.
 *
 * `recovery/` holds all that it takes: a backup, and the new identity. Once both are there, no node starts on the directory,
 * and a crash at any step is gone on from. The last step is one rename, which takes the identity to its place.
 */

import { join } from "node:path";
import type { BackupFile } from "../../storage/backup/backup-file.ts";
import { type DirectoryIdentity, layOut, recoveryIn } from "../../storage/directory/data-directory.ts";
import { isAccessible, removeDurably, renameDurably } from "../../storage/disk/files.ts";
import { surveyBackup } from "../../storage/snapshot/backup-state.ts";
import { fillFromBackup, type Restored, readRevocations, restoredFrom } from "./restore.ts";

const ending = ".replaced";

export function backupIn(root: string): string {
  return join(recoveryIn(root), "backup.balsa");
}

/** Removes what an earlier recovery has put aside: `switchOver` takes it for its own. */
export async function forgetReplaced(root: string): Promise<void> {
  for (const path of await replacedPaths(root)) await removeDurably(`${path}${ending}`);
}

/** Done again from the beginning, it comes to the same. */
export async function switchOver(
  root: string,
  identity: DirectoryIdentity,
  onRead: (file: BackupFile) => void,
): Promise<Restored> {
  const survey = await surveyBackup(backupIn(root), true, onRead);
  const revocations = await readRevocations(root);
  for (const path of await replacedPaths(root)) await putAside(path);
  await fillFromBackup(await layOut(root, null), survey, identity, revocations);
  await renameDurably(join(recoveryIn(root), "identity.json"), join(root, "identity.json"));
  return restoredFrom(survey, identity.clusterId);
}

/** All that belongs to the old cluster. How long the node keeps a promise to a leader (`vote-hold`) stays. */
async function replacedPaths(root: string): Promise<readonly string[]> {
  const { logDirectory, watermarkFile, stateDirectory, snapshotDirectory } = await layOut(root, null);
  const files = ["identity.json", "begun", "healing.json", "witness.json"].map((name) => join(root, name));
  return [...files, watermarkFile, logDirectory, stateDirectory, snapshotDirectory];
}

/** If that was done before, what has the name now is new and unfinished. */
async function putAside(path: string): Promise<void> {
  if (await isAccessible(`${path}${ending}`)) await removeDurably(path);
  else if (await isAccessible(path)) await renameDurably(path, `${path}${ending}`);
}
