/**
 * @module
 * `npm run install-check`: packs the last commit in a fresh clone, installs it into an empty project by each method,
 * and runs a small program there. Prints one line per method and a summary, and exits 1 if one fails. Arguments select
 * methods by name.
 */

import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../src/base/errors/caught.ts";
import { installMethods } from "./methods.ts";
import { checkTypes, Skipped, tryInstall } from "./project.ts";
import { cloneTo, packClone } from "./source.ts";

type Outcome = "passed" | "failed" | "skipped";

async function report(name: string, work: () => Promise<void>): Promise<Outcome> {
  const startedMs = performance.now();
  const log = (outcome: Outcome, why = ""): Outcome => {
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
    process.stdout.write(`${outcome.padEnd(7)} ${name.padEnd(16)} ${seconds.padStart(4)} s${why && `  ${why}`}\n`);
    return outcome;
  };
  try {
    await work();
    return log("passed");
  } catch (cause) {
    return log(cause instanceof Skipped ? "skipped" : "failed", messageOf(cause));
  }
}

async function main(chosen: readonly string[]): Promise<number> {
  const names = [...installMethods.map(({ name }) => name), "types"];
  const unknown = chosen.filter((name) => !names.includes(name));
  if (unknown.length > 0) {
    process.stderr.write(`unknown: ${unknown.join(", ")}. There are: ${names.join(", ")}\n`);
    return 2;
  }
  const isChosen = (name: string): boolean => chosen.length === 0 || chosen.includes(name);
  await using temporary = await mkdtempDisposable(join(tmpdir(), "balsa-install-"));
  const source = await cloneTo(temporary.path);
  const counts = { passed: 0, failed: 0, skipped: 0 };
  counts[await report("npm-pack", () => packClone(source))]++;
  for (const method of installMethods.filter(({ name }) => isChosen(name))) {
    counts[await report(method.name, () => tryInstall(method, source))]++;
  }
  if (isChosen("types")) counts[await report("types", () => checkTypes(source))]++;
  process.stdout.write(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped\n`);
  return counts.failed === 0 ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
