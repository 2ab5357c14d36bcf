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
                           [--minutes M] [--continuous on|off] [--trace] [--planted [--only TEXT]]

  --seed           the first seed (default 1)
  --seeds          how many seeds to run (default 1000; with --planted, 50000 for each bug of the foundings)
  --minutes        run batches of --seeds seeds (default 20) for this time; not with --planted
  --founding-only  end each run when the founding is decided, which is much faster
  --deploys        simulate whole deploys instead of foundings under faults
  --fleets         simulate several fleets that share a destination for backups
  --late           simulate deploys whose newcomers are too late for the hand-over
  --continuous     with --fleets or --late: on names only a destination, which turns on restore and continuous;
                   off sets restore, and turns continuous off (default: on in half of the seeds)
  --trace          print the events of one seed
  --planted        plant each bug, and print the first seed that finds it
  --only           only the bugs whose names contain this text`;

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    minutes: { type: "string" },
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
const plantsFoundings = values.planted && !values.deploys && !values.fleets && !values.late;
const countDefault = plantsFoundings ? 50_000 : values.minutes === undefined ? 1_000 : 20;
const count = values.trace ? 1 : Number(values.seeds ?? countDefault);
const fleets = {
  traces: values.trace,
  continuous: values.continuous === undefined ? undefined : values.continuous === "on",
};
const isSwitch = ["on", "off", undefined].includes(values.continuous);
const minutes = values.minutes === undefined ? undefined : Number(values.minutes);
const isTimeValid = minutes === undefined || (minutes > 0 && !values.planted);
const areSeedsValid = Number.isSafeInteger(first) && Number.isSafeInteger(count) && count >= 1;

async function runFrom(from: number): Promise<boolean> {
  const campaign = { first: from, count, print };
  if (values.late) {
    return values.planted
      ? await findBugs(campaign, values.only, lateBugs, findLateBug)
      : runFleets(campaign, fleets, simulateLateDeploy);
  }
  if (values.fleets) return values.planted ? await findFleetsBugs(campaign, values.only) : runFleets(campaign, fleets);
  if (values.deploys)
    return values.planted ? await findDeployBugs(campaign, values.only) : runDeploys(campaign, values.trace);
  return values.planted ? await findAll(from, count) : runAll(from, count);
}

if (values.help || !isSwitch || !areSeedsValid || !isTimeValid) {
  print(usage);
  process.exitCode = values.help ? 0 : 2;
} else {
  const endMs = performance.now() + (minutes ?? 0) * 60_000;
  let from = first;
  do {
    if (!(await runFrom(from))) process.exitCode = 1;
    from += count;
  } while (performance.now() < endMs);
}
