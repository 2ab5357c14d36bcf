/**
 * @module
 * A node as a service manager keeps it: always the same command, started again when it ends.
 */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { listMembers } from "../stage/member-calls.ts";
import type { StagedNode } from "../stage/stage.ts";
import type { DiskFaults } from "./disk-faults.ts";
import type { LoopDisk } from "./loop-disk.ts";

export interface Keeping {
  readonly staged: StagedNode;
  /** What its unit file would say beside its addresses: how to begin, and its peers. */
  readonly args: readonly string[];
  /** Every line that it has written to stderr, by all of its processes. */
  readonly lines: readonly string[];
  /** Undefined where none can be mounted. */
  readonly disk: LoopDisk | undefined;
  readonly faults: DiskFaults | undefined;
}

export class KeptNode implements Keeping {
  readonly staged: StagedNode;
  readonly args: readonly string[];
  readonly lines: readonly string[];
  readonly disk: LoopDisk | undefined;
  readonly faults: DiskFaults | undefined;
  #wasReady = false;

  constructor({ staged, args, lines, disk, faults }: Keeping) {
    this.staged = staged;
    this.args = args;
    this.lines = lines;
    this.disk = disk;
    this.faults = faults;
  }

  get id(): string {
    return this.staged.id;
  }

  /** Did its present process say that it is ready? */
  get wasReady(): boolean {
    return this.#wasReady;
  }

  get isRunning(): boolean {
    return this.staged.process.running;
  }

  /** Does not wait until it is ready: that may take a refill. */
  start(): void {
    // What it notes of earlier healings: here a day is short.
    rmSync(join(this.staged.data, "healing.json"), { force: true });
    this.startAsIs();
  }

  /** Leaves what it has noted of a healing that was cut off. */
  startAsIs(): void {
    this.#wasReady = false;
    this.staged.start(this.args).catch(() => undefined);
    const { process } = this.staged;
    process.ready.then(
      () => {
        if (process === this.staged.process) this.#wasReady = true;
      },
      () => undefined,
    );
  }

  /** Is it a voter that answers its leader, by what one of `others` says? */
  async votes(others: readonly KeptNode[]): Promise<boolean> {
    if (!this.#wasReady) return false;
    const status = await this.staged.status();
    if (status === null || status.leaderId === null) return false;
    const lists = await Promise.all(others.map(({ staged }) => listMembers(staged.url)));
    return lists.some((members) =>
      members.some(({ id, role, healthy }) => id === this.id && role === "voter" && healthy),
    );
  }
}
