/**
 * @module
 * The run of one seed: production's platform and options, the store, and the stories.
 */

import { Random } from "../../../../scripts/stage/random.ts";
import type { Expect } from "../../../../src/auto/decide/types.ts";
import { drawPlan, drawStopDelays, type Ending, endings, type Plan } from "../deploys/plan.ts";
import { type Fault, faults, type StorePlan } from "../deploys/store.ts";
import type { BackupPlan } from "../deploys/world.ts";

export const storyNames = [
  "redeploy",
  "restart",
  "surge",
  "stuckNewcomer",
  "changedSecret",
  "rollback",
  "crashLoop",
  "lostQuorum",
  "absentVoter",
  "staleSurvivor",
  "laptop",
  "staging",
  "overlap",
  "race",
  "brokenStart",
  "oldDisks",
  "damage",
  "hoursPass",
] as const;
/** Only runs with continuous backup draw these. */
const continuousStories = ["briefRollback", "briefRollback", "killAll", "damagedChanges"] as const;
/** In these, shipping waits for a backup. Half of the runs with continuous backup end with one. */
const waitingStories = ["rejectedFirstBackup", "compaction"] as const;
/** One run in four ends with one of these. */
const lastStories = ["oldHost", "oldHost", "twoLoneApps"] as const;
/** Only a plan that names it has `sharedDirectory`, whose checks need ample time and a healthy store. */
export type StoryName =
  | "sharedDirectory"
  | (typeof storyNames | typeof continuousStories | typeof waitingStories | typeof lastStories)[number];

/** These need a list that can show further processes. */
const listStories: readonly StoryName[] = ["surge", "stuckNewcomer", "changedSecret"];

export interface FleetsPlan extends Plan, StorePlan, Omit<BackupPlan, "isAlone" | "skewMs"> {
  readonly stories: readonly StoryName[];
  /** What each stop draws from. */
  readonly endings: readonly Ending[];
  /** The faults that may start with a story or a stop, and how likely one is. */
  readonly faults: readonly Fault[];
  readonly faultRate: number;
  /** Whether DNS lists a process until it has ended. */
  readonly listsStopping: boolean;
}

/** Holds all recent states. */
export const ampleBytes = 1_000;
const dayMs = 86_400_000;

/** Few plans would rely on the suspension by chance, so one in five gets an app that never closes. */
export function drawSlowStops(random: Random): Partial<FleetsPlan> {
  const delays = drawStopDelays(random);
  if (random.below(5) > 0) return delays;
  return { ...delays, endings: ["ignore"], hasGrace: true, graceMs: random.pick([10_000, 10_000, 30_000]) };
}

/**
 * Turns continuous backup on in half of the seeds, unless `isOn` decides. It has a random stream of its own, so the rest
 * of the plan is the same either way. Unless the plan has no story, one or two more follow.
 */
export function withContinuous(plan: FleetsPlan, seed: number, isOn?: boolean): FleetsPlan {
  const random = new Random(Math.imul(seed, 0xc2b2ae35));
  const isDrawn = random.next() < 0.5;
  if (!(isOn ?? isDrawn)) return plan;
  const stories: StoryName[] = plan.stories.length === 0 ? [] : [...plan.stories, random.pick(continuousStories)];
  const historyWrites = random.pick([20, 1e9, 1e9]);
  if (stories.length > 0 && random.below(2) === 0) stories.push(random.pick(waitingStories));
  return { ...plan, continuous: true, historyWrites, stories };
}

/** It has a random stream of its own, too. Only apps with the defaults start beside each other. */
export function withLastStory(plan: FleetsPlan, seed: number): FleetsPlan {
  const random = new Random(Math.imul(seed, 0x27d4eb2f));
  const story = random.pick(lastStories);
  const isPossible = story === "oldHost" ? plan.replicas >= 3 : plan.continuous === true;
  return isPossible && random.below(4) === 0 ? { ...plan, stories: [...plan.stories, story] } : plan;
}

/** `given` replaces parts of what is drawn. */
export function drawFleetsPlan(random: Random, given: Partial<FleetsPlan> = {}): FleetsPlan {
  const chance = (probability: number): boolean => random.next() < probability;
  const replicas = given.replicas ?? random.pick([1, 1, 2, 3, 3, 3, 3, 4, 6]);
  const hasFixedList = given.hasFixedList ?? (replicas === 1 && chance(0.4));
  const possible = storyNames.filter((name) => !hasFixedList || !listStories.includes(name));
  const everyMs = random.pick([5_000, 30_000, dayMs, dayMs]);
  return {
    ...drawPlan(random),
    shape: "recreate",
    replicas,
    target: replicas,
    expect: random.pick(([1, 3, 3, 3] satisfies Expect[]).filter((fewest) => fewest <= replicas)),
    found: true,
    hasFixedList,
    reusesAddresses: hasFixedList || chance(0.3),
    dnsCacheMs: hasFixedList ? 0 : random.pick([0, 0, 1_000, 5_000]),
    listsStopping: chance(0.5),
    bootMs: random.pick([300, 2_000]),
    dataMegabytes: random.pick([1, 1, 250]),
    hopsPerTick: 10,
    graceMs: random.pick([2_000, 5_000, 10_000, 30_000, 30_000, 60_000]),
    hasGrace: chance(0.5),
    repeatsSignal: chance(0.3),
    endings: chance(0.5) ? endings : [random.pick(endings)],
    everyMs,
    hasInterval: everyMs < dayMs || chance(0.3),
    keep: random.pick([1, 2, 3]),
    hasSkew: chance(0.2),
    uploadMs: random.pick([100, 100, 500, 2_000]),
    isLocked: chance(0.1),
    faults: chance(0.5) ? faults : [random.pick(faults)],
    faultRate: random.pick([0, 0, 0.3, 0.6]),
    stories: Array.from({ length: 1 + random.below(4) }, () => random.pick(possible)),
    recentBytes: random.pick([0, 3, ampleBytes, ampleBytes, ampleBytes]),
    ignoresDeletions: chance(0.15),
    ...given,
  };
}
