/**
 * @module
 * The free space of a file system, the errors that mean it is full, and the reserve that lets a cluster with full disks
 * still delete, compact and elect.
 */

import { statfs } from "node:fs/promises";
import { isError } from "../../base/errors/caught.ts";
import type { Room } from "../../raft/types.ts";

export interface DiskSpace {
  /** To a user without privileges. */
  readonly availableBytes: number;
  readonly totalBytes: number;
}

/** Of the file system that holds `path`; null when it does not say: some network file systems report nothing. */
export async function diskSpaceOf(path: string): Promise<DiskSpace | null> {
  try {
    const { bavail, blocks, bsize } = await statfs(path);
    return blocks === 0 ? null : { availableBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return null; // Whoever writes there hears why.
  }
}

const fullCodes = ["ENOSPC", "EDQUOT"];
/** LevelDB gives the system's text and no code of its own for it. */
const fullTexts = /\b(ENOSPC|EDQUOT)\b|No space left on device|[Qq]uota exceeded/;

/** Did this fail because a disk or a quota is full? */
export function isDiskFull(error: unknown): boolean {
  if (!isError(error)) return false;
  if ("code" in error && typeof error.code === "string" && fullCodes.includes(error.code)) return true;
  return fullTexts.test(error.message) || isDiskFull(error.cause);
}

const mebibyte = 1024 * 1024;

/**
 * For segments of the log, and for LevelDB: it holds its last 16 MiB up to four times, in its log, in a new table and in
 * those that this one is merged into. On a small disk it is a part of the whole, so that it can be used at all.
 */
const workBytesMax = 64 * mebibyte;
const workShare = 1 / 2;
/** Without so much, a follower's next writes could end it. */
const floorBytesMax = 32 * mebibyte;
const floorShare = 1 / 8;
/** One command deletes no more (`kv/limits.ts`). */
const deletionBytesMax = 64 * mebibyte;
/** What is deleted goes to the history first: to LevelDB's log, to a table, and to the tables that this one is merged into. */
const deletionCopies = 3;
/** The state may have grown by half since its last snapshot: then the next one is due. */
const snapshotGrowth = 1.5;

export interface StateSize {
  /** Of the present values, as they lie in files. */
  readonly stateBytes: number;
  /** Of the newest snapshot; 0 when there is none. */
  readonly snapshotBytes: number;
}

export interface Reserve {
  /** Below it, new data is refused. */
  readonly reserveBytes: number;
  /** Below it, a follower takes no more entries. */
  readonly floorBytes: number;
}

/** Covers the next snapshot, the largest deletion, and the work on the way there. `deferredBytes`: as `deferredBytesOf`. */
export function reserveOf(totalBytes: number, { stateBytes, snapshotBytes }: StateSize, deferredBytes = 0): Reserve {
  const workBytes = Math.floor(Math.min(workBytesMax, totalBytes * workShare));
  const grownBytes = snapshotBytes === 0 ? stateBytes : Math.min(stateBytes, snapshotGrowth * snapshotBytes);
  const nextSnapshotBytes = grownBytes + deferredBytes;
  return {
    reserveBytes: Math.ceil(workBytes + nextSnapshotBytes + deletionCopies * Math.min(stateBytes, deletionBytesMax)),
    floorBytes: Math.floor(Math.min(floorBytesMax, totalBytes * floorShare)),
  };
}

/** More than the bound by a quarter of the floor is needed to leave `scarce` or `none` again, so that it does not flicker. */
export function roomIn({ availableBytes }: DiskSpace, { reserveBytes, floorBytes }: Reserve, before: Room): Room {
  const slack = floorBytes / 4;
  if (availableBytes < floorBytes + (before === "none" ? slack : 0)) return "none";
  return availableBytes < reserveBytes + (before === "ample" ? 0 : slack) ? "scarce" : "ample";
}
