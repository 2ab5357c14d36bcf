/**
 * @module
 * The part `workflows`: one app of the Workflow SDK as three instances, on `auto` and on PostgreSQL.
 */

import { join } from "node:path";
import { treeProcessorMs } from "../../stage/machine-load.ts";
import type { Stage } from "../../stage/stage.ts";
import { median } from "../../stage/table.ts";
import { type AppInstance, createInstances, createOnBalsa } from "../../stage/workflows/instances.ts";
import { buildRelease, installProject, sdkVersion } from "../../stage/workflows/project.ts";
import { orderOf, type Timing } from "../measure.ts";
import { markdown, rangeOfRatios } from "../report.ts";
import { settle } from "../settle.ts";
import { type Load, loads } from "./loads.ts";
import { findPostgres, startPostgres, worldPackage } from "./postgres.ts";

const pairsPerRound = 2;
const warmUpsMax = 2;

/** Of one step or chunk, in one slice. */
interface Cost {
  readonly processorMs: number;
  readonly medianMs: number;
}

interface Side {
  readonly instances: readonly AppInstance[];
  /** Of the instances and any server. */
  readonly pids: readonly number[];
  /** One for each pair. */
  readonly costs: Map<Load, Cost[]>;
  /** How many runs it has had. */
  turn: number;
}

/** Returns the table, or the reason why there is none. Throws if a run fails. */
export async function benchWorkflows(stage: Stage, { rounds, seconds }: Timing): Promise<string> {
  const found = await findPostgres();
  if ("problem" in found) return `Skipped, because ${found.problem}.\n`;
  const project = await installProject(stage, [`${worldPackage.name}@${worldPackage.version}`]);
  const release = await buildRelease(stage, project, "first");
  const server = await startPostgres(stage, found, project);
  const balsa = await startSide(await createOnBalsa(stage, join(stage.directory, "disks")), release, []);
  const postgres = await startSide(await createInstances(stage, () => server.variables), release, [server.pid]);
  const pairs = pairsPerRound * rounds;
  for (let pair = -Math.min(warmUpsMax, rounds); pair < pairs; pair++) {
    stage.log(pair < 0 ? "warming up" : `pair ${pair + 1} of ${pairs}`);
    for (const load of loads) {
      for (const side of orderOf([balsa, postgres], pair)) {
        const cost = await measure(side, load, seconds);
        if (pair >= 0) side.costs.getOrInsert(load, []).push(cost);
      }
    }
  }
  const versions = `workflow ${sdkVersion}, ${worldPackage.name} ${worldPackage.version} and PostgreSQL ${found.version}`;
  const note = `A ratio is the median of ${pairs} pairs, with their range. Less is better. The versions are ${versions}.`;
  return `${render(balsa, postgres)}\n${note}\n`;
}

async function startSide(
  instances: readonly AppInstance[],
  release: string,
  servers: readonly number[],
): Promise<Side> {
  await Promise.all(instances.map((instance) => instance.start(release)));
  return { instances, pids: [...instances.map(({ process }) => process.pid), ...servers], costs: new Map(), turn: 0 };
}

/** Each caller makes at least one run, and begins none after `seconds`. */
async function measure(side: Side, load: Load, seconds: number): Promise<Cost> {
  const usedMs = (): number => side.pids.reduce((sum, pid) => sum + treeProcessorMs(pid), 0);
  const [beforeMs, deadline] = [usedMs(), performance.now() + seconds * 1_000];
  const timesMs: number[] = [];
  const call = async (): Promise<void> => {
    do timesMs.push(...(await load.run(side.instances, side.turn++)));
    while (performance.now() < deadline);
  };
  await Promise.all(Array.from({ length: load.callers }, call));
  await settle(side.pids);
  return { processorMs: (usedMs() - beforeMs) / timesMs.length, medianMs: median(timesMs) };
}

function render(balsa: Side, postgres: Side): string {
  const cellsOf = (load: Load, figure: keyof Cost): string[] => {
    const figuresOf = ({ costs }: Side): number[] => costs.get(load)?.map((cost) => cost[figure]) ?? [];
    const [ours, theirs] = [figuresOf(balsa), figuresOf(postgres)];
    return [median(ours).toFixed(1), median(theirs).toFixed(1), rangeOfRatios(ours, theirs)];
  };
  return markdown([
    ["", "CPU time, ms", "on PostgreSQL", "× its CPU time", "median time, ms", "on PostgreSQL", "× its time"],
    ...loads.map((load) => [load.title, ...cellsOf(load, "processorMs"), ...cellsOf(load, "medianMs")]),
  ]);
}
