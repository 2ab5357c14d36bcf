/**
 * @module
 * `npm test [-- PLACE...]`: runs the tests in these files or folders of `test`, or all of them. What is neither is
 * mocha's, as in `npm test -- test/unit/kv --grep lease`. Files run in parallel, unless `--no-parallel` is given.
 */

import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { availableParallelism } from "node:os";
import { join, normalize } from "node:path";

const places = process.argv.slice(2).filter(isPlace);
const forMocha = process.argv.slice(2).filter((argument) => !isPlace(argument));
const files = (places.length === 0 ? ["test"] : places).flatMap(testsIn);
const mocha = createRequire(import.meta.url).resolve("mocha/bin/mocha.js");
// Tests with real nodes mostly wait for timers, so one more process than there are cores keeps these busy.
const parallel = files.length > 1 ? ["--parallel", "--jobs", `${Math.min(availableParallelism() + 1, 8)}`] : [];
const { status } = spawnSync(
  process.execPath,
  [mocha, ...(forMocha.includes("--no-parallel") ? [] : parallel), ...forMocha, ...files],
  { stdio: "inherit" },
);
process.exitCode = status ?? 1;

function isPlace(argument: string): boolean {
  return /^test(?:[/\\]|$)/.test(normalize(argument)) && existsSync(argument);
}

/** What was compiled of the tests there. What was compiled of tests that are gone is left out. */
function testsIn(place: string): string[] {
  const sources = statSync(place).isDirectory()
    ? readdirSync(place, { encoding: "utf8", recursive: true })
        .filter((name) => name.endsWith(".test.ts"))
        .sort()
        .map((name) => join(place, name))
    : [place];
  return sources.map((source) => join("dist", source.replace(/\.ts$/, ".js")));
}
