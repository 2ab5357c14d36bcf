/**
 * @module
 * Faults to plant in the automatic recovery, to show that each of its conditions and checks is needed.
 */

import { type SeededBug, withBug } from "../deploys/planted.ts";
import type { Invariant } from "../fleets/ledger.ts";
import type { FleetsPlan } from "../fleets/plan.ts";
import type { ScenarioName } from "./scenarios.ts";
import { simulateLateDeploy } from "./simulation.ts";

export interface LateBug extends SeededBug {
  /** The check that has to find it, without the help of the others. */
  readonly only: Invariant;
  readonly scenario: ScenarioName;
  readonly claimStep?: number;
  readonly hasSecondDeploy?: boolean;
  readonly hasPunctual?: boolean;
  /** Default: one replica, which is the fastest. */
  readonly plan?: Partial<FleetsPlan>;
}

const replacing = "src/auto/backups/replacing";
const listing = "!ensureListedAfter(step, (markedAtMs";

export const lateBugs: readonly LateBug[] = [
  {
    name: "an outage counts as a late deploy (condition 2)",
    file: "src/auto/decide/late-deploy",
    text: "all.some(isLate)",
    replacement: "true",
    only: "only a late deploy is recovered",
    scenario: "longOutage",
    plan: { replicas: 6, expect: 1 },
    seed: 1,
  },
  {
    name: "the newcomers of a second deploy do not recover (condition 2)",
    file: "src/auto/decide/late-deploy",
    text: "if (all.some(isLate)",
    replacement: "if (!all.some(wasReady)) return all.some(isLate); if (all.some(isLate)",
    only: "serves in the end",
    scenario: "undisturbed",
    hasSecondDeploy: true,
    seed: 10,
  },
  {
    name: "one punctual newcomer prevents the recovery (condition 2)",
    file: "src/auto/decide/late-deploy",
    text: "isNewVoter === true",
    replacement: "false",
    only: "serves in the end",
    scenario: "undisturbed",
    hasPunctual: true,
    plan: {},
    seed: 20,
  },
  {
    name: "no majority has to have stopped (condition 3)",
    file: replacing,
    text: "!isMajority(stopped, voters)",
    replacement: "false",
    only: "one history",
    scenario: "killedVoters",
    seed: 17,
  },
  {
    name: "a resumed final backup counts (condition 3)",
    file: "src/auto/backups/history/assess",
    text: "node === undefined || hasResumed(history, backup)",
    replacement: "node === undefined",
    only: "one history",
    scenario: "unlistedVotersReturn",
    claimStep: 0,
    seed: 6,
  },
  {
    name: "a later cluster is ignored (condition 4)",
    file: replacing,
    text: "rival !== null",
    replacement: "false",
    only: "one history",
    scenario: "secondFleet",
    seed: 66,
  },
  {
    name: "a shorter log replaces a damaged backup (condition 5)",
    file: "src/auto/loop/late-deploy",
    text: "if (fetch.failure !== null)",
    replacement: `if (fetch.failure !== null && logs.length > 0)
      return { ...replacement, backup: { ...replacement.backup, term: 0 }, end: logs[0], assessment, log: logs[0] };
      if (fetch.failure !== null)`,
    only: "one history",
    scenario: "damagedBackup",
    seed: 57,
  },
  {
    name: "no listing follows the origin marker (first check)",
    file: replacing,
    text: listing,
    replacement: `marker !== "origin" && ${listing}`,
    only: "a running cluster stays current",
    scenario: "unlistedVotersReturn",
    claimStep: 0,
    seed: 14,
  },
  {
    name: "no listing follows .started (second check)",
    file: replacing,
    text: listing,
    replacement: `marker !== "started" && ${listing}`,
    only: "one history",
    scenario: "unlistedVotersReturn",
    claimStep: 2,
    seed: 15,
  },
  {
    name: "a timeout skips the check of a replacement's first start",
    file: "src/auto/decide/gates",
    text: "|| isFirstStart",
    replacement: "",
    only: "one history",
    scenario: "secondFleet",
    claimStep: 5,
    seed: 4,
  },
  {
    name: "old voters start beside their listed replacement while the destination is down",
    file: "src/auto/decide/gates",
    text: "hasReplaced(peer, clusterId) || isReplacing(peer, clusterId)",
    replacement: "false",
    only: "one history",
    scenario: "listedVotersReturn",
    claimStep: 5,
    seed: 4,
  },
  {
    name: "an abandoned claim is not withdrawn",
    file: replacing,
    text: "const withdrawn =",
    replacement: "return true; const withdrawn =",
    only: "serves in the end",
    scenario: "crashes",
    plan: { replicas: 3, expect: 3 },
    claimStep: 3,
    seed: 8,
  },
];

/** The first seed among `count` that fails with the bug, and passes all checks without it. */
export async function findLateBug(
  bug: LateBug,
  first: number,
  count: number,
): Promise<{ readonly seed: number; readonly violation: string } | null> {
  const planted = await withBug<{ simulateLateDeploy: typeof simulateLateDeploy }>(
    "test/model/auto/late/simulation",
    bug,
  );
  const { scenario, claimStep, hasSecondDeploy = false, hasPunctual = false, only, plan = { replicas: 1 } } = bug;
  const options = { scenario, claimStep, hasSecondDeploy, hasPunctual, plan };
  for (let seed = first; seed < first + count; seed++) {
    const { violation } = planted.simulateLateDeploy(seed, { ...options, only });
    if (violation !== null && simulateLateDeploy(seed, options).violation === null) return { seed, violation };
  }
  return null;
}
