/**
 * @module
 * `npm run test:source -- PATH...` runs tests from their sources, without a build or a type check. `--watch` repeats
 * them after each change, and other arguments go to mocha.
 *
 * From the sources, no path leads into `dist`. So a test that needs a build fails, and never runs a stale bundle.
 */

import { spawnSync } from "node:child_process";
import { createRequire } from "node:module";
import { isTestPath, testsAt } from "./test-suites.ts";

const { resolve } = createRequire(import.meta.url);
const args = process.argv.slice(2);
const paths = args.filter(isTestPath);
const files = paths.flatMap(testsAt);
const advice =
  "A test that starts a node, a thread or a program, or reads the project's files, needs a build: " +
  `npm test -- ${paths.join(" ")}\n`;

if (files.length === 0 || files.some((file) => /test[/\\](?:features|integration|project)[/\\]/.test(file))) {
  process.stderr.write(files.length === 0 ? "usage: npm run test:source -- test/PATH... [--watch]\n" : advice);
  process.exit(2);
}
const watches = args.includes("--watch");
if (watches) process.stderr.write(advice);
// Mocha's own --watch cannot load an ES module again.
const loader = watches ? [resolve("tsx/cli"), "watch", "--clear-screen=false"] : ["--import", "tsx"];
const config = ["--no-config", "--timeout", "60000", "--reporter", "dot", "--require", "./test/support/hooks.ts"];
const options = args.filter((argument) => !paths.includes(argument) && argument !== "--watch");
const command = [...loader, resolve("mocha/bin/mocha.js"), ...config, "--fail-zero", ...options, ...files];
const { status } = spawnSync(process.execPath, command, { stdio: "inherit" });
if (status !== 0 && !watches) process.stderr.write(advice);
process.exitCode = status ?? 1;
