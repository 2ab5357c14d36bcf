/**
 * @module
 * Stands in for the kernel's limit on a container: kills an instance whose anonymous memory exceeds it.
 */

import type { NodeProcess } from "../../../src/cluster/launch/node-process.ts";
import { memoryOf } from "../../stage/memory-watch.ts";

const sampleMs = 20;

export class Watchdog {
  /** The largest instance of each phase, in MiB. */
  readonly peaks: Map<string, number> = new Map();
  readonly kills: string[] = [];
  phase = "start";
  readonly #limitMiB: number;
  readonly #processes = new Set<NodeProcess>();
  readonly #timer: NodeJS.Timeout = setInterval(() => this.#sample(), sampleMs).unref();

  constructor(limitMiB: number) {
    this.#limitMiB = limitMiB;
  }

  /** Until the process has ended, so also while it hands over. */
  watch(process: NodeProcess): void {
    this.#processes.add(process);
    void process.ended.then(() => this.#processes.delete(process));
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    for (const process of this.#processes) {
      const { own } = memoryOf(process.pid);
      this.peaks.set(this.phase, Math.max(own, this.peaks.get(this.phase) ?? 0));
      if (own <= this.#limitMiB) continue;
      this.kills.push(`${process.id} with ${own} MiB, in the phase ${this.phase}`);
      this.#processes.delete(process);
      process.signal("SIGKILL");
    }
  }
}
