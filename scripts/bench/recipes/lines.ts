/**
 * @module
 * The part `lines`: what ordering keys cost, and whether a long blocked line slows the other items of its queue.
 */

import type { AddOptions, Queue } from "../../../src/client/index.ts";
import { eventually, type Stage } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { settle } from "../settle.ts";
import { addItems, startCluster, workItems } from "./loads.ts";
import { alternate, renderRows, rowsOf, type Variant } from "./pairs.ts";

const pairsPerRound = 8;
const itemsPerLine = 3;
const giveUpMs = 60_000;

/** The blocked line has `keys` items, and the other items form a hundredth as many lines. */
export async function benchLines(stage: Stage, { keys, rounds }: { keys: number; rounds: number }): Promise<string> {
  const cluster = await startCluster(stage);
  const { client, pids } = cluster;
  const [free, blocked] = [client.queue<string>("free"), client.queue<string>("busy")];
  stage.log(`adding a line of ${formatCount(keys)} items`);
  await addBlockedLine(blocked, keys);
  await settle(pids);

  const lines = Math.ceil(keys / 100);
  const items = lines * itemsPerLine;
  const variantOf = (queue: Queue<string>, optionsOf?: (at: number) => AddOptions): Variant => ({
    pids,
    async turn(measure) {
      await measure("add", items, () => addItems(queue, items, optionsOf));
      await measure("work", items, () => workItems(queue, items, "return"));
    },
  });
  const lineOf = (at: number): AddOptions => ({ orderingKey: `tenant-${at % lines}` });
  // Those that are compared are neighbours.
  const variants = [variantOf(blocked), variantOf(free), variantOf(free, lineOf), variantOf(blocked, lineOf)];
  const [plainBeside, plain, ordered, orderedBeside] = await alternate(variants, rounds * pairsPerRound, stage.log);
  await cluster.checkLeader();
  if ((await free.count("waiting")) !== 0 || (await blocked.count("waiting")) !== keys)
    throw new Error("items were left, or the blocked line has moved");

  const beside = `beside a blocked line of ${formatCount(keys)}, against none`;
  return renderRows("baseline", [
    ...rowsOf(`${formatCount(lines)} lines, against plain items`, ordered, plain),
    ...rowsOf(`plain items ${beside}`, plainBeside, plain),
    ...rowsOf(`lines ${beside}`, orderedBeside, ordered),
  ]);
}

/** Its front has failed, and waits a day for its next attempt. */
async function addBlockedLine(queue: Queue<string>, length: number): Promise<void> {
  await addItems(queue, length, () => ({ orderingKey: "blocked" }));
  const task = queue.work(() => Promise.reject(new Error("blocked")), { backoff: "24h", onError: () => undefined });
  const isBlocked = await eventually(giveUpMs, async () => (await queue.count("delayed")) === 1);
  await task.stop();
  if (!isBlocked) throw new Error("the front of the line has not failed");
}
