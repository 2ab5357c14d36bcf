/**
 * @module
 * How `--replace` gets its puts through a cluster that rejects them with `STORAGE_FULL`: it makes the plan's deletions
 * first, and then waits until the nodes have reclaimed that space. If that is not enough, it also deletes the keys whose
 * values have grown: a full cluster rejects even a put that shrinks a value.
 */

import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { ComparedKey, Comparison } from "./comparison.ts";

const retryMs = 1_000;
/** For each write. Space returns within about a minute of a deletion. */
const waitMsMax = 120_000;
/** A grown key is missing until its put succeeds, so the plan's deletions get this long to make space. */
const grownAfterMs = 30_000;
const keyGrowthBytesMin = 1024;
const totalGrowthBytesMin = 1024 * 1024;

const waitingNotice =
  `waiting for disk space, for up to ${waitMsMax / 1_000} s. If the nodes set --history-bytes, their history keeps ` +
  "the deleted values: run balsa compact with the revision from balsa status";
const grownNotice =
  "values have grown since the backup, and keep the disks full. These keys are deleted now, and are missing until " +
  "this restore or its repetition has written them";
const advice = "the disks are still full: free space there, or enlarge them";

/** Whether the key is to be updated, and its value has grown so much that deleting it makes space. */
export function isGrown({ kind, wanted, presentBytes }: ComparedKey): boolean {
  const bytes = wanted?.value.byteLength ?? 0;
  return kind === "update" && presentBytes - bytes >= Math.max(bytes, keyGrowthBytesMin);
}

export interface FullDiskOptions {
  /** Opens the plan's comparison again. */
  readonly compare: () => Promise<Comparison>;
  /** Stops the work between requests. */
  readonly signal: AbortSignal;
  readonly notify: (message: string) => void;
}

/** Each is called at most once. */
export interface Deletions {
  /** Deletes the keys that the backup lacks. */
  extra(comparison: Comparison): Promise<void>;
  /** Deletes the keys of `isGrown`. */
  grown(comparison: Comparison): Promise<void>;
}

export class FullDisk {
  readonly #options: FullDiskOptions;
  readonly #deletions: Deletions;
  #hasCheckedGrowth = false;
  hasDeletedExtra = false;
  hasDeletedGrown = false;

  constructor(options: FullDiskOptions, deletions: Deletions) {
    this.#options = options;
    this.#deletions = deletions;
  }

  /** Repeats a write that is rejected for lack of space. Throws `STORAGE_FULL` if that lasts, or the signal's reason. */
  async retry<Result>(write: () => Promise<Result>): Promise<Result> {
    const { notify, signal } = this.#options;
    for (let waitedMs = 0; ; waitedMs += retryMs) {
      try {
        return await write();
      } catch (cause) {
        if (!(cause instanceof BalsaError) || cause.code !== "STORAGE_FULL") throw cause;
        if (waitedMs >= waitMsMax) {
          notify(advice);
          throw cause;
        }
      }
      if (!this.hasDeletedExtra) await this.#deleteExtra();
      if (waitedMs === 0) notify(waitingNotice);
      if (waitedMs >= grownAfterMs && !this.#hasCheckedGrowth) await this.#deleteGrown();
      await sleep(retryMs, signal);
      signal.throwIfAborted();
    }
  }

  async #deleteExtra(): Promise<void> {
    this.#options.notify("the cluster's disks are full, so the deletions come first");
    await using comparison = await this.#options.compare();
    await this.#deletions.extra(comparison);
    this.hasDeletedExtra = true;
  }

  async #deleteGrown(): Promise<void> {
    this.#hasCheckedGrowth = true;
    if (!(await this.#isGrowthLarge())) return;
    this.#options.notify(grownNotice);
    await using comparison = await this.#options.compare();
    await this.#deletions.grown(comparison);
    this.hasDeletedGrown = true;
  }

  /** If something else has filled the disk, the keys would be missing in vain. */
  async #isGrowthLarge(): Promise<boolean> {
    await using comparison = await this.#options.compare();
    let bytes = 0;
    for await (const compared of comparison.keys())
      if (isGrown(compared)) bytes += compared.presentBytes - (compared.wanted?.value.byteLength ?? 0);
    return bytes >= Math.max(totalGrowthBytesMin, comparison.backup.offset / 4);
  }
}
