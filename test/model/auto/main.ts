/**
 * @module
 * `npm run sim:auto`: runs seeds of the simulation of `auto`, or searches for the planted bugs.
 */

import { parseArgs } from "node:util";
import { findBugs, findDeployBugs, runDeploys } from "./deploys/campaign.ts";
import { findFleetsBugs, runFleets } from "./fleets/campaign.ts";
import { findLateBug, lateBugs } from "./late/planted.ts";
import { simulateLateDeploy } from "./late/simulation.ts";
import { autoBugs, find } from "./planted.ts";
import { simulate } from "./simulation.ts";

const usage = `Usage: npm run sim:auto -- [--seed FIRST] [--seeds COUNT] [--founding-only | --deploys | --fleets | --late]
                           [--continuous on|off] [--trace] [--planted [--only TEXT]]

  --seed           the first seed (default 1)
  --seeds          how many seeds to run (default 1000; with --planted, 50000 for each bug of the foundings)
  --founding-only  end each run when the founding is decided, which is much faster
  --deploys        simulate whole deploys instead of foundings under faults
  --fleets         simulate several fleets that share a destination for backups
  --late           simulate deploys whose newcomers are too late for the hand-over
  --continuous     with --fleets or --late: turn continuous backup on or off (default: on in half of the seeds)
  --trace          print the events of one seed
  --planted        plant each bug, and print the first seed that finds it
  --only           only the bugs whose names contain this text`;

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    "founding-only": { type: "boolean", default: false },
    deploys: { type: "boolean", default: false },
    fleets: { type: "boolean", default: false },
    late: { type: "boolean", default: false },
    continuous: { type: "string" },
    trace: { type: "boolean", default: false },
    planted: { type: "boolean", default: false },
    only: { type: "string", default: "" },
    help: { type: "boolean", default: false },
  },
});

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function findAll(first: number, count: number): Promise<boolean> {
  let hasFoundAll = true;
  for (const bug of autoBugs.filter(({ name }) => name.includes(values.only))) {
    const finding = await find(bug, first, count);
    print(`${bug.name}: ${finding === null ? "NOT FOUND" : `seed ${finding.seed}, ${finding.invariant}`}`);
    hasFoundAll &&= finding !== null;
  }
  return hasFoundAll;
}

function runAll(first: number, count: number): boolean {
  const options = { foundingOnly: values["founding-only"], ...(values.trace ? { log: print } : null) };
  const totals = { failed: 0, writes: 0, abandoned: 0, disksLost: 0, majoritiesLost: 0, recoveryMsMax: 0 };
  for (let seed = first; seed < first + count; seed++) {
    try {
      const { writes, abandoned, disksLost, recoveryMs } = simulate(seed, options);
      totals.writes += writes;
      totals.abandoned += abandoned;
      totals.disksLost += disksLost;
      if (recoveryMs === null) totals.majoritiesLost += 1;
      else totals.recoveryMsMax = Math.max(totals.recoveryMsMax, recoveryMs);
    } catch (error) {
      totals.failed += 1;
      print(`seed ${seed}: ${String(error)}`);
    }
  }
  print(
    `${count} seeds, ${totals.failed} failed; ${totals.writes} writes, ${totals.abandoned} abandoned foundings, ` +
      `${totals.disksLost} lost disks, ${totals.majoritiesLost} lost majorities; ` +
      `the longest recovery took ${totals.recoveryMsMax} ms`,
  );
  return totals.failed === 0;
}

const first = Number(values.seed);
const count = values.trace
  ? 1
  : Number(values.seeds ?? (values.planted && !values.deploys && !values.fleets && !values.late ? 50_000 : 1_000));
const fleets = {
  traces: values.trace,
  continuous: values.continuous === undefined ? undefined : values.continuous === "on",
};
const isSwitch = ["on", "off", undefined].includes(values.continuous);
if (values.help || !isSwitch || !Number.isSafeInteger(first) || !Number.isSafeInteger(count) || count < 1) {
  print(usage);
  process.exitCode = values.help ? 0 : 2;
} else if (values.late) {
  const campaign = { first, count, print };
  const hasPassed = values.planted
    ? await findBugs(campaign, values.only, lateBugs, findLateBug)
    : runFleets(campaign, fleets, simulateLateDeploy);
  process.exitCode = hasPassed ? 0 : 1;
} else if (values.fleets) {
  const campaign = { first, count, print };
  const hasPassed = values.planted ? await findFleetsBugs(campaign, values.only) : runFleets(campaign, fleets);
  process.exitCode = hasPassed ? 0 : 1;
} else if (values.deploys) {
  const campaign = { first, count, print };
  const hasPassed = values.planted ? await findDeployBugs(campaign, values.only) : runDeploys(campaign, values.trace);
  process.exitCode = hasPassed ? 0 : 1;
} else process.exitCode = (values.planted ? await findAll(first, count) : runAll(first, count)) ? 0 : 1;
