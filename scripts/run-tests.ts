/**
 * @module
 * `npm test` runs the quick suite, and `npm run test:slow`, which passes `--slow`, the slow one (test-suites.ts).
 * `npm test -- PATH...` runs all tests in these files or folders of `test`, whatever their suite. With `--slow`, they
 * run in addition to that suite. Other arguments go to mocha, as in `npm test -- test/unit/kv --grep lease`.
 * Files run in parallel, unless `--no-parallel` is given.
 * `--reverse` runs the tests of each file from last to first, which exposes tests that depend on earlier ones.
 */

import { spawnSync } from "node:child_process";
import { createRequire } from "node:module";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { isTestPath, listTests, suiteOf, testsAt } from "./test-suites.ts";

/**
 * Long files start first, so that the short ones keep all cores busy until the end. The checks of earlier releases take
 * longest: they share fixed ports, so they run one after the other.
 */
const startOrder = ["project/install/released", "model/sim", "features", "integration", "model", "project", "unit"].map(
  (folder) => join("dist/test", folder),
);

const args = process.argv.slice(2);
const paths = args.filter(isTestPath);
const forMocha = args.filter((argument) => !isTestPath(argument) && !["--reverse", "--slow"].includes(argument));
const files = [...new Set(selectSources().map(compiledPath))].sort((a, b) => rankOf(a) - rankOf(b));
const mocha = createRequire(import.meta.url).resolve("mocha/bin/mocha.js");
// Tests with real nodes mostly wait for timers, so one extra process keeps the cores busy.
const jobs = Math.min(availableParallelism() + 1, 8);
const parallel = files.length > 1 && !args.includes("--no-parallel") ? ["--parallel", "--jobs", `${jobs}`] : [];

const env = { ...process.env };
if (args.includes("--reverse")) env["TEST_ORDER"] = "reverse";
// Each of several hundred child processes would parse this file, for up to 0.1 s. Only the checks that use the
// registry can need it, and their names do not end in `.test`.
if (files.every((file) => file.endsWith(".test.js"))) delete env["NODE_EXTRA_CA_CERTS"];

const { status } = spawnSync(process.execPath, [mocha, ...parallel, ...forMocha, ...files], { stdio: "inherit", env });
process.exitCode = status ?? 1;

function rankOf(file: string): number {
  return startOrder.findIndex((folder) => file.startsWith(folder));
}

function selectSources(): string[] {
  const named = paths.flatMap(testsAt);
  const suite = args.includes("--slow") ? "slow" : "quick";
  if (suite === "quick" && paths.length > 0) return named;
  return [...named, ...listTests("test").filter((file) => suiteOf(file) === suite)];
}

function compiledPath(source: string): string {
  return join("dist", source.replace(/\.ts$/, ".js"));
}
