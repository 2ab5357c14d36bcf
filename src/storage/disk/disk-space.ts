/**
 * @module
 * The free space of a file system, the errors that mean it is full, and the reserve that lets a cluster with full disks
 * still delete, compact and elect.
 *
 * A follower with less than 32 MiB (an eighth of a smaller disk) accepts no entries, but still votes. If at least half
 * of the voters have that little, followers accept the writes that add no data until half of that space is left, and
 * deletions of ranges fail if a quorum needs such a follower.
 *
 * The manual's rule for the size of a disk is the sum of these peaks, with D for data and history, and snapshots that
 * do not compress:
 * - the state, and a second one while a snapshot is installed: 2 D;
 * - three snapshots: 3 D;
 * - the log: 0.5 D + 592 MiB;
 * - the reserve: 2 D + 256 MiB;
 * - rows and values that are not reclaimed yet: 0.5 D + 176 MiB.
 */

import { statfs } from "node:fs/promises";
import { isError } from "../../base/errors/caught.ts";
import type { FreeSpace } from "../../raft/types.ts";

export interface DiskSpace {
  /** Bytes available to an unprivileged user. */
  readonly availableBytes: number;
  readonly totalBytes: number;
}

/** The space of the file system that holds `path`; null if unknown, as on some network file systems. */
export async function measureDiskSpace(path: string): Promise<DiskSpace | null> {
  try {
    const { bavail, blocks, bsize } = await statfs(path);
    return blocks === 0 ? null : { availableBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return null; // The next write there reports the error.
  }
}

const fullCodes = ["ENOSPC", "EDQUOT"];
/** LevelDB has no error code for a full disk, and only passes on the system's message. */
const fullTexts = /\b(ENOSPC|EDQUOT)\b|No space left on device|[Qq]uota exceeded/;

/** Did this fail because a disk or a quota is full? */
export function isDiskFull(error: unknown): boolean {
  if (!isError(error)) return false;
  if ("code" in error && typeof error.code === "string" && fullCodes.includes(error.code)) return true;
  return fullTexts.test(error.message) || isDiskFull(error.cause);
}

const mebibyte = 1024 * 1024;

/**
 * Working space for log segments and for LevelDB, which holds its last 16 MiB up to four times: in its log, in a new
 * table, and in the tables that it is merged into. On a small disk it is limited to a share of the total, so that the
 * disk stays usable.
 */
const workBytesMax = 64 * mebibyte;
const workShare = 1 / 2;
/** With less free space than this, a follower's next writes could fill the disk and stop the node. */
const floorBytesMax = 32 * mebibyte;
const floorShare = 1 / 8;
/** The most that one command deletes (`kv/limits.ts`). */
const deletionBytesMax = 64 * mebibyte;
/**
 * Deleted data is first copied to the history: to LevelDB's log, to a table, and to the tables that it is merged into.
 */
const deletionCopies = 3;
/** The next snapshot is due when the state has grown by half since the last one. */
const snapshotGrowth = 1.5;

export interface StateSize {
  /** The size of the current values on disk. */
  readonly stateBytes: number;
  /** The size of the newest snapshot; 0 if there is none. */
  readonly snapshotBytes: number;
  readonly largestSnapshotBytes?: number;
}

export interface Reserve {
  /** With less free space, new data is rejected. */
  readonly reserveBytes: number;
  /** With less free space, a follower accepts no more entries. */
  readonly floorBytes: number;
}

/**
 * The reserve covers the next snapshot, the largest deletion, and working space. `deferredBytes` comes from
 * `deferredBytesOf`.
 */
export function reserveOf(totalBytes: number, { stateBytes, snapshotBytes }: StateSize, deferredBytes = 0): Reserve {
  const workBytes = Math.floor(Math.min(workBytesMax, totalBytes * workShare));
  const grownBytes = snapshotBytes === 0 ? stateBytes : Math.min(stateBytes, snapshotGrowth * snapshotBytes);
  const nextSnapshotBytes = grownBytes + deferredBytes;
  return {
    reserveBytes: Math.ceil(workBytes + nextSnapshotBytes + deletionCopies * Math.min(stateBytes, deletionBytesMax)),
    floorBytes: floorBytesOf(totalBytes),
  };
}

export function floorBytesOf(totalBytes: number): number {
  return Math.floor(Math.min(floorBytesMax, totalBytes * floorShare));
}

/**
 * Classifies the free space, with hysteresis: to leave `scarce` or `none`, it must exceed the threshold by a quarter of
 * `floorBytes`.
 */
export function classifyFreeSpace(
  { availableBytes }: DiskSpace,
  { reserveBytes, floorBytes }: Reserve,
  before: FreeSpace,
): FreeSpace {
  const slack = floorBytes / 4;
  if (availableBytes < floorBytes + (before === "none" ? slack : 0)) return "none";
  return availableBytes < reserveBytes + (before === "ample" ? 0 : slack) ? "scarce" : "ample";
}
