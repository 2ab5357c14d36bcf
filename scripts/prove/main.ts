/**
 * @module
 * `npm run prove [-- NAME… OPTIONS]`: runs the experiments one after the other and says which claims hold.
 */

import { messageOf } from "../../src/base/errors/caught.ts";
import { busyWarning, describeMachine, MachineLoad } from "../stage/machine-load.ts";
import { type LogProgress, withProgressLog } from "../stage/progress-log.ts";
import { Stage } from "../stage/stage.ts";
import { formatMs, renderTable } from "../stage/table.ts";
import { apps } from "./apps/apps.ts";
import { groups } from "./apps/groups/groups.ts";
import { lines } from "./apps/lines/lines.ts";
import { auth } from "./auth/auth.ts";
import { auto } from "./auto/auto.ts";
import { catchUp } from "./auto/catch-up.ts";
import { kills } from "./auto/kills.ts";
import { largeBackups } from "./backups/large-backups.ts";
import { deploy } from "./deploy/deploy.ts";
import { etcd } from "./etcd/etcd.ts";
import type { Check, Experiment, RunOptions } from "./experiment.ts";
import { backup } from "./faults/backup.ts";
import { partitions } from "./faults/broken-network.ts";
import { exactlyOnce } from "./faults/exactly-once.ts";
import { failover } from "./faults/failover.ts";
import { heal } from "./faults/heal.ts";
import { linearizable } from "./faults/linearizable.ts";
import { membership } from "./faults/membership.ts";
import { restart } from "./faults/restart.ts";
import { stalls } from "./faults/stalls.ts";
import { cache } from "./features/cache.ts";
import { leases } from "./features/leases.ts";
import { quickstart } from "./features/quickstart.ts";
import { watch } from "./features/watch.ts";
import { watchers } from "./features/watchers.ts";
import { clients } from "./http-clients/clients.ts";
import { limits } from "./limits/limits.ts";
import { isolation } from "./load/isolation.ts";
import { overload } from "./load/overload.ts";
import { ranges } from "./load/ranges.ts";
import { steady } from "./load/steady.ts";
import { network } from "./network/network.ts";
import { small } from "./small/small.ts";
import { soak } from "./soak/soak.ts";
import { upgrade } from "./upgrade/upgrade.ts";
import { windows } from "./windows/windows.ts";
import { workflows } from "./workflows/workflows.ts";

export const experiments: readonly Experiment[] = [
  quickstart,
  failover,
  isolation,
  restart,
  heal,
  linearizable,
  membership,
  partitions,
  network,
  stalls,
  overload,
  watch,
  watchers,
  exactlyOnce,
  leases,
  ranges,
  steady,
  clients,
  etcd,
  upgrade,
  backup,
  cache,
  auth,
  auto,
  catchUp,
  kills,
  largeBackups,
  apps,
  lines,
  groups,
  workflows,
  limits,
  small,
  soak,
  deploy,
  windows,
];

/** The experiments, each followed by its parts. */
const runnable = experiments.flatMap((experiment) => [experiment, ...(experiment.parts ?? [])]);

/** Former names of experiments. */
const aliases: ReadonlyMap<string, string> = new Map([["doors", "auth"]]);

/** Returns the exit code: 1 if a claim does not hold, 2 for an unknown name or option. */
async function prove(args: readonly string[]): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(usage());
    return 0;
  }
  const isExcept = args[0] === "--except";
  const { names, options } = parse(isExcept ? args.slice(1) : args);
  const unknown = names.find((name) => !runnable.some((experiment) => experiment.name === name));
  if (unknown !== undefined) {
    const known = runnable.map((experiment) => experiment.name).join(", ");
    process.stderr.write(`there is no experiment ${JSON.stringify(unknown)}; there are ${known}\n`);
    return 2;
  }
  const chosen = choose(names, isExcept);
  process.stderr.write(`${await describeMachine()}\n`);
  const failed: string[] = [];
  const skipped: string[] = [];
  for (const experiment of chosen) {
    const verdict = await show(experiment, options);
    if (verdict !== "HOLDS") (verdict === "DOES NOT HOLD" ? failed : skipped).push(experiment.name);
  }
  if (chosen.length > 1) {
    process.stdout.write(`${chosen.length - failed.length - skipped.length} of ${chosen.length} claims hold`);
    if (skipped.length > 0) process.stdout.write(`; skipped in whole or in part: ${skipped.join(", ")}`);
    process.stdout.write(failed.length === 0 ? "\n" : `; not: ${failed.join(", ")}\n`);
  }
  return failed.length === 0 ? 0 : 1;
}

