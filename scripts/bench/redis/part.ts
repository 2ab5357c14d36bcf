/**
 * @module
 * The parts `redis`, `socket.io`, `queues` and `imports`: one app on Balsa and on Redis, under alternating slices of
 * the same load.
 */

import type { Stage } from "../../stage/stage.ts";
import { formatCount, median } from "../../stage/table.ts";
import { measureWorkload, type Timing } from "../measure.ts";
import type { StoresOptions } from "../options.ts";
import { type Measured, markdown, renderWorkloads } from "../report.ts";
import { procField } from "../sustained.ts";
import type { Workload } from "../workloads.ts";
import { broadcastWorkloads } from "./broadcasts.ts";
import { compareImports } from "./imports.ts";
import { measureQueue, queueWorkloads } from "./queues.ts";
import { findRedis, type Program, type Setup, startOnBalsa, startOnRedis } from "./setups.ts";
import type { App } from "./workloads.ts";

/** V8 optimizes a function after a number of calls, and the first workload starts cold. In operations. */
const warmUps = { first: 8_000, later: 3_000, perCaller: 20 };
const names = ["Balsa", "Redis"];
const cpuNote = "Node CPU is that of the instances and the Redis servers. Client CPU is that of the load generator.\n";

/** Returns the tables, or the reason why there are none. Throws if a request fails. */
export async function benchRedis(stage: Stage, options: StoresOptions): Promise<string> {
  const redis = await findRedis();
  if ("problem" in redis) return `Skipped, because ${redis.problem}.\n`;
  const { setups, measured } = await measure(stage, "app.ts", [true], options.appWorkloads, options);
  return [
    renderWorkloads(names, measured),
    renderFootprint(setups),
    `Redis ${redis.version} syncs every write, and has two replicas for which it does not wait. Its limiter is always ` +
      `exact.\n${cpuNote}`,
  ].join("\n");
}

/** Like `benchRedis`. Throws if a broadcast does not arrive. */
export async function benchSocketIo(stage: Stage, options: StoresOptions): Promise<string> {
  const redis = await findRedis();
  if ("problem" in redis) return `Skipped, because ${redis.problem}.\n`;
  const settings = [false, true];
  const { measured } = await measure(stage, "socket-server.ts", settings, broadcastWorkloads, options);
  const rows = settings.flatMap((durable, at) =>
    measured.map(({ workload, slices }) => ({
      workload: { ...workload, title: `${workload.title}; durable: ${durable}` },
      slices: [slices[at] ?? [], slices.at(-1) ?? []],
    })),
  );
  const table = renderWorkloads(names, rows);
  return `${table}\nRedis ${redis.version} has two replicas, and stores no published message.\n${cpuNote}`;
}

/** Like `benchRedis`. Throws if a call to a queue fails. */
export async function benchQueues(stage: Stage, timing: Timing): Promise<string> {
  const redis = await findRedis();
  if ("problem" in redis) return `Skipped, because ${redis.problem}.\n`;
  const setups = await startSetups(stage, "queue-server.ts", [true]);
  const measured: Measured[] = [];
  for (const workload of queueWorkloads) {
    stage.log(workload.name);
    measured.push({ workload, slices: await measureQueue(setups, workload, timing) });
  }
  return [
    renderWorkloads(["Balsa", "BullMQ"], measured),
    `Redis ${redis.version} syncs every write, and has two replicas for which it does not wait.`,
    "Node CPU is that of the instances, which generate the load, and the Redis servers.\n",
  ].join("\n");
}

/** Like `benchQueues`. */
export async function benchImports(stage: Stage, { rounds }: Timing): Promise<string> {
  const redis = await findRedis();
  if ("problem" in redis) return `Skipped, because ${redis.problem}.\n`;
  const table = await compareImports(await startSetups(stage, "queue-server.ts", [true]), rounds, stage.log);
  return `${table}Redis ${redis.version} syncs every write, and has two replicas for which it does not wait.\n`;
}

/** Starts Balsa once for each value of `durable` in `settings`, and then Redis. */
async function startSetups(stage: Stage, program: Program, settings: readonly boolean[]): Promise<readonly Setup[]> {
  // Each child process adds a listener for `exit`.
  process.setMaxListeners(2 * process.getMaxListeners());
  const setups: Setup[] = [];
  for (const durable of settings) setups.push(await startOnBalsa(stage, program, durable));
  setups.push(await startOnRedis(stage, program));
  return setups;
}

async function measure(
  stage: Stage,
  program: Program,
  settings: readonly boolean[],
  workloads: readonly Workload<App>[],
  timing: Timing,
) {
  const setups = await startSetups(stage, program, settings);
  const measured: Measured[] = [];
  for (const workload of workloads) {
    stage.log(workload.name);
    const warmUp = (measured.length === 0 ? warmUps.first : warmUps.later) + warmUps.perCaller * workload.callers;
    measured.push({ workload, slices: await measureWorkload(setups, workload, timing, warmUp) });
  }
  return { setups, measured };
}

function renderFootprint(setups: readonly Setup[]): string {
  const row = (title: string, read: (setup: Setup) => number): readonly string[] => {
    const [ours = Number.NaN, theirs = Number.NaN] = setups.map(read);
    if (Number.isNaN(ours / theirs)) return [title, "?", "?", "?"];
    return [title, formatCount(ours), formatCount(theirs), (ours / theirs).toFixed(2)];
  };
  const memoryMiB = (field: string) => (setup: Setup) =>
    setup.nodes.reduce((sum, { pid }) => sum + procField(pid, "status", field), 0) / 1_024;
  return markdown([
    ["footprint", ...setups.map(({ name }) => name), "× Redis"],
    row("CPU time until an instance is ready, ms", ({ readyMs }) => median(readyMs)),
    row("resident memory of all processes at the end, MiB", memoryMiB("VmRSS")),
    row("of which anonymous, MiB", memoryMiB("RssAnon")),
  ]);
}
