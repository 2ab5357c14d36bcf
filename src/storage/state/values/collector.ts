/**
 * @module
 * Reclaims the space of dead values. Most files die whole, because the history is dropped in order.
 *
 * A file without live values is removed once LevelDB is synced and no open reader can see the file. If dead values
 * exceed both 16 MiB and half of the live size, or less on a small disk, the emptiest files are rewritten.
 */

import { hasFreeDescriptors } from "../../../base/async/lazy-import.ts";
import { isDiskFull, measureDiskSpace } from "../../disk/disk-space.ts";
import type { ReclaimResult } from "../space-reclaimer.ts";
import type { ValueFile } from "./value-files.ts";
import type { ValueStorage } from "./value-storage.ts";

export interface CollectionLimits {
  /** Dead bytes are tolerated up to this size, or up to this share of the live bytes. */
  readonly deadBytesMin: number;
  readonly deadShare: number;
  /** A round evacuates no further file once it has moved this much. */
  readonly roundBytes: number;
  /** Whether to evacuate pinned files while readers hold dead ones. That takes more space before it frees any. */
  readonly movesWhilePinned: boolean;
  /** The delay from a release to the next round. A round that removes files syncs LevelDB while batches wait. */
  readonly delayMs: number;
}

const mebibyte = 1024 * 1024;

/** By the disk's space: `tight` on a small disk, and `short` below the reserve. */
export const collectionLimits: Readonly<Record<"ample" | "tight" | "short", CollectionLimits>> = {
  ample: {
    deadBytesMin: 16 * mebibyte,
    deadShare: 1 / 2,
    roundBytes: 32 * mebibyte,
    movesWhilePinned: true,
    delayMs: 1000,
  },
  tight: { deadBytesMin: 8 * mebibyte, deadShare: 1 / 4, roundBytes: 1, movesWhilePinned: false, delayMs: 100 },
  short: { deadBytesMin: mebibyte, deadShare: 1 / 16, roundBytes: 1, movesWhilePinned: false, delayMs: 100 },
};

export interface CollectorOptions {
  limits(): CollectionLimits;
  /** Reports a disk failure. */
  fail(cause: unknown): void;
  readonly spaceOf?: typeof measureDiskSpace;
}

export class ValueCollector {
  readonly #storage: ValueStorage;
  readonly #options: CollectorOptions;
  #timer: NodeJS.Timeout | undefined;
  /** The running round; it never rejects. */
  #running: Promise<void> | null = null;
  #isWoken = false;
  #isClosed = false;

  constructor(storage: ValueStorage, options: CollectorOptions) {
    this.#storage = storage;
    this.#options = options;
  }

  /** Collects from now on, beginning with what an earlier process has left. */
  start(): void {
    this.#storage.onReleased = () => this.wake();
    this.wake();
  }

  /** Schedules a round. Call it also when the limits have become stricter. */
  wake(): void {
    if (this.#running === null) this.#schedule(this.#options.limits().delayMs);
    else this.#isWoken = true;
  }

  /** Resolves once no round is running, and none will start. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#running;
  }

  /** One call at a time. Rejects with a StorageError. */
  async round(): Promise<ReclaimResult> {
    const limits = this.#options.limits();
    const isPinned = !(await this.#storage.removeDeadFiles());
    const mayMove = (file: ValueFile): boolean => !isPinned || limits.movesWhilePinned || !this.#storage.isPinned(file);
    let movedBytes = 0;
    while (movedBytes < limits.roundBytes && !this.#isClosed) {
      const file = fileToEvacuate(this.#storage.files.filter(mayMove), limits);
      if (file === undefined) break;
      movedBytes += file.liveBytes;
      if (!(await this.#evacuate(file))) return "later";
    }
    if (movedBytes > 0) return "more";
    return isPinned ? "later" : "done";
  }

  /** False if the disk lacks the space. A move leaves as much free as it takes, for the log and LevelDB. */
  async #evacuate(file: ValueFile): Promise<boolean> {
    const space = await (this.#options.spaceOf ?? measureDiskSpace)(this.#storage.directory);
    if (space !== null && space.availableBytes < 2 * file.liveBytes) return false;
    try {
      await this.#storage.evacuate(file, () => this.#isClosed);
      return true;
    } catch (error) {
      if (isDiskFull(error) && !this.#storage.hasFailed) return false;
      throw error;
    }
  }

  #schedule(delayMs: number): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#running = this.#run();
    }, delayMs).unref();
  }

  async #run(): Promise<void> {
    this.#isWoken = false;
    try {
      // A round opens files to sync them, and a failed sync stops the node.
      const result = await (hasFreeDescriptors() ? this.round() : Promise.resolve("later"));
      this.#running = null;
      if (result === "more") this.#schedule(0);
      else if (result === "later" || this.#isWoken) this.wake();
    } catch (cause) {
      if (!this.#isClosed) this.#options.fail(cause);
    }
  }
}

/** The file with the smallest share of live bytes; undefined while the dead bytes are within the limits. */
function fileToEvacuate(files: readonly ValueFile[], limits: CollectionLimits): ValueFile | undefined {
  let liveBytes = 0;
  let deadBytes = 0;
  let emptiest: ValueFile | undefined;
  for (const file of files) {
    if (file.liveBytes === 0) continue;
    liveBytes += file.liveBytes;
    deadBytes += file.bytes - file.liveBytes;
    if (emptiest === undefined || file.liveBytes / file.bytes < emptiest.liveBytes / emptiest.bytes) emptiest = file;
  }
  return deadBytes > Math.max(limits.deadBytesMin, limits.deadShare * liveBytes) ? emptiest : undefined;
}
