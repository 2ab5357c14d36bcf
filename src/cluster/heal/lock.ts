/**
 * @module
 * Keeps a second process from healing the same directory: an empty LevelDB is held open, whose lock ends with the process.
 */

import { join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";
import { type DataDirectory, openDataDirectory } from "../../storage/directory/data-directory.ts";
import { makeDirectoryDurably, removeDurably } from "../../storage/disk/files.ts";
import { Keepers } from "../host/level-handles.ts";

/** Throws a StartError when another process heals the directory, or has done so since it was opened. */
export async function whileHealing(directory: DataDirectory, work: () => Promise<void>): Promise<void> {
  const { path, identity } = directory;
  const place = join(path, "healing");
  const keepers = new Keepers();
  await makeDirectoryDurably(place);
  try {
    await keepers.keep(place);
    const now = await openDataDirectory(path, { nodeId: identity?.nodeId ?? "" });
    if (now.identity?.incarnation !== identity?.incarnation) throw new StartError(`another process uses ${path}`);
    await work();
  } finally {
    await keepers.releaseAll();
  }
  await removeDurably(place);
}