export function choose(names: readonly string[], isExcept: boolean): readonly Experiment[] {
  if (isExcept || names.length === 0) return experiments.filter(({ name }) => !names.includes(name));
  return runnable.filter(({ name }) => names.includes(name));
}

function usage(): string {
  const rows = runnable.map(({ name, claim }) => [name, claim]);
  const options =
    "--except: all experiments but the named ones; --seconds N: how long faults are injected; --keys N: how many keys there are; " +
    "--rounds N: how many deploys or samples; --mebibytes N: the memory of a container";
  return `npm run prove [-- [--except] NAME… --seconds N --keys N --rounds N --mebibytes N]\n${renderTable(rows)}  ${options}\n`;
}

/** An invalid option stays among the names, and is then reported as an unknown experiment. */
function parse(args: readonly string[]): { readonly names: readonly string[]; readonly options: RunOptions } {
  const options: { seconds?: number; keys?: number; rounds?: number; mebibytes?: number } = {};
  let names = args;
  for (const name of ["seconds", "keys", "rounds", "mebibytes"] as const) {
    const at = names.indexOf(`--${name}`);
    const value = Number(names[at + 1]);
    if (at === -1 || !(value > 0)) continue;
    options[name] = value;
    names = names.toSpliced(at, 2);
  }
  return { names: names.map((name) => aliases.get(name) ?? name), options };
}

async function show(experiment: Experiment, options: RunOptions): Promise<Verdict> {
  process.stdout.write(`${experiment.name}\n  claim: ${experiment.claim}\n  done:  ${experiment.does}\n`);
  const startedAt = performance.now();
  const load = new MachineLoad();
  const checks = await withProgressLog((log) => run(experiment, options, log));
  const rows = checks.map((check) => [check.what, check.wanted, check.measured, check.holds ? "" : "<- no"]);
  process.stdout.write(renderTable([["", "wanted", "measured"], ...rows]));
  const verdict = verdictOf(checks);
  const warning = busyWarning(load.othersShare());
  if (warning !== "") process.stdout.write(`  ${warning}\n`);
  process.stdout.write(`  ${verdict} (${formatMs(performance.now() - startedAt)})\n\n`);
  return verdict;
}

type Verdict = "HOLDS" | "DOES NOT HOLD" | "SKIPPED" | "SKIPPED IN PART";

/** A note that starts with `skipped: ` stands for checks that this machine cannot make. */
export function verdictOf(checks: readonly Check[]): Verdict {
  if (checks.length === 0 || checks.some((check) => !check.holds)) return "DOES NOT HOLD";
  const skipped = checks.filter((check) => check.measured.startsWith("skipped: ")).length;
  if (skipped === 0) return "HOLDS";
  return skipped === checks.length ? "SKIPPED" : "SKIPPED IN PART";
}

/** Returns the experiment's checks, or one failed check if it throws. */
async function run(experiment: Experiment, options: RunOptions, log: LogProgress): Promise<readonly Check[]> {
  const stage = new Stage(undefined, log);
  try {
    return await experiment.run(stage, options);
  } catch (cause) {
    const why = messageOf(cause);
    return [{ what: "the experiment runs to its end", wanted: "yes", measured: why, holds: false }];
  } finally {
    await stage.close();
  }
}

if (import.meta.main) {
  process.exit(await prove(process.argv.slice(2)));
}
