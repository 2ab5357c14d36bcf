/**
 * @module
 * The search before a release: two stages that end within two hours.
 *
 * 1. Beside the soak, it runs `install-check`, the test files that draw cases, the simulators and `torture`. A failed
 *    installation or test suite is repeated alone, and every other failure counts at once.
 * 2. One at a time, it runs the experiments on consensus, the upgrade from the last release, all stored data of
 *    earlier releases, and the fuzzer. Next come the experiments whose folders have changed most since `COMMIT`
 *    (`scopes.ts`). The last 15 minutes go to the others, in a rotation that reaches every experiment within ten
 *    versions.
 *
 * A command starts only if its usual duration still fits, and fails if it takes ten minutes longer. The search fails if
 * it has no time for a command that every release runs.
 */

import { Report } from "./report.ts";
import { type Result, type Runner, stopSeconds } from "./runner.ts";
import { changedLines, essentials, scopes } from "./scopes.ts";
import { autoSimulations, fuzz, releasedData, type Step, script, simulations, tests, tortures } from "./steps.ts";

/** A step that is still running is stopped at this time, so that the search ends within 120 minutes. */
const deadline = 120 * 60 - 2 * stopSeconds;
/** No step starts unless it should end by this time. The rest is for a last step that is slower than usual. */
const plannedEnd = 117 * 60;
const rotationSeconds = 15 * 60;
/** A step that exceeds its duration by this much has hung. It is stopped, and fails. */
const overrunSecondsMax = 10 * 60;

export interface TimedStep extends Step {
  /** Its usual duration on two slow cores. */
  readonly seconds: number;
  /**
   * Whether a busy machine or the registry can fail it, so that a repeat alone decides. Never so for a step that
   * searches for rare faults: a repeat would miss the fault.
   */
  readonly isRepeated?: boolean;
}

export interface ReleaseSearch {
  readonly seed: number;
  readonly tools: Step;
  /** The version to upgrade from. */
  readonly lastRelease: string;
  /** Whether ../shared/released is there. */
  readonly hasReleasedData: boolean;
  /** The number of releases before this version. */
  readonly position: number;
  /** The changes since the last release, as `changedLines` takes them. */
  readonly numstat: string;
}

function timed(seconds: number, ...steps: readonly Step[]): TimedStep[] {
  return steps.map((step) => ({ ...step, seconds }));
}

function secondsOf(steps: readonly TimedStep[]): number {
  return steps.reduce((sum, { seconds }) => sum + seconds, 0);
}

/** Together no longer than the soak. The first two leave it a core during its first minutes, which are a heavy load. */
function besideSoak({ seed, tools }: ReleaseSearch): readonly TimedStep[] {
  return [
    { ...tools, seconds: 180, isRepeated: true },
    { ...script("install-check"), seconds: 574, isRepeated: true },
    { ...tests(seed, "--seeded"), seconds: 300, isRepeated: true },
    ...timed(190, ...simulations(seed, 3)),
    ...timed(100, ...autoSimulations(seed, "--minutes", 1.5)),
    ...timed(350, ...tortures(seed, 4)),
  ];
}

/**
 * Divides the experiments into consecutive groups that fit the rotation's time. A longer experiment is a group of its
 * own. Each version starts at the next group, and the search keeps enough time for it.
 */
function groupsOf(experiments: readonly TimedStep[]): readonly (readonly TimedStep[])[] {
  const groups: TimedStep[][] = [];
  for (const experiment of experiments) {
    const last = groups.at(-1);
    if (last !== undefined && secondsOf([...last, experiment]) <= rotationSeconds) last.push(experiment);
    else groups.push([experiment]);
  }
  return groups;
}

