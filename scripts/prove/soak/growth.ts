/**
 * @module
 * Decides whether the samples of one phase level off. A leak grows from each sample to the next, and a warm-up or work
 * in flight does not. The allowances are fixed, so a longer run finds smaller leaks.
 */

import { formatCount, median } from "../../stage/table.ts";
import { type Check, check } from "../experiment.ts";
import type { Phase, Sample } from "./sample.ts";

interface Resource {
  readonly name: string;
  readonly of: (sample: Sample) => number;
  /** From one sample to the next. */
  readonly growthMax: number;
  readonly idleGrowthMax?: number;
}

const resources: readonly Resource[] = [
  { name: "heaps and buffers, KiB", of: ({ bytes }) => bytes / 1024, growthMax: 2_048, idleGrowthMax: 512 },
  // A closed node that is still referenced retains its workers.
  { name: "Worker objects", of: ({ objects }) => objects["Worker"] ?? 0, growthMax: 3 },
  { name: "timers", of: ({ objects }) => objects["Timeout"] ?? 0, growthMax: 24 },
  { name: "listeners", of: ({ listeners }) => listeners, growthMax: 24 },
  { name: "listeners on process", of: ({ processListeners }) => processListeners, growthMax: 0 },
  { name: "sockets", of: ({ sockets }) => sockets, growthMax: 24 },
  { name: "other file descriptors", of: ({ files }) => files, growthMax: 3 },
  { name: "threads", of: ({ threads }) => threads, growthMax: 1 },
  // Disk use moves in steps of the log's segments, of up to 16 MiB each.
  { name: "disk, MiB", of: ({ diskBytes }) => diskBytes / 2 ** 20, growthMax: 20, idleGrowthMax: 1 },
];

/** Per class. A large class, such as Function, may grow by a hundredth more: calls in flight hold that many. */
const objectsGrowthMax: Readonly<Record<Phase, number>> = { idle: 40, busy: 90, restarting: 90 };

export function growthChecks(phase: Phase, samples: readonly Sample[]): readonly Check[] {
  if (samples.length < 3) return [check(`${phase}: samples`, ">= 3", String(samples.length), false)];
  const measure = ({ name, of, growthMax, idleGrowthMax = growthMax }: Resource) => {
    const values = samples.map((sample) => Math.round(of(sample)));
    const growth = Math.min(...values.slice(1).map((value, at) => value - (values[at] ?? 0)));
    return { name, values, growth, allowed: phase === "idle" ? idleGrowthMax : growthMax };
  };
  const classes = new Set(samples.flatMap(({ objects }) => Object.keys(objects)));
  const fastestGrowing = [...classes]
    .map((name) => {
      const of = ({ objects }: Sample): number => objects[name] ?? 0;
      const growthMax = objectsGrowthMax[phase] + Math.floor(Math.min(...samples.map(of)) / 100);
      return measure({ name: `objects closest to their limit: ${name}`, of, growthMax });
    })
    .sort((one, other) => other.growth / other.allowed - one.growth / one.allowed)
    .slice(0, 1);
  return [...fastestGrowing, ...resources.map(measure)].map(({ name, values, growth, allowed }) =>
    check(
      `${phase}: ${name}`,
      `a step <= +${formatCount(allowed)}`,
      values.map(formatCount).join(", "),
      growth <= allowed,
    ),
  );
}

/** The growth of `RssAnon` from one quarter of the run to the next. */
const anonymousGrowthMiBMax = 1;

/**
 * Compares the medians of the run's quarters, since LevelDB's write buffer fills and empties within each. The first
 * quarter is a warm-up.
 */
export function nativeMemoryCheck(anonymousKiB: readonly number[]): Check {
  const length = Math.floor(anonymousKiB.length / 4);
  const mebibytesIn = (quarter: number): number =>
    median(anonymousKiB.slice(quarter * length, (quarter + 1) * length)) / 1024;
  const medians = [mebibytesIn(1), mebibytesIn(2), mebibytesIn(3)] as const;
  return check(
    "with full buffers and caches: RssAnon, MiB",
    `a step <= +${anonymousGrowthMiBMax}`,
    medians.map((each) => each.toFixed(1)).join(", "),
    length > 0 && Math.min(medians[1] - medians[0], medians[2] - medians[1]) <= anonymousGrowthMiBMax,
  );
}
