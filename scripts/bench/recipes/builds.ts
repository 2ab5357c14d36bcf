/**
 * @module
 * `--against --recipes`: plain queue items and locks on two builds, each through its own client.
 */

import type { LogProgress } from "../../stage/progress-log.ts";
import { type Comparison, decisionOf } from "../comparison.ts";
import type { AgainstOptions } from "../options.ts";
import { settle } from "../settle.ts";
import { addItems, passLocks, type RecipeCluster, workItems } from "./loads.ts";
import { alternate, type Measure, type Row, ratioOf, renderRows } from "./pairs.ts";

/** The operations of a slice. */
const counts = { items: 1_024, dones: 256, freeLocks: 64, sharedLocks: 32 };

const turns: readonly ((client: RecipeCluster["client"], measure: Measure) => Promise<void>)[] = [
  async (client, measure) => {
    const queue = client.queue<string>("returned");
    await measure("add", counts.items, () => addItems(queue, counts.items));
    await measure("work", counts.items, () => workItems(queue, counts.items, "return"));
  },
  async (client, measure) => {
    const queue = client.queue<string>("done");
    await addItems(queue, counts.dones);
    await measure("work with job.done", counts.dones, () => workItems(queue, counts.dones, "done"));
  },
  async (client, measure) => {
    await measure("free locks", counts.freeLocks, () => passLocks(client, counts.freeLocks, (at) => `free-${at}`));
    await measure("one contended lock", counts.sharedLocks, () => passLocks(client, counts.sharedLocks, () => "one"));
  },
];

/** This build's cluster comes first. */
export async function compareRecipes(
  clusters: readonly RecipeCluster[],
  { pairs, atLeast }: AgainstOptions,
  log: LogProgress,
): Promise<Comparison> {
  const rows: Row[] = [];
  for (const turn of turns) {
    await settle(clusters.flatMap(({ pids }) => pids));
    const variants = clusters.map(({ client, pids }) => ({ pids, turn: (measure: Measure) => turn(client, measure) }));
    const [ours = [], theirs] = await alternate(variants, pairs, log);
    for (const [title, slices] of ours) rows.push({ title, slices, baseline: theirs?.get(title) ?? [] });
  }
  for (const cluster of clusters) await cluster.checkLeader();
  const text = renderRows("the other", rows);
  if (atLeast === undefined) return { text, holds: true };
  const tooLow = rows.filter((row) => !(ratioOf(row, "perSecond").median >= atLeast)).map(({ title }) => title);
  return { text: `${text}\n${decisionOf(tooLow, atLeast)}\n`, holds: tooLow.length === 0 };
}
