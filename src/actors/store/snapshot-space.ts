/**
 * @module
 * Decides whether a snapshot fits on the disk. One that fills it would stop the node at its next write.
 *
 * An estimate cannot rule a snapshot out: the state may compress well, and only a snapshot frees the log's space. So a
 * snapshot whose estimate does not fit is measured.
 */

import { type DiskSpace, floorBytesOf } from "../../storage/disk/disk-space.ts";

/** This share of the floor stays free for the writes during a snapshot: 8 MiB, or a 32nd of a disk below 256 MiB. */
const freeFloorShare = 1 / 4;
/** After a snapshot did not fit, the next measurement waits this many times as long as the last one took. */
const pauseFactor = 20;
const pauseMsMin = 1_000;

export interface SnapshotSpaceDependencies {
  readonly spaceOf: () => Promise<DiskSpace | null>;
  readonly nowMs: () => number;
  readonly warn: (message: string) => void;
}

export class SnapshotSpace {
  readonly #dependencies: SnapshotSpaceDependencies;
  /** Null unless the last snapshot was too large. */
  #pausedUntilMs: number | null = null;

  constructor(dependencies: SnapshotSpaceDependencies) {
    this.#dependencies = dependencies;
  }

  /** `estimatedBytes` is the size before compression. `fitsIn` measures the snapshot. */
  async admits(estimatedBytes: number, fitsIn: (bytesMax: number) => Promise<boolean>): Promise<boolean> {
    const { spaceOf, nowMs, warn } = this.#dependencies;
    const bytesMax = usableBytesOf(await spaceOf());
    const startedMs = nowMs();
    const isPaused = this.#pausedUntilMs !== null && startedMs < this.#pausedUntilMs;
    if (estimatedBytes <= bytesMax || (!isPaused && (await fitsIn(bytesMax)))) {
      this.#pausedUntilMs = null;
      return true;
    }
    if (this.#pausedUntilMs === null)
      warn(
        `a snapshot needs more than the ${Math.floor(bytesMax / 1024 / 1024)} MiB that the disk can spare, ` +
          "so the log is not compacted until one fits: free space, or delete keys",
      );
    if (!isPaused) this.#pausedUntilMs = nowMs() + Math.max(pauseMsMin, pauseFactor * (nowMs() - startedMs));
    return false;
  }
}

function usableBytesOf(space: DiskSpace | null): number {
  if (space === null) return Number.POSITIVE_INFINITY;
  return Math.max(0, space.availableBytes - freeFloorShare * floorBytesOf(space.totalBytes));
}
