/**
 * @module
 * One seeded run of several fleets with `restore` on one destination, under a write load.
 */

import { Random } from "../../../../scripts/stage/random.ts";
import { copyMsOf } from "../deploys/plan.ts";
import type { Work } from "../deploys/world.ts";
import { type Invariant, Ledger, Violation } from "./ledger.ts";
import { drawFleetsPlan, drawSlowStops, type FleetsPlan, withContinuous, withLastStory } from "./plan.ts";
import { Stage } from "./stage.ts";
import { stories } from "./stories.ts";

export interface FleetsOptions {
  /** Replaces parts of the drawn plan. Stops then have only the delays that it names. */
  readonly plan?: Partial<FleetsPlan> | undefined;
  /** Whether continuous backup is on, unless `plan` is given. Default: in half of the seeds. */
  readonly continuous?: boolean | undefined;
  readonly only?: Invariant | undefined;
  readonly log?: (line: string) => void;
}

export interface FleetsResult {
  readonly plan: FleetsPlan;
  /** The check that failed; null if none did. */
  readonly violation: string | null;
  readonly counts: Readonly<
    Record<
      "writes" | "lost" | "clusters" | "pruned" | "forks" | "recoveries" | "choices" | "removals" | "abandoned",
      number
    > &
      Record<"continuous" | "shipped" | "abandonedChanges" | "boundedLosses", number>
  >;
}

export function simulateFleets(seed: number, options: FleetsOptions = {}): FleetsResult {
  const random = new Random(Math.imul(seed, 0x9e3779b1));
  const drawn = drawFleetsPlan(random, options.plan ?? drawSlowStops(new Random(Math.imul(seed, 0x85ebca6b))));
  const plan =
    options.plan === undefined ? withLastStory(withContinuous(drawn, seed, options.continuous), seed) : drawn;
  options.log?.(JSON.stringify(plan));
  const ledger = new Ledger(options.only);
  const stage = new Stage(plan, random, ledger, options.log);
  let violation: string | null = null;
  try {
    for (const run = play(stage, plan, ledger); run.next().done !== true;) stage.tick();
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = error.message;
  }
  const { store, operator } = stage;
  const counts = {
    writes: ledger.writes.size,
    lost: lostWrites(stage, ledger).length,
    clusters: ledger.clusters.size,
    pruned: store.arrived.length - store.backups.length,
    forks: Number(ledger.hasForked),
    abandoned: ledger.abandoned.size,
    ...operator.counts,
    continuous: Number(plan.continuous === true),
    shipped: store.arrivedChanges.length,
    abandonedChanges: ledger.abandonedChanges.size,
    boundedLosses: ledger.boundedLosses,
  };
  return { plan, violation, counts };
}

function* play(stage: Stage, plan: FleetsPlan, ledger: Ledger): Work<void> {
  const { random, cores, store } = stage;
  function* serve(): Work<boolean> {
    if (yield* stage.untilServing()) return true;
    const waits = stage.production.running.map(({ address, instance }) => `${address}: ${instance?.lastWait}`);
    ledger.fail("serves in the end", waits.join(" | "));
    return false;
  }
  cores.copyMs = copyMsOf(plan);
  stage.production.start();
  for (const name of plan.stories) {
    if (!(yield* serve())) return;
    stage.isBusy = random.below(5) > 0;
    yield* stage.pause(random.pick([1_000, 3_000, 12_000]));
    if (random.below(3) === 0) stage.operator.dismiss();
    cores.compact();
    stage.log(`the story ${name} begins`);
    stage.mayStartFault();
    yield* stories[name](stage);
    stage.checker.checkAbandonedMarkers();
  }
  if (!(yield* serve())) return;
  store.heal();
  const healedAtMs = stage.nowMs;
  stage.isBusy = true;
  yield* stage.until(() => !store.hasRequestFrom(healedAtMs), Infinity);
  yield* stage.pause(5_000);
  stage.isBusy = false;
  let loss: string | null = null;
  for (let waitedMs = 0; waitedMs <= stage.reportMs; waitedMs += 5_000) {
    yield* stage.pause(waitedMs === 0 ? 500 : 5_000);
    const [leader] = (yield* serve()) ? cores.leaders : [];
    loss = leader === undefined ? null : stage.checker.unnamedLoss(leader);
    stage.checker.checkAbandonedMarkers();
    if (loss === null) return;
  }
  ledger.fail("no silent loss", `no line names the loss of ${loss}`);
}

/** The acknowledged writes of clusters with peers that the leader lacks. */
function lostWrites({ cores }: Stage, ledger: Ledger): string[] {
  const [leader] = cores.leaders;
  const kept = leader && cores.writesOf(leader);
  return ledger.ranked(false).flatMap(({ acknowledged }) => acknowledged.filter((write) => !kept?.has(write)));
}
