/**
 * @module
 * Which tests `npm test` runs, and which `npm run test:slow` runs. Every test belongs to exactly one of them.
 */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, normalize, sep } from "node:path";

export type Suite = "quick" | "slow";

/** The folders and files of `npm run test:slow`. `npm test` runs all others. */
export const slowPaths: readonly string[] = [
  // Real nodes in every variant. `test/features` has one test for each feature.
  "test/integration",
  // Many seeds, fuzzing and long searches.
  "test/model/auto",
  "test/model/etcd",
  "test/model/fuzz",
  "test/model/properties",
  "test/model/sim/long",
  // The manual's examples on real nodes.
  "test/project/docs-examples.test.ts",
  "test/project/failure-examples.test.ts",
  "test/project/from-redis.test.ts",
  "test/project/guides",
  // Deployments, the package, and the tools that start nodes or builds.
  "test/project/app-examples.test.ts",
  "test/project/bench",
  "test/project/compose.test.ts",
  "test/project/deploy-auto.test.ts",
  "test/project/frameworks.test.ts",
  "test/project/install",
  "test/project/kubernetes.test.ts",
  "test/project/monitoring",
  "test/project/prove",
  "test/project/source-runs.test.ts",
  "test/project/torture",
];

/** The suite of a file, given by its path from the project's root. */
export function suiteOf(file: string): Suite {
  const path = file.replaceAll(sep, "/");
  return slowPaths.some((slow) => path === slow || path.startsWith(`${slow}/`)) ? "slow" : "quick";
}

/** In the title of a test or a `describe`, this moves a large case of a quick file to the slow suite. */
export const slowTag = "@slow";

/** Files with tests of both suites, and the suite whose tests run. The root hooks get it as `TEST_SPLIT`. */
export interface Split {
  readonly suite: Suite;
  /** The absolute paths of the compiled files. */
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

/** The test files below a folder. These are the sources, because `dist` keeps the output of deleted files. */
export function listTests(folder: string): string[] {
  return readdirSync(folder, { encoding: "utf8", recursive: true })
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => join(folder, name));
}

/** Whether a command-line argument names a file or folder of `test`. */
export function isTestPath(argument: string): boolean {
  return /^test(?:[/\\]|$)/.test(normalize(argument)) && existsSync(argument);
}

/** The file itself, or the tests in a folder. */
export function testsAt(path: string): readonly string[] {
  return statSync(path).isDirectory() ? listTests(path) : [path];
}
