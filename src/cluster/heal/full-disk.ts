/**
 * @module
 * Lets `balsa serve` restart a node that stopped on a full disk, once space is free.
 *
 * After a failed write, LevelDB rejects all writes until it is reopened. So a restart is always needed.
 */

import { sleep } from "../../base/async/timer.ts";
import { readIdentity, resolveLayout } from "../../storage/directory/data-directory.ts";
import { floorBytesOf, isDiskFull, measureDiskSpace } from "../../storage/disk/disk-space.ts";
import { tryLockDirectory } from "../../storage/disk/system-lock.ts";
import { removeUnfinishedSnapshots } from "../../storage/snapshot/snapshot-directory.ts";
import { isLoss } from "../host/end-cause.ts";

const pollMs = 1_000;

/** Whether a node stopped, or failed to start, only because a disk is full. Its data is then intact. */
export function isOutOfSpace(cause: unknown): boolean {
  return isDiskFull(cause) && !isLoss(cause);
}

/** How many more bytes must be free before a node starts. LevelDB writes when it is opened. */
async function missingBytes(directory: string): Promise<number> {
  const space = await measureDiskSpace(directory);
  if (space === null) return 0;
  return Math.max(0, floorBytesOf(space.totalBytes) - space.availableBytes);
}

/** Frees the space of unfinished snapshots, which a start may need. The caller must hold the directory's lock. */
export async function removeLeftovers(directory: string): Promise<void> {
  try {
    // Without an identity, the files may be another program's.
    const { identity, snapshotDirectory } = await resolveLayout(directory, await readIdentity(directory));
    if (identity !== null) await removeUnfinishedSnapshots(snapshotDirectory);
  } catch {
    // The start reads the same files, and reports what is wrong with them.
  }
}

/**
 * Resolves once enough space is free, after at least `waitMs`, or when `signal` aborts. Logs once if space is missing.
 */
export async function waitForSpace(
  directory: string,
  signal: AbortSignal,
  onShortage: (message: string) => void,
  waitMs: number = pollMs,
): Promise<void> {
  // The directory may not exist yet, or another node may have it by now.
  const lock = await tryLockDirectory(directory).catch(() => null);
  if (lock !== null) await removeLeftovers(directory).finally(lock.release);
  let isLogged = false;
  while (!signal.aborted) {
    await sleep(waitMs, signal);
    const missing = await missingBytes(directory);
    if (missing === 0) return;
    const mebibytes = Math.ceil(missing / 1024 / 1024);
    if (!isLogged)
      onShortage(`free ${mebibytes} MiB more on the disk of ${directory}: then this node starts again by itself`);
    isLogged = true;
  }
}
