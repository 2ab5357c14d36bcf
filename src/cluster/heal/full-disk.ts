/**
 * @module
 * A node that ended because a disk is full is started again once there is space, by `balsa serve`.
 *
 * LevelDB refuses every write after one that failed, until it is opened again. So a new start is needed in any case.
 */

import { sleep } from "../../base/async/timer.ts";
import { diskSpaceOf, isDiskFull, reserveOf } from "../../storage/disk/disk-space.ts";
import { isLoss } from "../host/end-cause.ts";

const lookMs = 1_000;

/** Did a node end, or not start, because a disk is full? Then nothing is wrong with its data. */
export function isForWantOfSpace(cause: unknown): boolean {
  return isDiskFull(cause) && !isLoss(cause);
}

/** So much has to be free before a node is started: LevelDB writes when it is opened. */
async function missingBytes(directory: string): Promise<number> {
  const space = await diskSpaceOf(directory);
  if (space === null) return 0;
  const { floorBytes } = reserveOf(space.totalBytes, { stateBytes: 0, snapshotBytes: 0 });
  return Math.max(0, floorBytes - space.availableBytes);
}

/**
 * Resolves once there is space, at the earliest after a second, or when `signal` aborts. `say` is told once, and only
 * when space is missing.
 */
export async function spaceIn(
  directory: string,
  signal: AbortSignal,
  say: (message: string) => void,
  waitMs: number = lookMs,
): Promise<void> {
  let isTold = false;
  while (!signal.aborted) {
    await sleep(waitMs, signal);
    const missing = await missingBytes(directory);
    if (missing === 0) return;
    const mebibytes = Math.ceil(missing / 1024 / 1024);
    if (!isTold) say(`free ${mebibytes} MiB more on the disk of ${directory}: then this node starts again by itself`);
    isTold = true;
  }
}
