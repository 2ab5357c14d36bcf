/**
 * @module
 * Alternates short slices of the same load between two clusters, so that changes in the machine's speed affect both.
 */

import { sleep } from "../../src/base/async/timer.ts";
import type { LoadTool } from "../stage/load/scenario.ts";
import { processorMs, totalProcessorMs } from "../stage/machine-load.ts";
import type { LogProgress } from "../stage/progress-log.ts";
import { leaderOf, rolesOf, type Stage, type StagedNode } from "../stage/stage.ts";
import type { ComparedSlices, Slice } from "./comparison.ts";
import { isPut, prefill, type Target, targetsAt, warmUpOf } from "./target.ts";

export const sliceSeconds = 1;
/** After each slice, the nodes' CPU use is polled at this interval until it is low, for at most `settleMsMax`. */
const settleMs = 200;
const settleMsMax = 3_000;
const quietShareMax = 0.3;
const logEveryPairs = 8;

/** Three nodes, the leader first. */
export interface Side {
  readonly nodes: readonly StagedNode[];
  readonly targets: readonly Target[];
}

export interface Sides {
  readonly ours: Side;
  readonly theirs: Side;
}

export async function openSide(stage: Stage): Promise<Side> {
  return await sideOf(await stage.cluster(3), (url) => url);
}

export async function sideOf(nodes: Side["nodes"], originOf: (url: string) => string): Promise<Side> {
  const [leader, ...followers] = await rolesOf(nodes);
  await prefill(leader.url);
  const urls = { leader: originOf(leader.url), follower: originOf(followers[0].url) };
  return { nodes: [leader, ...followers], targets: targetsAt(urls) };
}

/** Puts, and gets too if `all`. Throws if a leader changed, because the figures are then not comparable. */
export async function compare(
  tool: LoadTool,
  sides: Sides,
  { all, pairs, seconds = sliceSeconds }: { readonly all: boolean; readonly pairs: number; readonly seconds?: number },
  log: LogProgress,
): Promise<readonly ComparedSlices[]> {
  const both = [sides.ours, sides.theirs];
  const allNodes = both.flatMap(({ nodes }) => nodes);
  // Waits for background work after the load, so that it counts towards this slice's CPU time and not the next one's.
  const slice = async ({ nodes, targets }: Side, target: number, run: number): Promise<Slice> => {
    const before = nodes.map((node) => processorMs(node.process.pid));
    const measured = await tool.measure((targets[target] as Target).scenario, run, seconds);
    await settle(allNodes);
    const used = nodes.map((node, at) => processorMs(node.process.pid) - (before[at] ?? Number.NaN));
    return { ...measured, processorMs: used };
  };
  const compared: ComparedSlices[] = [];
  for (const [at, { name, scenario }] of sides.ours.targets.entries()) {
    if (!all && !isPut(scenario)) continue;
    log(`warming up: ${name}`);
    for (const { targets } of both) await tool.measure((targets[at] as Target).scenario, 0, warmUpOf(scenario));
    await settle(allNodes);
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

async function settle(nodes: readonly StagedNode[]): Promise<void> {
  const deadline = performance.now() + settleMsMax;
  for (let used = Number.POSITIVE_INFINITY; used > quietShareMax * settleMs && performance.now() < deadline; ) {
    const before = totalProcessorMs(nodes);
    await sleep(settleMs);
    used = totalProcessorMs(nodes) - before;
  }
}
