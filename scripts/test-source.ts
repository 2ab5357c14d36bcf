/**
 * @module
 * `npm run test:source -- PATH...` runs tests from their sources, without a build or a type check. `--watch` repeats
 * them after each change, and other arguments go to mocha.
 *
 * From the sources, no path leads into `dist`. So a test that needs a build fails, and never runs a stale bundle.
 */

import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { isTestPath, testsAt } from "./test-suites.ts";

const { resolve } = createRequire(import.meta.url);
const args = process.argv.slice(2);
const paths = args.filter(isTestPath);
const files = paths.flatMap(testsAt);
const advice =
  "A test that starts a node, a thread or a program, or reads the project's files, needs a build: " +
  `npm test -- ${paths.join(" ")}\n`;

/** How Node.js and `threadEntry` report a missing file. */
const missingFile = /ENOENT|Cannot find module|without the files that the threads/;

if (files.length === 0 || files.some((file) => /test[/\\](?:features|integration|project)[/\\]/.test(file))) {
  process.stderr.write(files.length === 0 ? "usage: npm run test:source -- test/PATH... [--watch]\n" : advice);
  process.exit(2);
}
const watches = args.includes("--watch");
if (watches) process.stderr.write(advice);
// Mocha's own --watch cannot load an ES module again.
const loader = watches ? [resolve("tsx/cli"), "watch", "--clear-screen=false"] : ["--import", "tsx"];
const config = ["--no-config", "--timeout", "60000", "--reporter", "dot", "--require", "./test/support/hooks.ts"];
if (process.stdout.isTTY && process.stdout.hasColors()) config.push("--color");
const options = args.filter((argument) => !paths.includes(argument) && argument !== "--watch");
const command = [...loader, resolve("mocha/bin/mocha.js"), ...config, "--fail-zero", ...options, ...files];
const mocha = spawn(process.execPath, command, { stdio: watches ? "inherit" : ["inherit", "pipe", "pipe"] });
const output: Buffer[] = [];
for (const stream of ["stdout", "stderr"] as const)
  mocha[stream]?.on("data", (chunk: Buffer) => output.push(chunk)).pipe(process[stream]);
mocha.once("close", (status) => {
  if (status !== 0 && missingFile.test(String(Buffer.concat(output)))) process.stderr.write(advice);
  process.exitCode = status ?? 1;
});
