/**
 * @module
 * One seeded deploy with `restore` whose newcomers are too late for the hand-over, under a write load.
 */

import { Random } from "../../../../scripts/stage/random.ts";
import { copyMsOf, drawStopDelays } from "../deploys/plan.ts";
import type { Work } from "../deploys/world.ts";
import { Ledger, Violation } from "../fleets/ledger.ts";
import { drawFleetsPlan, type FleetsPlan, withContinuous } from "../fleets/plan.ts";
import type { FleetsOptions } from "../fleets/simulation.ts";
import { Stage } from "../fleets/stage.ts";
import { LateChecker } from "./checker.ts";
import { LateDeploy, type Race } from "./deploy.ts";
import { type ScenarioName, scenarioNames, scenarios } from "./scenarios.ts";

export interface LateOptions extends FleetsOptions {
  /** Default: consecutive seeds take the scenarios in turn. */
  readonly scenario?: ScenarioName;
  /** As `LateDeploy.claimStep`. */
  readonly claimStep?: number | undefined;
  /** Whether a second deploy replaces the newcomers. Default: in every other pass through the scenarios. */
  readonly hasSecondDeploy?: boolean;
  /** As `Race.hasPunctual`. Default: in two of four passes through the scenarios. */
  readonly hasPunctual?: boolean;
}

export interface LateResult {
  /** The check that failed; null if none did. */
  readonly violation: string | null;
  readonly counts: Readonly<Record<"writes" | "founded" | "converted" | "withdrawn" | "continuous", number>>;
}

export function simulateLateDeploy(seed: number, options: LateOptions = {}): LateResult {
  const random = new Random(Math.imul(seed, 0x9e3779b1));
  const { scenario = scenarioNames[seed % scenarioNames.length] ?? "undisturbed" } = options;
  const pass = Math.floor(seed / scenarioNames.length);
  const { hasSecondDeploy = pass % 2 === 1, hasPunctual = pass % 4 >= 2 } = options;
  const race = { hasSecondDeploy, hasPunctual };
  // The kill is late enough for every drawn delay, because these scenarios need the old voters' final backups.
  const delays = { ...drawStopDelays(new Random(Math.imul(seed, 0x85ebca6b))), lateKillMs: 25_000 };
  const drawn = drawFleetsPlan(random, { ...drawOrderlyPlan(random, scenario), ...(options.plan ?? delays) });
  const plan = options.plan === undefined ? withContinuous(drawn, seed, options.continuous) : drawn;
  options.log?.(JSON.stringify({ scenario, ...race, ...plan }));
  const stage = new Stage(plan, random, new Ledger(options.only), options.log);
  const checker = new LateChecker(stage);
  let violation: string | null = null;
  try {
    const run = play(stage, scenario, options.claimStep, race);
    for (; run.next().done !== true; checker.tick()) stage.tick();
    checker.checkWarnings(scenario === "undisturbed");
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = `${scenario}: ${error.message}`;
  }
  const { claims, replacements } = checker;
  const founded = replacements.filter(({ id }) => claims.get(id) === "founded").length;
  const attempts = { founded, converted: replacements.length - founded, withdrawn: claims.size - replacements.length };
  const continuous = Number(plan.continuous === true);
  return { violation, counts: { writes: stage.ledger.writes.size, ...attempts, continuous } };
}

/** Every stop leaves time for a final backup, and the store fails only if the scenario says so. */
function drawOrderlyPlan(random: Random, scenario: ScenarioName): Partial<FleetsPlan> {
  const hasGrace = random.below(4) > 0;
  return {
    replicas: random.pick(scenario === "longOutage" ? [6, 7] : [1, 1, 2, 3, 3, 3, 3, 3, 5, 6]),
    hasFixedList: false,
    hasGrace,
    graceMs: hasGrace ? random.pick([10_000, 10_000, 30_000]) : 120_000,
    endings: ["close", "unawaitedClose", "exit", "signal", "drain"],
    drainMs: random.pick([100, 1_000]),
    hopsPerTick: random.pick([1, 2, 10]),
    faultRate: 0,
    stories: [],
  };
}

function* play(stage: Stage, scenario: ScenarioName, claimStep: number | undefined, race: Race): Work<void> {
  const { production, cores, checker } = stage;
  production.start();
  if (!(yield* stage.until(() => production.isServing, 120_000))) throw new Error("the first instances do not serve");
  yield* stage.pause(3_000);
  cores.copyMs = copyMsOf(production.world.plan);
  if (stage.random.below(3) > 0) cores.compact();
  const deploy = new LateDeploy(stage, claimStep, race);
  for (const run = scenarios[scenario](deploy); run.next().done !== true; deploy.observe()) yield;
  yield* stage.pause(3_000);
  checker.checkAbandonedMarkers();
}
