/**
 * @module
 * Plants one bug after the other and counts the seeds that the simulator needs to find it.
 */

import { availableParallelism } from "node:os";
import { Random } from "../random.ts";
import { managedSeedsFrom } from "../swarm.ts";
import { type PlantedBug, plantedBugs } from "./planted-bugs.ts";
import { plantedPolicy } from "./planted-policy.ts";
import { plantedTokens } from "./planted-tokens.ts";
import { plantedVariants } from "./planted-variants.ts";
import { ProjectCopy } from "./project-copy.ts";

export interface PlantedOptions {
  readonly firstSeed: number;
  /** A bug counts as not found after this many seeds. */
  readonly seedsMax: number;
  /** Only bugs whose names contain it. */
  readonly only: string;
  /** For this many bugs, drawn with `firstSeed`, all other tests run too. Slow. */
  readonly others: number;
  readonly out: (line: string) => void;
  /** Called before each bug. */
  readonly onProgress: (line: string) => void;
}

/** Milliseconds that the simulator may take to find one bug, and all of them. */
const findWallMsMax = 120_000;
const findAllWallMsMax = 20 * 60_000;
/** The number of concurrent searches. */
const searchesMax = 2;
/** Milliseconds that all other tests may take. */
const othersWallMsMax = 10 * 60_000;
/** Folders of tests that need no processes: they are quick, and whom they find need not be held against all others. */
const quickTests = "test/{unit,model/paper,model/scenarios,model/conformance}/**/*.test.ts";

export const allPlanted: readonly PlantedBug[] = [
  ...plantedBugs,
  ...plantedVariants,
  ...plantedTokens,
  ...plantedPolicy,
];

interface Found {
  readonly bug: PlantedBug;
  /** Null: not found. */
  readonly seeds: number | null;
  /** The violated invariant. */
  readonly invariant: string;
}

interface Search extends Pick<PlantedOptions, "firstSeed" | "seedsMax"> {
  readonly endsAt: number;
  readonly passesBaseline: BaselineCheck;
}

/** Whether a seed passes without a planted bug. */
type BaselineCheck = (copy: ProjectCopy, seed: number) => Promise<boolean>;

interface Tried extends Found {
  /** Whether it passes all other tests; null when they were not run. */
  readonly passesOthers: boolean | null;
}

/** Returns whether all bugs were found. */
export async function findPlanted(options: PlantedOptions): Promise<boolean> {
  const { out, only } = options;
  const chosen = allPlanted.filter(({ name }) => name.includes(only));
  const found = await findAll(chosen, options);
  const sample = new Set(new Random(options.firstSeed, "others").some(chosen, options.others));
  const tried = await tryOthers(found, sample, options);
  for (const line of tableOf(tried)) out(line);
  return tried.every(({ seeds }) => seeds !== null);
}

/** Searches concurrently, each in its own copy, since the simulator uses one core. */
async function findAll(chosen: readonly PlantedBug[], options: PlantedOptions): Promise<Found[]> {
  const endsAt = performance.now() + findAllWallMsMax;
  const search: Search = { ...options, endsAt, passesBaseline: createBaselineCheck(options.out) };
  const left = chosen.toReversed();
  const found: Found[] = [];
  const work = async (): Promise<void> => {
    const copy = new ProjectCopy();
    try {
      for (let bug = left.pop(); bug !== undefined; bug = left.pop()) {
        options.onProgress(`${found.length} of ${chosen.length}: ${bug.name}`);
        const firstSeed = (search.firstSeed % managedSeedsFrom) + (plantedPolicy.includes(bug) ? managedSeedsFrom : 0);
        found.push({ bug, ...(await find(copy, bug, { ...search, firstSeed })) });
      }
    } finally {
      copy.remove();
    }
  };
  await Promise.all(Array.from({ length: Math.min(searchesMax, availableParallelism()) }, work));
  return found;
}

/** Runs sequentially: tests with real processes must not compete with each other. */
async function tryOthers(
  found: readonly Found[],
  sample: ReadonlySet<PlantedBug>,
  { onProgress }: PlantedOptions,
): Promise<Tried[]> {
  const copy = new ProjectCopy();
  const tried: Tried[] = [];
  try {
    if (sample.size > 0 && !(await passOthers(copy))) {
      throw new Error("other tests fail without any of the bugs: what they say of one means nothing");
    }
    for (const one of found) {
      const isDrawn = sample.has(one.bug);
      if (isDrawn) onProgress(`all other tests: ${one.bug.name}`);
      const passes = isDrawn ? await withBug(copy, one.bug, () => passOthers(copy)) : null;
      tried.push({ ...one, passesOthers: passes });
    }
  } finally {
    copy.remove();
  }
  return tried;
}

