/**
 * @module
 * One machine's disk: its latency, its failures, and which process receives a completion.
 */

import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";

/** Data on a disk that can lose its unsynced part. */
export interface DiskContents {
  /** The process was killed. Writes that had not completed may or may not be on disk. */
  onKill(): void;
  /** The power was cut. Unsynced writes may be complete, partial or missing. */
  onPowerCut(): void;
}

/** A full disk can still read, and can still sync existing data. */
export type DiskUse = "reads" | "writes";

export class SimulatedDisk {
  readonly node: string;
  readonly #world: World;
  readonly #random: Random;
  readonly #contents: DiskContents[] = [];
  /** The number of the current process. Operations of earlier processes never complete. */
  #process = 0;
  #hungUntil = 0;
  /** The number of operations that will still fail: one, or all. */
  #failures = 0;
  /** Writes fail; reads succeed. */
  isFull = false;
  /** Whether the current process has seen a failure. */
  hasFailed = false;

  constructor(world: World, node: string) {
    this.#world = world;
    this.node = node;
    this.#random = world.random(`disk of ${node}`);
  }

  get random(): Random {
    return this.#random;
  }

  add(contents: DiskContents): void {
    this.#contents.push(contents);
  }

  hang(untilUs: number): void {
    this.#hungUntil = Math.max(this.#hungUntil, untilUs);
  }

  fail(operations: number): void {
    this.#failures = operations;
  }

  /** Drops the operations in flight without completing them, and resets the disk for the next process. */
  end(withPower: boolean): void {
    this.#process += 1;
    this.#hungUntil = 0;
    this.#failures = 0;
    this.hasFailed = false;
    for (const contents of this.#contents) {
      if (withPower) contents.onKill();
      else contents.onPowerCut();
    }
  }

  /** Clears all faults. */
  repair(): void {
    this.#hungUntil = Math.min(this.#hungUntil, this.#world.now);
    this.#failures = 0;
    this.isFull = false;
  }

  /** Like `run`, but returns a promise. */
  done(use: DiskUse, finish: () => void, onFailed?: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      this.run(
        use,
        () => {
          this.#world.requestDrain();
          finish();
          resolve();
        },
        (cause) => {
          this.#world.requestDrain();
          onFailed?.();
          reject(cause);
        },
      );
    });
  }

  /** Runs one operation. Calls `finish` on success, `fail` on failure, and neither if the process exits first. */
  run(use: DiskUse, finish: () => void, fail: (cause: StorageError) => void): void {
    const world = this.#world;
    const process = this.#process;
    const usual = 40 + this.#random.below(260);
    const latency = world.hits("slowDisk") ? usual * this.#random.logUniform(10, 3_000) : usual;
    const doneAt = Math.max(world.now, this.#hungUntil) + Math.round(latency);
    const complete = (): void => {
      if (process !== this.#process) return;
      if (this.#hungUntil > world.now) {
        world.schedule.at(this.#hungUntil + usual, complete);
        return;
      }
      const isRejected = this.isFull && use === "writes";
      if (this.#failures === 0 && !isRejected) return finish();
      if (this.#failures > 0) this.#failures -= 1;
      this.hasFailed = true;
      if (isRejected) world.coverage.sometimes("a full disk failed a node");
      // The bytes of a failed write may still be on disk.
      world.coverage.sometimes("a disk failed a node");
      fail(new StorageError(`the simulated disk of ${this.node} has failed`));
    };
    world.schedule.at(doneAt, complete);
  }
}
