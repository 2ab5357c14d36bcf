/**
 * @module
 * Alternates short slices of the same load between two clusters, so that changes in the machine's speed affect both.
 */

import type { LoadTool } from "../stage/load/scenario.ts";
import { processorMs } from "../stage/machine-load.ts";
import type { LogProgress } from "../stage/progress-log.ts";
import { leaderOf, rolesOf, type Stage, type StagedNode } from "../stage/stage.ts";
import type { ComparedSlices, Slice } from "./comparison.ts";
import { settle } from "./settle.ts";
import { isPut, prefill, type Target, targetsAt, warmUpOf } from "./target.ts";

export const sliceSeconds = 1;
const logEveryPairs = 8;

/** Three nodes, the leader first. */
interface Side {
  readonly nodes: readonly StagedNode[];
  readonly targets: readonly Target[];
}

export interface Sides {
  readonly ours: Side;
  readonly theirs: Side;
}

export async function openSide(stage: Stage): Promise<Side> {
  const [leader, ...followers] = await rolesOf(await stage.cluster(3));
  await prefill(leader.url);
  return { nodes: [leader, ...followers], targets: targetsAt({ leader: leader.url, follower: followers[0].url }) };
}

/** Puts, and gets too if `all`. Throws if a leader changed, because the figures are then not comparable. */
export async function compare(
  tool: LoadTool,
  sides: Sides,
  { all, pairs }: { readonly all: boolean; readonly pairs: number },
  log: LogProgress,
): Promise<readonly ComparedSlices[]> {
  const both = [sides.ours, sides.theirs];
  const pids = both.flatMap(({ nodes }) => nodes.map((node) => node.process.pid));
  const slice = async ({ nodes, targets }: Side, target: number, run: number): Promise<Slice> => {
    const before = nodes.map((node) => processorMs(node.process.pid));
    const measured = await tool.measure((targets[target] as Target).scenario, run, sliceSeconds);
    await settle(pids);
    const used = nodes.map((node, at) => processorMs(node.process.pid) - (before[at] ?? Number.NaN));
    return { ...measured, processorMs: used };
  };
  const compared: ComparedSlices[] = [];
  for (const [at, { name, scenario }] of sides.ours.targets.entries()) {
    if (!all && !isPut(scenario)) continue;
    log(`warming up: ${name}`);
    for (const { targets } of both) await tool.measure((targets[at] as Target).scenario, 0, warmUpOf(scenario));
    await settle(pids);
    const measured: (readonly [Slice, Slice])[] = [];
    for (let pair = 1; pair <= pairs; pair++) {
      if (pair % logEveryPairs === 1) log(`measuring: ${name}, pair ${pair} of ${pairs}`);
      // Alternate the order, so that neither build always runs right after the other.
      const early = pair % 2 === 0 ? await slice(sides.theirs, at, pair) : undefined;
      measured.push([await slice(sides.ours, at, pair), early ?? (await slice(sides.theirs, at, pair))]);
    }
    for (const { nodes } of both) {
      if ((await leaderOf(nodes)) !== nodes[0]) throw new Error("a leader has changed meanwhile: measure again");
    }
    compared.push({ name, pairs: measured });
  }
  return compared;
}
