/**
 * @module
 * A node as a service manager runs it: always with the same command, and restarted when it exits.
 */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { listMembers } from "../stage/member-calls.ts";
import type { StagedNode } from "../stage/stage.ts";
import type { DiskFaults } from "./disk-faults.ts";
import type { LoopDisk } from "./loop-disk.ts";

export interface SupervisedNodeConfig {
  readonly staged: StagedNode;
  /** The arguments of its unit file other than addresses: `--bootstrap` or `--join`, and its peers. */
  readonly args: readonly string[];
  /** All its stderr lines, across restarts. */
  readonly lines: readonly string[];
  /** Undefined if this machine cannot mount loop disks. */
  readonly disk: LoopDisk | undefined;
  readonly faults: DiskFaults | undefined;
}

export class SupervisedNode implements SupervisedNodeConfig {
  readonly staged: StagedNode;
  readonly args: readonly string[];
  readonly lines: readonly string[];
  readonly disk: LoopDisk | undefined;
  readonly faults: DiskFaults | undefined;
  #wasReady = false;

  constructor({ staged, args, lines, disk, faults }: SupervisedNodeConfig) {
    this.staged = staged;
    this.args = args;
    this.lines = lines;
    this.disk = disk;
    this.faults = faults;
  }

  get id(): string {
    return this.staged.id;
  }

  /** Whether the current process has reported that it is ready. */
  get wasReady(): boolean {
    return this.#wasReady;
  }

  get isRunning(): boolean {
    return this.staged.process.running;
  }

  /** Does not wait for readiness, which may take a resync. */
  start(): void {
    // Forget earlier resyncs: the test causes more of them than a node allows in a day.
    rmSync(join(this.staged.data, "healing.json"), { force: true });
    this.startAsIs();
  }

  /** Starts the node and keeps `healing.json`, so that an interrupted resync continues. */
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

  /** Whether one of `others` lists this node as a healthy voter. */
  async votes(others: readonly SupervisedNode[]): Promise<boolean> {
    if (!this.#wasReady) return false;
    const status = await this.staged.status();
    if (status === null || status.leaderId === null) return false;
    const lists = await Promise.all(others.map(({ staged }) => listMembers(staged.url)));
    return lists.some((members) =>
      members.some(({ id, role, healthy }) => id === this.id && role === "voter" && healthy),
    );
  }
}
