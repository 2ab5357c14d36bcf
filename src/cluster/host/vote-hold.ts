/**
 * @module
 * Vote holds that earlier processes on this directory may have promised a leader (`src/raft/reads/lease.ts`). The core
 * knows only the current length, so a node that starts with different settings waits until the old hold has expired.
 */

import { sleep } from "../../base/async/timer.ts";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { readTextIfPresent, removeDurably, writeFileDurably } from "../../storage/disk/files.ts";

/**
 * Waits until vote holds of the old length have expired, then stores the new length. 0 means no holds and no file.
 * Throws a StorageError if the stored length cannot be read.
 */
export async function renewVoteHold(file: string, voteHoldMs: number): Promise<void> {
  const previousMs = await readVoteHold(file);
  if (previousMs === voteHoldMs) return;
  await sleep(previousMs);
  if (voteHoldMs === 0) await removeDurably(file);
  else await writeFileDurably(file, Buffer.from(`${voteHoldMs}\n`));
}

async function readVoteHold(file: string): Promise<number> {
  const text = await readTextIfPresent(file);
  if (text === null) return 0;
  const milliseconds = Number(text);
  if (Number.isSafeInteger(milliseconds) && milliseconds > 0) return milliseconds;
  throw new StorageError(`${file} does not say how many milliseconds: wait for a few seconds, then remove it`);
}
