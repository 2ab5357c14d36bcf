/**
 * @module
 * `.ci/explore`, after its build. The exit code is 1 if a step has failed, and 2 for invalid arguments.
 *
 * Its last lines name what failed, was skipped or was left out. It does not install the tools that `deploy` needs. The
 * experiments of `prove` do not use the seed.
 */

import { createHash, randomInt } from "node:crypto";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/errors/caught.ts";
import { positionOf, releases } from "../release/releases.ts";
import { run } from "../stage/child.ts";
import { DryRunner } from "./dry-runner.ts";
import { type Progress, readProgress, SavingRunner, writeProgress } from "./progress.ts";
import { type ReleaseSearch, searchForRelease } from "./release.ts";
import { Report } from "./report.ts";
import { ProcessRunner } from "./runner.ts";
import { installTools, manifest, partsOf, type Step } from "./steps.ts";

const progressPath = ".ci/explore-progress.json";

const usage = `usage: .ci/explore [--plan] [PART...]
       .ci/explore [--plan] --since COMMIT

  suites    both test suites with a fresh seed
  simulate  the simulators, their planted bugs and the fuzzer with fresh seeds
  torture   damaged disks, on three and on five nodes; most damages need root
  prove     the experiments on nodes, including the upgrade from each release
  apps      the experiments on apps and their deployment
  soak      the experiment that searches for leaks

Each part takes less than two hours on two cores. Without a part, all run.

  --since   the search before a release, in at most two hours; COMMIT is the last release
  --plan    print the commands, and run none

TEST_SEED repeats a search. MINUTES (10) is the length of each timed command of a part.
A failure does not end the search. The last lines name what was skipped, left out or failed.

After an interruption, the same --since on the same code continues the search. To start a new one, delete
${progressPath}.`;

/** The folders of programs below the directory of `.ci/install-tools`. */
const toolFolders = [
  ...["bin", "prometheus/usr/bin", "seaweedfs/bin", "redis/bin"],
  ...["nginx/usr/sbin", "traefik/bin", "runtimes/node_modules/.bin"],
];

const buildSeconds = Number(process.env["BUILD_SECONDS"] ?? 0);

const print = (line: string): void => void process.stdout.write(`${line}\n`);

interface Request {
  readonly seed: number;
  readonly isPlan: boolean;
  readonly search: (ReleaseSearch & { readonly progress: Progress }) | { readonly steps: readonly Step[] };
}

/** Undefined for `--help`. Throws for invalid arguments. */
async function parse(tools: Step): Promise<Request | undefined> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { since: { type: "string" }, plan: { type: "boolean" }, help: { type: "boolean", short: "h" } },
  });
  if (values.help === true) return undefined;
  const seedText = process.env["TEST_SEED"] || String(randomInt(2, 1_000_001));
  if (!/^(0|[1-9]\d{0,5}|1000000)$/.test(seedText)) throw new Error("TEST_SEED is a whole number from 0 to 1000000");
  const request = { seed: Number(seedText), isPlan: values.plan === true };
  if (values.since !== undefined) {
    if (positionals.length > 0) throw new Error("--since takes no parts");
    const search = await searchSince(values.since, request.seed, tools);
    const progress = await progressSince(values.since, request.seed);
    return { ...request, seed: progress.seed, search: { ...search, seed: progress.seed, progress } };
  }
  const minutes = Number(process.env["MINUTES"] || 10);
  if (!(minutes > 0)) throw new Error("MINUTES is a number above 0");
  const parts = partsOf(request.seed, minutes, tools);
  const steps = (positionals.length > 0 ? positionals : [...parts.keys()]).flatMap((name) => {
    const part = parts.get(name);
    if (part === undefined) throw new Error(`there is no part "${name}"`);
    return part;
  });
  return { ...request, search: { steps: [...new Set(steps)] } };
}

