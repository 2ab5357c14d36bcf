/**
 * @module
 * Mocha's root hooks (.mocharc.json). In a parallel run they surround each file, otherwise the whole run.
 *
 * With `TEST_CPU_TIMES=FILE`, a parallel run appends a line for each test file to that file. It has the seconds of CPU
 * time, the seconds that passed, the second of the run at which it ended, and the path.
 */

import { appendFileSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { relative } from "node:path";
import { inspect } from "node:util";
import * as fc from "fast-check";
import type { Context, RootHookObject, Suite } from "mocha";
import { isSelected, type Split } from "../../scripts/test-suites.ts";
import { cpuSeconds } from "./host/cpu-time.ts";
import { testSeed } from "./host/seed.ts";
import { trackDirectories } from "./host/temporary.ts";
import { recordWarnings, takeUnexpectedWarnings } from "./warnings.ts";

const { TEST_SPLIT: splitJson, TEST_CPU_TIMES: cpuTimesPath } = process.env;

const removeAllDirectories = trackDirectories();
let removeTestDirectories = (): void => {};
let currentTest = "";
let recorded = { cpu: 0, uptime: 0 };

recordWarnings(() => currentTest);

// `npm test` provides a cache. Without one, the command line would keep its own in the real home.
if (!process.env["NODE_COMPILE_CACHE"]) process.env["NODE_DISABLE_COMPILE_CACHE"] = "1";

fc.configureGlobal({ seed: testSeed });

export const mochaHooks: RootHookObject = {
  beforeAll(this: Context): void {
    // Mocha ignores these, and removes all listeners after each file of a parallel run.
    process.on("unhandledRejection", (reason) => process.emitWarning(inspect(reason), "UnhandledRejection"));
    // Node.js would write the cache only at the exit, too late for the other workers and for children.
    flushCompileCache();
    const root = this.runnable().parent;
    if (splitJson !== undefined && root !== undefined) select(root, JSON.parse(splitJson) as Split);
    if (process.env["TEST_ORDER"] === "reverse" && root !== undefined) reverse(root);
  },

  beforeEach(this: Context): void {
    currentTest = this.currentTest?.fullTitle() ?? "";
    removeTestDirectories = trackDirectories();
  },

  afterEach(): void {
    removeTestDirectories();
  },

  // Warnings are not checked after each test: if that hook fails, mocha drops the remaining tests.
  async afterAll(this: Context): Promise<void> {
    removeAllDirectories();
    recordCpuTime(this.runnable().parent?.suites[0]?.file);
    const warnings = await takeUnexpectedWarnings();
    if (warnings.length > 0) throw new Error(`unexpected process warnings:\n${warnings.join("\n")}`);
  },
};

/** Counts from the end of the worker's previous file, so that loading is included. */
function recordCpuTime(file = ""): void {
  if (cpuTimesPath === undefined || process.env["MOCHA_WORKER_ID"] === undefined) return;
  const now = { cpu: cpuSeconds(), uptime: process.uptime() };
  const seconds = [now.cpu - recorded.cpu, now.uptime - recorded.uptime, now.uptime].map((each) => each.toFixed(1));
  appendFileSync(cpuTimesPath, `${[...seconds, relative(".", file)].join("\t")}\n`);
  recorded = now;
}

function select(suite: Suite, split: Split): void {
  const selected = suite.tests.filter((test) => isSelected(split, test.file ?? "", test.fullTitle()));
  suite.tests.splice(0, Infinity, ...selected);
  for (const child of suite.suites) select(child, split);
}

function reverse(suite: Suite): void {
  suite.tests.reverse();
  suite.suites.reverse();
  for (const child of suite.suites) reverse(child);
}