export async function searchForRelease(search: ReleaseSearch, runner: Runner<TimedStep>): Promise<Report> {
  const { seed, lastRelease, hasReleasedData, position, numstat } = search;
  const experiments = scopes.map(({ name, seconds, folders }) => ({
    ...script("prove", name),
    seconds,
    lines: changedLines(numstat, folders),
  }));
  const groups = groupsOf(experiments);
  const at = position % groups.length;
  const due = groups[at] ?? [];
  const required = [
    ...Object.entries(essentials).flatMap(([name, seconds]) => timed(seconds, script("prove", name))),
    ...timed(250, script("prove", `upgrade:${lastRelease}`)),
    ...(hasReleasedData ? timed(600, releasedData()) : []),
    ...timed(280, fuzz(seed, 4)),
  ];
  const waiting = new Set([...groups.slice(at), ...groups.slice(0, at)].flat());
  const rotationStart = (after?: TimedStep): number =>
    plannedEnd - Math.max(rotationSeconds, secondsOf(due.filter((step) => waiting.has(step) && step !== after)));
  const schedule = new Schedule(runner);

  const lanes = [timed(3142, script("prove", "soak")), besideSoak(search)];
  await schedule.runSideBySide(lanes, rotationStart() - secondsOf(required));

  for (const step of required) await schedule.runRequired(step);
  for (const step of experiments.filter(({ lines }) => lines > 0).sort((a, b) => b.lines - a.lines)) {
    if (await schedule.runIfFits(step, rotationStart(step))) waiting.delete(step);
  }
  for (const step of waiting) if (await schedule.runIfFits(step, plannedEnd)) waiting.delete(step);

  schedule.report.leftOut.push(
    ...experiments.filter((step) => waiting.has(step)).map(({ name, lines }) => `${name} (${lines} changed lines)`),
    `the upgrades from releases before ${lastRelease}, and the test files that draw no cases`,
  );
  return schedule.report;
}

/** Starts a step only if it can end in time, and records its result. */
class Schedule {
  readonly report = new Report();
  readonly #runner: Runner<TimedStep>;

  constructor(runner: Runner<TimedStep>) {
    this.#runner = runner;
  }

  /** Runs the lanes at once, and then repeats alone each failure that `isRepeated`, if it can end by `repeatsEnd`. */
  async runSideBySide(lanes: readonly (readonly TimedStep[])[], repeatsEnd: number): Promise<void> {
    const failures: TimedStep[] = [];
    const runLane = async (lane: readonly TimedStep[]): Promise<void> => {
      for (const step of lane) {
        const result = await this.#run(step, plannedEnd);
        if (result === undefined) this.#failUnstarted(step);
        else if (result.outcome !== "passed" && step.isRepeated === true) failures.push(step);
        else this.report.add(step, result);
      }
    };
    // After an interruption, too, every lane has to end before the search does.
    for (const lane of await Promise.allSettled(lanes.map(runLane))) if (lane.status === "rejected") throw lane.reason;
    for (const step of failures) {
      const result = await this.#run(step, repeatsEnd);
      if (result === undefined) this.report.failed.push(`${step.name} (no time to repeat it alone)`);
      else if (result.outcome === "passed") this.report.passedAlone.push(step.name);
      else this.report.add(step, result);
    }
  }

  async runRequired(step: TimedStep): Promise<void> {
    const result = await this.#run(step, plannedEnd);
    if (result === undefined) this.#failUnstarted(step);
    else this.report.add(step, result);
  }

  /** Returns whether the step was started. */
  async runIfFits(step: TimedStep, end: number): Promise<boolean> {
    const result = await this.#run(step, end);
    if (result !== undefined) this.report.add(step, result);
    return result !== undefined;
  }

  #failUnstarted({ name }: Step): void {
    this.report.failed.push(`${name} (no time to start it)`);
  }

  /** Undefined if the step would not end by `end`. */
  async #run(step: TimedStep, end: number): Promise<Result | undefined> {
    const now = this.#runner.now();
    let result = this.#runner.takeEarlierResult?.(step);
    if (result === undefined && now + step.seconds > end) return undefined;
    result ??= await this.#runner.run(step, Math.min(step.seconds + overrunSecondsMax, deadline - now));
    this.report.addSkips(step, result);
    return result;
  }
}
