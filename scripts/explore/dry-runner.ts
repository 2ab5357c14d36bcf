/**
 * @module
 * A runner that starts nothing, and advances a clock of its own. It gives the plan of a release's search.
 */

import { setImmediate } from "node:timers/promises";
import type { TimedStep } from "./release.ts";
import { type Result, type Runner, stopSeconds } from "./runner.ts";

export interface DryRun {
  readonly name: string;
  readonly start: number;
  readonly end: number;
}

/** How a step differs from one that passes in its usual time. */
export type Deviation = Partial<Result> & { readonly seconds?: number };

export class DryRunner implements Runner<TimedStep> {
  /** In the order of their starts. */
  readonly runs: DryRun[] = [];
  readonly #running = new Set<DryRun>();
  readonly #deviationOf: (step: TimedStep) => Deviation;
  #now = 0;

  constructor(deviationOf: (step: TimedStep) => Deviation = () => ({})) {
    this.#deviationOf = deviationOf;
  }

  now(): number {
    return this.#now;
  }

  async run(step: TimedStep, secondsMax: number = Number.POSITIVE_INFINITY): Promise<Result> {
    const { seconds = step.seconds, outcome = "passed", skipped = [] } = this.#deviationOf(step);
    const isStopped = seconds > secondsMax;
    const end = this.#now + (isStopped ? secondsMax + stopSeconds : seconds);
    const run = { name: step.name, start: this.#now, end };
    this.runs.push(run);
    this.#running.add(run);
    // Other lanes start their steps meanwhile, and the step that ends first resolves first.
    do await setImmediate();
    while ([...this.#running].some((other) => other.end < end));
    this.#running.delete(run);
    this.#now = end;
    return { outcome: isStopped ? "stopped" : outcome, skipped };
  }
}
