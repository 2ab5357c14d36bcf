/**
 * @module
 * Gives a state its mirrors in the background, once the cluster version keeps earlier releases from writing to it.
 */

import { sleep } from "../../../base/async/timer.ts";
import { clusterVersionOf } from "../../../raft/members/configuration.ts";
import { mirrorsClusterVersion } from "../../format/cluster-version.ts";
import { configurationIn } from "../configuration-in.ts";
import type { ValueStorage } from "../values/value-storage.ts";

/** The pause after a step, as a multiple of its duration. Batches wait during a step. */
const pauseFactor = 3;
/** With this much spare space, the steps between two checks of the disk fit, however large the state is. */
const ampleSpareBytes = 64 * 1024 * 1024;

export interface FillerOptions {
  /** Reports a disk failure. */
  fail(cause: unknown): void;
  warn(message: string): void;
}

export class MirrorFiller {
  readonly #storage: ValueStorage;
  readonly #options: FillerOptions;
  readonly #closing = new AbortController();
  #spareBytes = 0;
  #hasWarned = false;
  #running: Promise<void> | null = null;

  constructor(storage: ValueStorage, options: FillerOptions) {
    this.#storage = storage;
    this.#options = options;
  }

  /** Call after each check of the disk. Resolves once all mirrors exist or must wait, and never rejects. */
  wake(spareBytes: number): Promise<void> {
    this.#spareBytes = spareBytes;
    this.#running ??= this.#fill()
      .catch((cause: unknown) => {
        if (!this.#closing.signal.aborted) this.#options.fail(cause);
      })
      .finally(() => {
        this.#running = null;
      });
    return this.#running;
  }

  /** Resolves once no step is running, and none will start. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  async #fill(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted && this.#isDue() && (await this.#hasSpace())) {
      const startedMs = performance.now();
      await this.#storage.addMirrors();
      await sleep(pauseFactor * (performance.now() - startedMs), signal, { background: true });
    }
  }

  #isDue(): boolean {
    if (this.#storage.level.hasAllMirrors) return false;
    const configuration = configurationIn(this.#storage);
    return configuration !== null && clusterVersionOf(configuration) >= mirrorsClusterVersion;
  }

  /** A mirror is no larger than its row, and LevelDB stores it twice while it merges. */
  async #hasSpace(): Promise<boolean> {
    if (this.#spareBytes >= ampleSpareBytes) return true;
    if (this.#spareBytes > 2 * (await this.#storage.level.unmirroredBytes())) return true;
    if (!this.#hasWarned)
      this.#options.warn("the disk lacks space for the state's mirrors, so reads miss some damage until it has more");
    this.#hasWarned = true;
    return false;
  }
}
