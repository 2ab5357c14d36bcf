/**
 * @module
 * Which tests `npm test` runs, and which `npm run test:slow` runs. Every test belongs to exactly one of them.
 */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, normalize, sep } from "node:path";

export type Suite = "quick" | "slow";

/** The folders and files of `npm test`. All others are slow, so a new folder is slow too. */
export const quickPaths: readonly string[] = [
  // The core's unit tests.
  ...["actors", "base", "client", "cluster", "kv", "raft", "server", "storage"].map((name) => `test/unit/${name}`),
  ...["paper", "scenarios", "conformance", "sim"].map((name) => `test/model/${name}`),
  // One test on real nodes for each feature.
  "test/features",
  // What `test/features` lacks, so that each optional layer and recipe has a test.
  "test/model/queues/tenants.test.ts",
  "test/unit/adapters/express-session.test.ts",
  "test/unit/adapters/keyv.test.ts",
  "test/unit/client/recipes/follow.test.ts",
  "test/unit/nestjs/throttler.test.ts",
  "test/unit/testing/memory-cluster.test.ts",
  "test/unit/workflow/world.test.ts",
  // The checks of the docs and of the project.
  "test/project/release",
  ...[
    "cli-bundles",
    "console-bundle",
    "deploy",
    "docs",
    "ports",
    "raft-tour",
    "test-suites",
    "tidy",
    "tidy-cycles",
  ].map((name) => `test/project/${name}.test.ts`),
];

/** The slow parts of those folders. Most drive a whole node in memory. */
export const slowParts: readonly string[] = [
  "test/model/sim/long",
  "test/unit/actors/store/deleted-keys.test.ts",
  ...["limits", "paged-deletion.test.ts", "recipes", "transport"].map((name) => `test/unit/client/${name}`),
  ...["heap-headroom", "offline-backup"].map((name) => `test/unit/cluster/${name}.test.ts`),
  ...["cache", "http", "service", "status/recipe-metrics.test.ts", "watch"].map((name) => `test/unit/server/${name}`),
  "test/unit/storage/backup",
];

/**
 * The order in which files start. Long ones come first, so that the short ones keep all cores busy until the end.
 * `.ci/run` prints the longest files, and the last ones to end.
 */
export const startOrder: readonly string[] = [
  // These checks share fixed ports, so they are one file.
  "test/project/install/released.ts",
  "test/model/sim",
  "test/model/auto/fleets",
  "test/model/auto",
  "test/model/queues",
  "test/features",
  "test/integration",
  "test/model",
  "test/project/install",
  "test/project",
  "test/unit/workflow",
  "test/unit",
];

/** The first path of `startOrder` that contains a file decides its place. */
export function inStartOrder(files: Iterable<string>): string[] {
  const placeOf = (file: string): number => startOrder.findIndex((listed) => isIn(listed, file));
  return [...files].sort((a, b) => placeOf(a) - placeOf(b));
}

function isIn(listed: string, file: string): boolean {
  return `${file.replaceAll(sep, "/")}/`.startsWith(`${listed}/`);
}

/** The suite of a file, given by its path from the project's root. The longest listed path decides. */
export function suiteOf(file: string): Suite {
  const longestIn = (paths: readonly string[]): number =>
    Math.max(0, ...paths.filter((listed) => isIn(listed, file)).map(({ length }) => length));
  return longestIn(quickPaths) > longestIn(slowParts) ? "quick" : "slow";
}

/** In the title of a test or a `describe`, this moves a large case of a quick file to the slow suite. */
export const slowTag = "@slow";

/** Files with tests of both suites, and the suite whose tests run. The root hooks get it as `TEST_SPLIT`. */
export interface Split {
  readonly suite: Suite;
  /** The absolute paths of the files. */
  readonly files: readonly string[];
}

/** Whether a source file has tests of both suites. */
export function isSplit(file: string): boolean {
  return suiteOf(file) === "quick" && readFileSync(file, "utf8").includes(slowTag);
}

/** Whether a test runs. */
export function isSelected({ suite, files }: Split, file: string, fullTitle: string): boolean {
  return !files.includes(file) || fullTitle.includes(slowTag) === (suite === "slow");
}

/** The test files below a folder. */
export function listTests(folder: string): string[] {
  return readdirSync(folder, { encoding: "utf8", recursive: true })
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => join(folder, name));
}

/**
 * The test files below a folder whose cases depend on `TEST_SEED`. They import the seed's module or fast-check, which
 * the root hooks seed, either directly or through other files of that folder.
 */
export function seededTests(folder: string): string[] {
  const importers = new Map<string, string[]>();
  for (const name of readdirSync(folder, { encoding: "utf8", recursive: true })) {
    if (!name.endsWith(".ts")) continue;
    const file = join(folder, name);
    for (const [, path = ""] of readFileSync(file, "utf8").matchAll(/(?:\bfrom |\bimport[ (])"([^"]+)"/g)) {
      const imported = path.startsWith(".") ? join(dirname(file), path) : path;
      importers.set(imported, [...(importers.get(imported) ?? []), file]);
    }
  }
  const seeded = new Set(["fast-check", join(folder, "support/host/seed.ts")]);
  for (const file of seeded) for (const importer of importers.get(file) ?? []) seeded.add(importer);
  return listTests(folder).filter((file) => seeded.has(file));
}

/** Whether a command-line argument names a file or folder of `test`. */
export function isTestPath(argument: string): boolean {
  return /^test(?:[/\\]|$)/.test(normalize(argument)) && existsSync(argument);
}

/** The file itself, or the tests in a folder. */
export function testsAt(path: string): readonly string[] {
  return statSync(path).isDirectory() ? listTests(path) : [path];
}
