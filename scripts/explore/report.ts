/**
 * @module
 * The last lines of a search: what was skipped, left out or failed.
 */

import type { Result } from "./runner.ts";
import type { Step } from "./steps.ts";

export class Report {
  readonly failed: string[] = [];
  /** Failed beside other steps, and passed when they were repeated. */
  readonly passedAlone: string[] = [];
  readonly leftOut: string[] = [];
  readonly #skipped = new Set<string>();

  addSkips({ name }: Step, { skipped }: Result): void {
    for (const reason of skipped) this.#skipped.add(`${name}: ${reason}`);
  }

  add(step: Step, result: Result): void {
    this.addSkips(step, result);
    if (result.outcome === "failed") this.failed.push(step.name);
    if (result.outcome === "stopped") this.failed.push(`${step.name} (did not end in time)`);
  }

  lines(seed: number, seconds: number): readonly string[] {
    return [
      ...[...this.#skipped].map((what) => `skipped: ${what}`),
      ...this.leftOut.map((what) => `left out: ${what}`),
      ...this.passedAlone.map((what) => `passed only alone: ${what}`),
      ...this.failed.map((what) => `failed: ${what}`),
      `${this.failed.length} failed with TEST_SEED=${seed}, in ${Math.ceil(seconds / 60)} minutes`,
    ];
  }
}
