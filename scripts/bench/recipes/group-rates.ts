/**
 * @module
 * The part `rates`: what groups that wait for their rates cost another group, and an idle worker.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import type { Queue } from "../../../src/client/index.ts";
import type { Stage } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import type { StoresOptions } from "../options.ts";
import { markdown } from "../report.ts";
import { settle } from "../settle.ts";
import { addItems, startCluster, workItems } from "./loads.ts";
import { alternate, renderRows, rowsOf, type Variant } from "./pairs.ts";

const pairsPerRound = 8;
const limitedGroups = 100;
const itemsPerLimitedGroup = 20;
/** A new worker has registered after this time. */
const leadMs = 200;

/** The other group runs a fiftieth of `keys` as items in each slice, in a queue with the waiting groups and in one without. */
export async function benchGroupRates(stage: Stage, { keys, rounds, seconds }: StoresOptions): Promise<string> {
  const cluster = await startCluster(stage);
  const { client, pids } = cluster;
  const [crowded, empty] = [client.queue<string>("crowded"), client.queue<string>("empty")];
  await fillWindows(crowded);
  await settle(pids);
  const count = Math.ceil(keys / 50);
  const variants = [crowded, empty].map(
    (queue): Variant => ({
      pids,
      async turn(measure) {
        await addItems(queue, count, () => ({ group: { id: "other", concurrency: 32 } }));
        await measure("work", count, () => workItems(queue, count, "return"));
        const task = queue.work(() => undefined, { concurrency: 64 });
        await sleep(leadMs);
        await measure("rest", 1, () => sleep(seconds * 1_000));
        await task.stop();
      },
    }),
  );
  const [beside, alone] = await alternate(variants, rounds * pairsPerRound, stage.log);
  await cluster.checkLeader();
  if ((await crowded.count("waiting")) !== limitedGroups * (itemsPerLimitedGroup - 1))
    throw new Error("a group has exceeded its rate, or the other group has items left");

  const title = `${formatCount(count)} items of one group, beside ${limitedGroups} groups that wait for their rates`;
  const work = rowsOf(title, beside, alone).slice(0, 1);
  const rest = Object.entries({ [`${limitedGroups} groups wait`]: beside, "nothing waits": alone }).map(
    ([name, loads]) => {
      const slices = loads?.get("rest") ?? [];
      const meanOf = (figure: "processorMs" | "nodesMs"): number =>
        slices.reduce((sum, slice) => sum + slice[figure], 0) / (slices.length * seconds);
      return [name, (meanOf("processorMs") - meanOf("nodesMs")).toFixed(1), meanOf("nodesMs").toFixed(1)];
    },
  );
  const table = markdown([["CPU time at rest, ms a second", "worker", "nodes"], ...rest]);
  return `${renderRows("alone", work)}\n${table}\nThe targets are a ratio of rates of at least 0.9, and equal times at rest.\n`;
}

/** Each group runs one item, and the others wait for a day. */
async function fillWindows(queue: Queue<string>): Promise<void> {
  await addItems(queue, limitedGroups * itemsPerLimitedGroup, (at) => ({
    group: { id: `tenant-${at % limitedGroups}`, concurrency: 3, rate: { max: 1, per: "1d" } },
  }));
  await workItems(queue, limitedGroups, "return");
}
