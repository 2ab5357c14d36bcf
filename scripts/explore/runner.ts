/**
 * @module
 * Runs a step as a process, and collects what it says that it has skipped.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { messageOf } from "../../src/base/errors/caught.ts";
import type { Step } from "./steps.ts";

export interface Result {
  readonly outcome: "passed" | "failed" | "stopped";
  /** The reason for each skipped check. */
  readonly skipped: readonly string[];
}

export interface Runner<Kind extends Step = Step> {
  /** The seconds since the search started. */
  now(): number;
  /** Stops the step after `secondsMax`, and then resolves within `stopSeconds`. */
  run(step: Kind, secondsMax?: number): Promise<Result>;
  /** The result of a step that ended before an interruption. Each result is given once. */
  takeEarlierResult?(step: Kind): Result | undefined;
}

/** The time for a stopped step to end its nodes and remove their directories. */
export const stopSeconds = 20;

/** Tests, experiments and `torture` print `skipped: REASON`. `install-check` starts a line with the word. */
const skipLine = /(?:\bskipped:|^skipped) +(.+)/;

export class ProcessRunner implements Runner {
  readonly #env: NodeJS.ProcessEnv;
  readonly #print: (line: string) => void;
  readonly #startedMs: number;
  readonly #stops = new Set<() => void>();
  #steps = 0;
  #isInterrupted = false;

  constructor(env: NodeJS.ProcessEnv, print: (line: string) => void, spentSeconds = 0) {
    this.#env = env;
    this.#print = print;
    this.#startedMs = performance.now() - spentSeconds * 1000;
  }

  now(): number {
    return (performance.now() - this.#startedMs) / 1000;
  }

  /** Stops the running steps. Each of them, and each later one, rejects. */
  interrupt(): void {
    this.#isInterrupted = true;
    for (const stop of this.#stops) stop();
  }

  async run(step: Step, secondsMax?: number): Promise<Result> {
    const result = this.#isInterrupted ? undefined : await this.#spawn(step, secondsMax);
    if (result === undefined || this.#isInterrupted) throw new Error("interrupted");
    return result;
  }

  async #spawn({ name, command: [program = "", ...args] }: Step, secondsMax?: number): Promise<Result> {
    // The number tells apart the lines of steps that run side by side.
    const number = ++this.#steps;
    const print = (line: string): void => this.#print(`[${number}] ${line}`);
    const started = this.now();
    print(`== ${name}`);
    const child = spawn(program, args, { env: this.#env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
    const skipped = new Set<string>();
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input }).on("line", (line) => {
        print(line);
        const reason = skipLine.exec(line)?.[1];
        if (reason !== undefined) skipped.add(reason.trim().replaceAll(/ +/g, " "));
      });
    }
    let killing: NodeJS.Timeout | undefined;
    const stop = (): void => {
      signalGroup(child, "SIGTERM");
      killing ??= setTimeout(() => {
        signalGroup(child, "SIGKILL");
        // A process in another group may still hold the pipes.
        child.stdout.destroy();
        child.stderr.destroy();
      }, stopSeconds * 1000);
    };
    const limit = secondsMax === undefined ? undefined : setTimeout(stop, secondsMax * 1000);
    this.#stops.add(stop);
    child.on("error", (cause) => print(messageOf(cause)));
    const code = await new Promise((resolve) => child.once("close", resolve));
    this.#stops.delete(stop);
    clearTimeout(limit);
    clearTimeout(killing);
    const ending = code === 0 ? "passed" : "failed";
    const outcome = killing === undefined ? ending : "stopped";
    print(`== took ${Math.round(this.now() - started)} s, ${outcome}: ${name}`);
    return { outcome, skipped: [...skipped] };
  }
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
  } catch {
    // The group has already ended.
  }
}
