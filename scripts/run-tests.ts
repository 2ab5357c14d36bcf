/**
 * @module
 * `npm test` runs the quick suite, and `npm run test:slow`, which passes `--slow`, the slow one (test-suites.ts).
 * `npm test -- PATH...` runs all tests in these files or folders of `test`, whatever their suite. With `--slow`, they
 * run in addition to that suite. Other arguments go to mocha, as in `npm test -- test/unit/kv --grep lease`.
 * `npm test -- test` thus runs both suites in one pool.
 * `--seeded` stands for the files whose cases depend on `TEST_SEED`.
 * Files run in parallel, unless `--no-parallel` is given.
 * `--reverse` runs the tests of each file from last to first, which exposes tests that depend on earlier ones.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { availableParallelism, tmpdir } from "node:os";
import { join, normalize, resolve } from "node:path";
import { withoutExtraCas } from "./install/command.ts";
import { packBuild } from "./install/source.ts";
import {
  inStartOrder,
  isSplit,
  isTestPath,
  listTests,
  type Split,
  seededTests,
  suiteOf,
  testsAt,
} from "./test-suites.ts";

const args = process.argv.slice(2);
const paths = [...args.filter(isTestPath), ...(args.includes("--seeded") ? seededTests("test") : [])];
const ownOptions = ["--reverse", "--seeded", "--slow"];
const forMocha = args.filter((argument) => !isTestPath(argument) && !ownOptions.includes(argument));
const suite = args.includes("--slow") ? "slow" : "quick";
const named = paths.flatMap(testsAt).map((file) => normalize(file));
const others = suite === "quick" && paths.length > 0 ? [] : listTests("test").filter((file) => !named.includes(file));
const splitSources = others.filter(isSplit);
const sources = [...named, ...others.filter((file) => suiteOf(file) === suite || splitSources.includes(file))];
const files = inStartOrder(new Set(sources));
const mocha = createRequire(import.meta.url).resolve("mocha/bin/mocha.js");
// Tests with real nodes mostly wait for timers, so one extra process keeps the cores busy.
const jobs = Math.min(availableParallelism() + 1, 8);
const parallel = files.length > 1 && !args.includes("--no-parallel") ? ["--parallel", "--jobs", `${jobs}`] : [];

const temporary = mkdtempSync(join(tmpdir(), "balsa-run-"));
// A child that outlives its test may still be writing to the cache.
process.on("exit", () => rmSync(temporary, { recursive: true, force: true, maxRetries: 5 }));

const env = withoutExtraCas(process.env);
// Mocha's workers and their children share compiled code, and sources whose types are stripped.
env["NODE_COMPILE_CACHE"] = join(temporary, "compile-cache");
const split: Split = { suite, files: splitSources.map((file) => resolve(file)) };
env["TEST_SPLIT"] = JSON.stringify(split);
if (args.includes("--reverse")) env["TEST_ORDER"] = "reverse";
// These pack the package or compile against its declarations, and a build must not replace files under running tests.
if (files.some((file) => file.startsWith(join("test/project/")) && suiteOf(file) === "slow"))
  execFileSync(process.execPath, ["scripts/build.mjs", "product"], { stdio: "inherit" });
// One tarball serves all tests of the package.
if (files.filter((file) => file.startsWith(join("test/project/install/"))).length > 1) {
  const tarball = join(temporary, "balsa.tgz");
  await packBuild(tarball);
  env["TEST_TARBALL"] = tarball;
}

const { status } = spawnSync(process.execPath, [mocha, ...parallel, ...forMocha, ...files], { stdio: "inherit", env });
process.exitCode = status ?? 1;
