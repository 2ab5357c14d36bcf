/**
 * @module
 * The saved progress of the search before a release, from which an interrupted one continues.
 *
 * It is saved after each command. After an interruption, the same call on the same code continues it with the same
 * seed, and keeps its failures. A command that was cut off starts again, and its lost time does not count.
 */

import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import type { Result, Runner } from "./runner.ts";
import type { Step } from "./steps.ts";

export interface Progress {
  /** Identifies the code that is searched, and the last release. */
  readonly subject: string;
  readonly seed: number;
  /** The time at which the search continues: the start of the oldest step that has not ended. */
  readonly seconds: number;
  /** The steps that have ended, in that order. A repeated step appears twice. */
  readonly ended: readonly { readonly name: string; readonly result: Result }[];
}

export function readProgress(path: string): Progress | undefined {
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Progress) : undefined;
}

/** A shutdown of the machine leaves the old file or the new one. */
export function writeProgress(path: string, progress: Progress): void {
  writeFileSync(`${path}.new`, JSON.stringify(progress, undefined, 2), { flush: true });
  renameSync(`${path}.new`, path);
}

/** Continues at the time of `progress`, and saves it after each step. */
export class SavingRunner<Kind extends Step> implements Runner<Kind> {
  readonly #runner: Runner<Kind>;
  readonly #save: (progress: Progress) => void;
  readonly #offsetSeconds: number;
  readonly #untaken: Progress["ended"][number][];
  readonly #running = new Set<{ readonly start: number }>();
  #progress: Progress;

  constructor(runner: Runner<Kind>, progress: Progress, save: (progress: Progress) => void) {
    this.#runner = runner;
    this.#save = save;
    this.#offsetSeconds = progress.seconds - runner.now();
    this.#untaken = [...progress.ended];
    this.#progress = progress;
  }

  now(): number {
    return this.#offsetSeconds + this.#runner.now();
  }

  takeEarlierResult(step: Kind): Result | undefined {
    const at = this.#untaken.findIndex(({ name }) => name === step.name);
    return at === -1 ? undefined : this.#untaken.splice(at, 1)[0]?.result;
  }

  async run(step: Kind, secondsMax?: number): Promise<Result> {
    const run = { start: this.now() };
    this.#running.add(run);
    const result = await this.#runner.run(step, secondsMax);
    // An interrupted step rejects, and so stays in the set.
    this.#running.delete(run);
    const seconds = Math.min(this.now(), ...[...this.#running].map(({ start }) => start));
    this.#progress = { ...this.#progress, seconds, ended: [...this.#progress.ended, { name: step.name, result }] };
    this.#save(this.#progress);
    return result;
  }
}
