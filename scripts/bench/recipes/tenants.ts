/**
 * @module
 * The part `tenants`: the CPU time at rest, and the keys that remain, after many groups have finished their items.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import type { AddOptions } from "../../../src/client/index.ts";
import type { Stage } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import type { Comparison } from "../comparison.ts";
import type { StoresOptions } from "../options.ts";
import { markdown } from "../report.ts";
import { settle } from "../settle.ts";
import { formatSpread } from "../spread.ts";
import { addItems, startCluster, workItems } from "./loads.ts";
import { alternate, ratioOf, type Variant } from "./pairs.ts";

const pairsPerRound = 4;
/** The second item of a tenant waits for a place. */
const itemsPerTenant = 2;
/** A new worker has registered after this time. */
const leadMs = 200;

/** One cluster has had a tenth of `keys` as tenants, and the other as many plain items. It holds if no key is left. */
export async function benchTenants(stage: Stage, { keys, rounds, seconds }: StoresOptions): Promise<Comparison> {
  const tenants = Math.ceil(keys / 10);
  const groupOf = (at: number): AddOptions => ({ group: { id: `tenant-${at % tenants}`, concurrency: 1 } });
  const sides = [];
  for (const [title, optionsOf] of [[`${formatCount(tenants)} tenants`, groupOf], ["plain items"]] as const) {
    const cluster = await startCluster(stage);
    const queue = cluster.client.queue<string>("rows");
    stage.log(`running the items of ${title}`);
    await addItems(queue, tenants * itemsPerTenant, optionsOf);
    await workItems(queue, tenants * itemsPerTenant, "return");
    sides.push({ title, cluster, queue, keysLeft: await cluster.client.count({ prefix: "" }) });
  }
  await settle(sides.flatMap(({ cluster }) => cluster.pids));
  const variants = sides.map(
    ({ cluster: { pids }, queue }): Variant => ({
      pids,
      async turn(measure) {
        const task = queue.work(() => undefined, { concurrency: 64 });
        await sleep(leadMs);
        await measure("rest", 1, () => sleep(seconds * 1_000));
        await task.stop();
      },
    }),
  );
  const measured = (await alternate(variants, rounds * pairsPerRound, stage.log)).map((each) => each.get("rest") ?? []);
  for (const { cluster } of sides) await cluster.checkLeader();

  const baseline = measured[1] ?? [];
  const rows = sides.map(({ title, keysLeft }, at) => {
    const slices = measured[at] ?? [];
    const ms = slices.reduce((sum, { processorMs }) => sum + processorMs, 0) / (slices.length * seconds);
    const ratio = slices === baseline ? "" : formatSpread(ratioOf({ title, slices, baseline }, "processorMs"));
    return [title, formatCount(keysLeft), ms.toFixed(0), ratio];
  });
  const table = markdown([["after", "keys left", "CPU time of nodes and worker, ms a second", "ratio"], ...rows]);
  return {
    text: `${table}\nThe ratio is the median of ${baseline.length} pairs, with its 95 % confidence interval.\n`,
    holds: sides.every(({ keysLeft }) => keysLeft === 0),
  };
}