async function searchSince(commit: string, seed: number, tools: Step): Promise<ReleaseSearch> {
  const diff = ["diff", "--numstat", "-z", "--no-renames", "--end-of-options", `${commit}^{commit}`, "--"];
  const { stdout: numstat } = await run("git", diff).catch((cause: unknown) => {
    throw new Error(`cannot compare with "${commit}": ${messageOf(cause)}`);
  });
  const position = positionOf(manifest.version);
  const lastRelease = releases[position - 1]?.version;
  if (lastRelease === undefined) throw new Error(`there is no release before ${manifest.version}`);
  return { seed, tools, lastRelease, hasReleasedData: existsSync("../shared/released"), position, numstat };
}

/** The saved progress if it is of the same code and, with `TEST_SEED`, the same seed. Otherwise that of a new search. */
async function progressSince(commit: string, seed: number): Promise<Progress> {
  const { stdout: commits } = await run("git", ["rev-parse", "HEAD", `${commit}^{commit}`]);
  const { stdout: uncommitted } = await run("git", ["diff", "HEAD"]);
  const subject = createHash("sha256").update(commits).update(uncommitted).digest("hex");
  const saved = readProgress(progressPath);
  if (saved?.subject === subject && (!process.env["TEST_SEED"] || saved.seed === seed)) return saved;
  return { subject, seed, seconds: buildSeconds, ended: [] };
}

async function printPlan({ search }: Request): Promise<void> {
  if ("steps" in search) {
    for (const { name } of search.steps) print(name);
    return;
  }
  const runner = new DryRunner();
  const { leftOut } = await searchForRelease(search, runner);
  const minute = (seconds: number): string => (seconds / 60).toFixed(0).padStart(4);
  print("from   to  (minutes, if every step passes in its usual time)");
  for (const { name, start, end } of runner.runs) print(`${minute(start)} ${minute(end)}  ${name}`);
  for (const what of leftOut) print(`left out: ${what}`);
}

/** Returns whether no step has failed. */
async function explore({ seed, search }: Request, toolsDirectory: string): Promise<boolean> {
  const path = [
    resolve("node_modules/.bin"),
    process.env["PATH"],
    ...toolFolders.map((to) => join(toolsDirectory, to)),
  ];
  const env = { ...process.env, PATH: path.join(delimiter) };
  const runner = new ProcessRunner(env, print, buildSeconds);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => runner.interrupt());
  print(`TEST_SEED=${seed}`);
  if ("steps" in search) return conclude(await runAll(search.steps, runner), seed, runner.now());

  const { progress, tools } = search;
  if (progress.ended.length > 0)
    print(`continuing at minute ${Math.floor(progress.seconds / 60)}, after ${progress.ended.length} steps`);
  // The tools of the interrupted run are gone. Their second installation takes none of the search's time.
  if (progress.ended.some(({ name }) => name === tools.name)) await runner.run(tools);
  const saving = new SavingRunner(runner, progress, (next) => writeProgress(progressPath, next));
  const hasPassed = conclude(await searchForRelease(search, saving), seed, saving.now());
  rmSync(progressPath, { force: true });
  return hasPassed;
}

function conclude(report: Report, seed: number, seconds: number): boolean {
  for (const line of report.lines(seed, seconds)) print(line);
  return report.failed.length === 0;
}

async function runAll(steps: readonly Step[], runner: ProcessRunner): Promise<Report> {
  const report = new Report();
  for (const step of steps) report.add(step, await runner.run(step));
  return report;
}

const toolsDirectory = mkdtempSync(join(tmpdir(), "balsa-tools-"));
let request: Request | undefined;
try {
  request = await parse(installTools(toolsDirectory));
  if (request === undefined) print(usage);
  else if (request.isPlan) await printPlan(request);
  else process.exitCode = (await explore(request, toolsDirectory)) ? 0 : 1;
} catch (cause) {
  process.stderr.write(`${messageOf(cause)}\n${request === undefined ? `${usage}\n` : ""}`);
  process.exitCode = request === undefined ? 2 : 1;
} finally {
  rmSync(toolsDirectory, { recursive: true, force: true });
}