/** A table of the bugs, sorted by the seeds that each needed, and a summary. */
function tableOf(tried: readonly Tried[]): string[] {
  const rank = ({ seeds }: Tried): number => seeds ?? Number.POSITIVE_INFINITY;
  const width = Math.max(...tried.map(({ bug }) => bug.name.length), 0);
  const lines = tried
    .toSorted((one, other) => rank(one) - rank(other))
    .map((one) => {
      const seeds = one.seeds === null ? "NOT FOUND" : `${one.seeds}`;
      const others = one.passesOthers === null ? "" : one.passesOthers ? "passes all others" : "fails others";
      return `${seeds.padStart(9)}  ${one.bug.name.padEnd(width)} ${one.invariant.padEnd(50)} ${others}`.trimEnd();
    });
  const found = tried.flatMap(({ seeds }) => (seeds === null ? [] : [seeds]));
  lines.unshift(`${"seeds".padStart(9)}  ${"planted bug".padEnd(width)} invariant that it broke`);
  lines.push(`${found.length} of ${tried.length} planted bugs found, after ${medianOf(found)} seeds in the median`);
  const held = tried.filter(({ passesOthers }) => passesOthers !== null);
  const passed = held.filter(({ passesOthers }) => passesOthers === true).length;
  if (held.length > 0) lines.push(`${passed} of ${held.length} pass all other tests`);
  return lines;
}

export function medianOf(numbers: readonly number[]): number {
  const sorted = numbers.toSorted((one, other) => one - other);
  return sorted[sorted.length >> 1] ?? 0;
}

/** Throws unless the text occurs exactly once; the bug's definition then needs an update. */
export function plantIn(contents: string, { name, file, text, replacement }: PlantedBug): string {
  const parts = contents.split(text);
  if (parts.length !== 2) throw new RangeError(`"${name}": its line is in ${file} ${parts.length - 1} times`);
  return parts.join(replacement);
}

async function find(
  copy: ProjectCopy,
  bug: PlantedBug,
  { firstSeed, seedsMax, endsAt: allEndAt, passesBaseline }: Search,
): Promise<Pick<Found, "seeds" | "invariant">> {
  const endsAt = Math.min(allEndAt, performance.now() + findWallMsMax);
  for (let tried = 0; ;) {
    const options = ["--seeds", `${seedsMax - tried}`, "--first", `${firstSeed + tried}`, "--once", "--brief"];
    const wallMsMax = Math.max(1, endsAt - performance.now());
    const { output } = await withBug(copy, bug, () => copy.run("test/model/sim/main.ts", options, wallMsMax));
    const match = /^seed (\d+) fails: ([^:\n]*)/m.exec(output);
    if (match === null) return { seeds: null, invariant: "" };
    const seed = Number(match[1]);
    tried = seed - firstSeed + 1;
    if (await passesBaseline(copy, seed)) return { seeds: tried, invariant: match[2] ?? "" };
  }
}

/** Reports once each seed that fails without a planted bug. Such a seed counts for no bug. */
function createBaselineCheck(out: PlantedOptions["out"]): BaselineCheck {
  const known = new Map<number, Promise<boolean>>();
  const check = async (copy: ProjectCopy, seed: number): Promise<boolean> => {
    const { code } = await copy.run("test/model/sim/main.ts", ["--seed", `${seed}`, "--quiet"], findWallMsMax);
    if (code !== 0) out(`seed ${seed} fails without any of the bugs, and counts for none`);
    return code === 0;
  };
  return (copy, seed) => {
    const result = known.get(seed) ?? check(copy, seed);
    known.set(seed, result);
    return result;
  };
}

async function passOthers(copy: ProjectCopy): Promise<boolean> {
  const mocha = "node_modules/mocha/bin/mocha.js";
  const fast = ["--timeout", "20000", "--bail", "--spec", quickTests];
  if ((await copy.run(mocha, fast, othersWallMsMax)).code !== 0) return false;
  const rest = ["--bail", "--spec", "test/**/*.test.ts", "--ignore", "test/model/sim/**", "--ignore", quickTests];
  return (await copy.run(mocha, rest, othersWallMsMax)).code === 0;
}

/** Runs `work` while the bug is in the copy. */
function withBug<Result>(copy: ProjectCopy, bug: PlantedBug, work: () => Promise<Result>): Promise<Result> {
  const file = `src/${bug.file}.ts`;
  return copy.with(file, plantIn(copy.read(file), bug), work);
}
