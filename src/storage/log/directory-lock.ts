/**
 * @module
 * Keeps a second process out of a log's directory.
 *
 * An empty LevelDB is held open for its lock, which ends with the process. The process loses it by reading the files,
 * so nodes also hold the lock of `../disk/system-lock.ts`, where the system has one.
 */

import { Level } from "level";
import { StartError } from "../../base/errors/balsa-error.ts";
import { explainOpenFailure } from "../directory/data-directory.ts";
import { makeDirectoryDurably } from "../disk/files.ts";
import { destroyLevel } from "./level-log.ts";

const options = { writeBufferSize: 64 * 1024, cacheSize: 0, compression: false } as const;

/**
 * Locks the directory, and returns a function that releases the lock. `directory` must be a real path: two spellings
 * would be two locks.
 *
 * Throws `StartError` if another process holds the lock. Error messages name `location`.
 */
export async function lockDirectory(directory: string, location: string): Promise<() => Promise<void>> {
  const open = async (): Promise<() => Promise<void>> => {
    await makeDirectoryDurably(directory);
    const level = new Level(directory, options);
    await level.open();
    return () => level.close();
  };
  try {
    return await open();
  } catch (cause) {
    const failure = explainOpenFailure(location, cause);
    if (failure instanceof StartError) throw failure;
  }
  try {
    // A damaged database holds nothing that could be lost. It is not destroyed while another process has it.
    await destroyLevel(directory);
    return await open();
  } catch (cause) {
    throw explainOpenFailure(location, cause);
  }
}
