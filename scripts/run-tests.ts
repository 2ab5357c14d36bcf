/**
 * @module
 * `npm test [-- PATH...]`: runs the tests in these files or folders of `test`, or all of them. Other arguments go to
 * mocha, as in `npm test -- test/unit/kv --grep lease`. Files run in parallel, unless `--no-parallel` is given.
 * `--reverse` runs the tests of each file from last to first, which exposes tests that depend on earlier ones.
 */

import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { availableParallelism } from "node:os";
import { join, normalize } from "node:path";

/** Long files start first, so that the short ones keep all cores busy until the end. */
const startOrder = ["model/sim", "integration", "model", "project", "unit"].map((folder) => join("dist/test", folder));

const args = process.argv.slice(2);
const paths = args.filter(isTestPath);
const forMocha = args.filter((argument) => !isTestPath(argument) && argument !== "--reverse");
const files = (paths.length === 0 ? ["test"] : paths).flatMap(testsIn).sort((a, b) => rankOf(a) - rankOf(b));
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

function isTestPath(argument: string): boolean {
  return /^test(?:[/\\]|$)/.test(normalize(argument)) && existsSync(argument);
}

function rankOf(file: string): number {
  return startOrder.findIndex((folder) => file.startsWith(folder));
}

/** The compiled tests. It lists the sources, because `dist` keeps the output of deleted files. */
function testsIn(path: string): string[] {
  const sources = statSync(path).isDirectory()
    ? readdirSync(path, { encoding: "utf8", recursive: true })
        .filter((name) => name.endsWith(".test.ts"))
        .sort()
        .map((name) => join(path, name))
    : [path];
  return sources.map((source) => join("dist", source.replace(/\.ts$/, ".js")));
}
