/**
 * @module
 * Shrinks a failing seed: removes whole fault classes, then single faults, as long as the same invariant is violated.
 */

import { type RunResult, simulate } from "./simulation.ts";
import { faultClasses } from "./swarm.ts";

export interface Shrunk {
  readonly result: RunResult;
  readonly without: ReadonlySet<string>;
  readonly skipped: ReadonlySet<number>;
  readonly runs: number;
}

const runsMax = 400;

/** `seed` must fail. */
export async function shrink(seed: number): Promise<Shrunk> {
  let best = await simulate({ seed });
  const invariant = best.violation?.invariant;
  let without: ReadonlySet<string> = new Set();
  let skipped: ReadonlySet<number> = new Set();
  let runs = 1;
  const stillFails = async (fewer: {
    without: ReadonlySet<string>;
    skipped: ReadonlySet<number>;
  }): Promise<boolean> => {
    runs += 1;
    const result = await simulate({ seed, ...fewer });
    if (result.violation === null || result.violation.invariant !== invariant) return false;
    best = result;
    return true;
  };
  for (const name of faultClasses) {
    const fewer = new Set([...without, name]);
    if (await stillFails({ without: fewer, skipped })) without = fewer;
  }
  // Skipped faults keep their numbers, so skipping one does not renumber the others.
  let chunkSize = Math.ceil(best.faults.length / 2);
  while (chunkSize >= 1 && runs < runsMax) {
    const numbers = best.faults.map(({ number }) => number);
    let hasShrunk = false;
    for (let at = 0; at < numbers.length && runs < runsMax; at += chunkSize) {
      const fewer = new Set([...skipped, ...numbers.slice(at, at + chunkSize)]);
      if (fewer.size === skipped.size || !(await stillFails({ without, skipped: fewer }))) continue;
      skipped = fewer;
      hasShrunk = true;
    }
    if (!hasShrunk || chunkSize > 1) chunkSize = chunkSize === 1 ? 0 : Math.ceil(chunkSize / 2);
  }
  return { result: best, without, skipped, runs };
}
