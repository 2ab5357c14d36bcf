/**
 * @module
 * Programs that an experiment ends by signals, and starts again.
 */

import type { NodeProcess } from "../../../src/cluster/launch/node-process.ts";
import { eventually, type Stage, type StagedNode } from "../../stage/stage.ts";

const giveUpMs = 60_000;

/** Its arguments are `serve`, its name, a seed, `args`, and the endpoints. */
export interface Program {
  readonly name: string;
  readonly binary: string;
  readonly args?: readonly string[];
  readonly within?: readonly string[];
}

export class Programs {
  /** The error of each process that ended by itself, or its last log line. */
  readonly crashes: string[] = [];
  readonly #stage: Stage;
  readonly #endpoints: readonly string[];
  readonly #processes = new Map<string, { readonly process: NodeProcess; readonly log: readonly string[] }>();
  #started = 0;

  constructor(stage: Stage, nodes: readonly StagedNode[]) {
    this.#stage = stage;
    this.#endpoints = nodes.map(({ url }) => url);
  }

  async start(programs: readonly Program[]): Promise<void> {
    const started = programs.map(({ name, args: own = [], ...rest }) => {
      const args = [name, String(++this.#started), ...own, ...this.#endpoints];
      const log: string[] = [];
      const process = this.#stage.spawn({ ...rest, id: name, args, onLog: (line) => void log.push(line) });
      this.#processes.set(name, { process, log });
      return process.ready;
    });
    await Promise.all(started);
  }

  /** Sends the signal at once, and resolves when the processes are gone. */
  async end(programs: readonly Program[], signal: NodeJS.Signals): Promise<void> {
    const end = async ({ name }: Program): Promise<void> => {
      const { process, log = [] } = this.#processes.get(name) ?? {};
      if (process === undefined) return;
      this.#processes.delete(name);
      if (!process.running) this.crashes.push(log.findLast((line) => /^\w*Error/.test(line)) ?? process.lastLog);
      process.signal(signal);
      if (!(await eventually(giveUpMs, () => !process.running))) throw new Error(`${name} does not stop`);
    };
    await Promise.all(programs.map(end));
  }
}
