/**
 * @module
 * The part `groups`: what groups and batches cost, and whether one group's backlog delays another group.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import type { Job, Queue } from "../../../src/client/index.ts";
import type { Stage } from "../../stage/stage.ts";
import { formatCount, median } from "../../stage/table.ts";
import { markdown } from "../report.ts";
import { settle } from "../settle.ts";
import { addItems, itemValue, type RecipeCluster, startCluster, workItems } from "./loads.ts";
import { alternate, renderRows, rowsOf, type Variant } from "./pairs.ts";

const pairsPerRound = 8;
const startsPerRound = 50;
const concurrency = 3;
const itemsPerGroup = 24;
/** How long an item of the backlog runs. */
const backlogRunMs = 50;
const hourMs = 3_600_000;

/** The backlog has `keys` items, and the rates are measured with a thousandth as many groups. */
export async function benchGroups(stage: Stage, { keys, rounds }: { keys: number; rounds: number }): Promise<string> {
  const cluster = await startCluster(stage);
  const rates = await compareRates(stage, cluster, Math.ceil(keys / 1_000), rounds * pairsPerRound);
  const starts = await compareStarts(stage, cluster, keys, rounds * startsPerRound);
  await cluster.checkLeader();
  return `${rates}\n${starts}`;
}

async function compareRates(
  stage: Stage,
  { client, pids }: RecipeCluster,
  groups: number,
  pairs: number,
): Promise<string> {
  const [places, count] = [groups * concurrency, groups * itemsPerGroup];
  const queue = client.queue<string>("rows");
  const items = Array.from({ length: count }, () => ({ value: itemValue }));
  const last = { queue: client.queue<string>("imports"), value: "" };
  let batches = 0;
  const adds = [
    () => addItems(queue, count, (at) => ({ group: { id: `tenant-${at % groups}`, concurrency } })),
    () => addItems(queue, count, (at) => ({ orderingKey: `tenant-${at % places}` })),
    () => queue.addBatch(`import-${++batches}`, items, { finally: last }),
    () => queue.addMany(items),
  ];
  const variants = adds.map(
    (add): Variant => ({
      pids,
      async turn(measure) {
        await measure("add", count, add);
        await measure("work", count, () => workItems(queue, count, "return"));
      },
    }),
  );
  await settle(pids);
  const [grouped, ordered, batched, plain] = await alternate(variants, pairs, stage.log);
  if ((await queue.count("waiting")) !== 0 || (await last.queue.count("waiting")) !== batches)
    throw new Error("items were left, or a batch has not finished");
  return renderRows("baseline", [
    ...rowsOf(
      `${formatCount(groups)} groups of ${concurrency} places, against ${formatCount(places)} lines`,
      grouped,
      ordered,
    ),
    ...rowsOf(`a batch of ${formatCount(count)}, against plain items of addMany`, batched, plain),
  ]);
}

/** The long backlog moves. The short one only fills its group's places, and its items never end. */
async function compareStarts(
  stage: Stage,
  { client, pids }: RecipeCluster,
  length: number,
  pairs: number,
): Promise<string> {
  const backlogs = [
    { queue: client.queue<string>("long"), length, runMs: backlogRunMs },
    { queue: client.queue<string>("short"), length: concurrency, runMs: hourMs },
  ];
  const item = { value: itemValue, group: { id: "busy", concurrency } };
  stage.log(`adding ${formatCount(length)} items to one group`);
  for (const backlog of backlogs) await backlog.queue.addMany(Array.from({ length: backlog.length }, () => item));
  await settle(pids);
  const probes = backlogs.map(({ queue, runMs }) => startProbe(queue, runMs));
  const variants = probes.map(({ start }): Variant => ({ pids, turn: (measure) => measure("start", 1, start) }));
  const measured = await alternate(variants, pairs, stage.log);
  await Promise.all(probes.map(({ stop }) => stop()));
  const rows = backlogs.map((backlog, at) => {
    const times = (measured[at]?.get("start") ?? []).map(({ perSecond }) => 1_000 / perSecond);
    return [`behind ${formatCount(backlog.length)} items`, median(times).toFixed(1), Math.max(...times).toFixed(1)];
  });
  const table = markdown([["from add until another group's item starts", "median, ms", "slowest, ms"], ...rows]);
  return `${table}\nThere are ${pairs} pairs. The target is at most 100 ms.\n`;
}

/** Starts a worker. `start` adds an item to an idle group, and resolves when it runs. */
function startProbe(queue: Queue<string>, runMs: number): { start: () => Promise<unknown>; stop: () => Promise<void> } {
  let onStart = (): void => undefined;
  let tenants = 0;
  const run = (_: string, { group, signal }: Job) => (group === "busy" ? sleep(runMs, signal) : onStart());
  const task = queue.work(run, { concurrency: 16 });
  return {
    start() {
      const started = new Promise<void>((resolve) => (onStart = resolve));
      return Promise.all([started, queue.add(itemValue, { group: { id: `tenant-${++tenants}`, concurrency } })]);
    },
    stop: () => task.stop(),
  };
}
