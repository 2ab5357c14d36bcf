/**
 * @module
 * How `--replace` gets its puts through a cluster that rejects them with `STORAGE_FULL`: it makes the plan's deletions
 * first, and then waits until the nodes have reclaimed that space. It never deletes a key that the backup has,
 * because the space for that key's put may not return.
 */

import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Comparison } from "./comparison.ts";

const retryMs = 1_000;
/** For each write. Space returns within about a minute of a deletion. */
const waitMsMax = 120_000;

const waitingNotice =
  `waiting for disk space, for up to ${waitMsMax / 1_000} s. If the nodes set --history-bytes, their history keeps ` +
  "the deleted values: run balsa compact with the revision from balsa status";
const advice =
  "the disks are still full: free space there, enlarge them, or delete keys that you can spare. Then repeat the restore";

export interface FullDiskOptions {
  /** Opens the plan's comparison again. */
  readonly compare: () => Promise<Comparison>;
  /** Stops the work between requests. */
  readonly signal: AbortSignal;
  readonly notify: (message: string) => void;
}

export class FullDisk {
  readonly #options: FullDiskOptions;
  readonly #deleteKeys: (comparison: Comparison) => Promise<void>;
  hasDeletedExtra = false;

  /** `deleteKeys` deletes the keys that the backup lacks. It is called at most once. */
  constructor(options: FullDiskOptions, deleteKeys: (comparison: Comparison) => Promise<void>) {
    this.#options = options;
    this.#deleteKeys = deleteKeys;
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
      await sleep(retryMs, signal);
      signal.throwIfAborted();
    }
  }

  async #deleteExtra(): Promise<void> {
    this.#options.notify("the cluster's disks are full, so the deletions come first");
    await using comparison = await this.#options.compare();
    await this.#deleteKeys(comparison);
    this.hasDeletedExtra = true;
  }
}
