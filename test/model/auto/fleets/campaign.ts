/**
 * @module
 * `npm run sim:auto -- --fleets`: runs many seeds, or searches for the planted bugs.
 */

import { type Campaign, findBugs } from "../deploys/campaign.ts";
import { findFleetsBug, fleetsBugs } from "./planted.ts";
import { changesBugs } from "./planted-changes.ts";
import { simulateFleets } from "./simulation.ts";

type Simulation = (
  seed: number,
  options: { readonly log?: (line: string) => void; readonly continuous: boolean | undefined },
) => { readonly violation: string | null; readonly counts: Readonly<Record<string, number>> };

/** Returns whether all seeds passed. */
export function runFleets(
  { first, count, print }: Campaign,
  { traces, continuous }: { readonly traces: boolean; readonly continuous: boolean | undefined },
  simulate: Simulation = simulateFleets,
): boolean {
  const totals = new Map<string, number>();
  let failed = 0;
  for (let seed = first; seed < first + count; seed++) {
    const { violation, counts } = simulate(seed, traces ? { log: print, continuous } : { continuous });
    for (const [name, value] of Object.entries(counts)) totals.set(name, (totals.get(name) ?? 0) + value);
    if (violation === null) continue;
    failed += 1;
    print(`seed ${seed}: ${violation}`);
  }
  print(`${count} runs, ${failed} failed; ${[...totals].map(([name, total]) => `${name}: ${total}`).join(", ")}`);
  return failed === 0;
}

export function findFleetsBugs(campaign: Campaign, only: string): Promise<boolean> {
  return findBugs(campaign, only, [...fleetsBugs, ...changesBugs], findFleetsBug);
}
