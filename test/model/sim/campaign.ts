/**
 * @module
 * Runs many seeds in sequence, and reports their coverage, their speed and the first failure.
 */

import { Coverage } from "./coverage.ts";
import { type RunResult, simulate } from "./simulation.ts";
import { managedSeedsFrom } from "./swarm.ts";

export interface CampaignOptions {
  readonly firstSeed: number;
  readonly seeds: number;
  /** No further seed starts after this many milliseconds. */
  readonly wallMsMax: number;
  /** Every n-th seed runs a second time, and must produce the same trace. */
  readonly repeatEvery: number;
  readonly onProgress: (done: Progress) => void;
}

export interface Progress {
  readonly seeds: number;
  /** The sum over all runs: a seed that runs twice counts twice. */
  readonly simulatedSeconds: number;
  readonly wallSeconds: number;
}

export interface CampaignResult extends Progress {
  readonly events: number;
  readonly repeated: number;
  readonly coverage: Coverage;
  readonly failure: Failure | null;
}

export interface Failure {
  readonly seed: number;
  readonly message: string;
}

/** Enough seeds to hit every coverage point. */
export const coveringSeeds = 200;

/** Stops at the first seed that fails. */
export async function runCampaign(options: CampaignOptions): Promise<CampaignResult> {
  const coverage = new Coverage(options.firstSeed >= managedSeedsFrom);
  const startedAt = performance.now();
  let [seeds, simulatedUs, events, repeated] = [0, 0, 0, 0];
  let failure: Failure | null = null;
  const progress = (): Progress => ({
    seeds,
    simulatedSeconds: simulatedUs / 1e6,
    wallSeconds: (performance.now() - startedAt) / 1000,
  });
  while (failure === null && seeds < options.seeds && performance.now() - startedAt < options.wallMsMax) {
    const seed = (options.firstSeed + seeds) % (2 * managedSeedsFrom);
    const result = await simulate({ seed, coverage });
    seeds += 1;
    simulatedUs += result.simulatedUs;
    events += result.events;
    failure = failureOf(result);
    if (failure === null && seeds % options.repeatEvery === 0) {
      repeated += 1;
      const again = await simulate({ seed });
      simulatedUs += again.simulatedUs;
      failure = differenceOf(result, again);
    }
    options.onProgress(progress());
  }
  return { ...progress(), events, repeated, coverage, failure };
}

function failureOf({ seed, violation }: RunResult): Failure | null {
  return violation === null ? null : { seed, message: violation.message };
}

function differenceOf(first: RunResult, second: RunResult): Failure | null {
  if (first.digest === second.digest && first.events === second.events) return null;
  const message = `the same seed gave ${first.events} events (${first.digest}), then ${second.events} (${second.digest})`;
  return { seed: first.seed, message: `Determinism: ${message}` };
}
