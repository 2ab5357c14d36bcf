/**
 * @module
 * Alternates short slices of the same load between two clusters, so that changes in the machine's speed affect both.
 */

import { sleep } from "../../src/base/async/timer.ts";
import type { LoadTool } from "../stage/load/scenario.ts";
import { processorMs } from "../stage/machine-load.ts";
import type { LogProgress } from "../stage/progress-log.ts";
import { leaderOf, type Stage, type StagedNode } from "../stage/stage.ts";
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
  const leader = await leaderOf(nodes);
  await prefill(leader.url);
  const followers = nodes.filter((node) => node !== leader);
  const urls = { leader: originOf(leader.url), follower: originOf(followers[0]?.url ?? leader.url) };
  return { nodes: [leader, ...followers], targets: targetsAt(urls) };
}

/** Puts, and gets too if `all`. */
export async function compare(
  tool: LoadTool,
  sides: Sides,
  { all, pairs, seconds = sliceSeconds }: { readonly all: boolean; readonly pairs: number; readonly seconds?: number },
  log: LogProgress,
): Promise<readonly ComparedSlices[]> {
  const runner = new PairRunner(tool, sides, seconds, log);
  const compared: ComparedSlices[] = [];
  for (const [at, { name, scenario }] of sides.ours.targets.entries()) {
    if (all || isPut(scenario)) compared.push({ name, pairs: await runner.measure(at, pairs) });
  }
  return compared;
}

class PairRunner {
  readonly #tool: LoadTool;
  readonly #ours: Side;
  readonly #theirs: Side;

  readonly #seconds: number;
  readonly #log: LogProgress;

  constructor(tool: LoadTool, { ours, theirs }: Sides, seconds: number, log: LogProgress) {
    this.#seconds = seconds;
    this.#log = log;
    this.#tool = tool;
    this.#ours = ours;
    this.#theirs = theirs;
  }

  /**
   * Measures `count` pairs, each listed with this build first. Throws if a leader changed, because the figures are then
   * not comparable.
   */
  async measure(target: number, count: number): Promise<readonly (readonly [Slice, Slice])[]> {
    const { name = "" } = this.#ours.targets[target] ?? {};
    this.#log(`warming up: ${name}`);
    for (const { targets } of [this.#ours, this.#theirs]) {
      const scenario = targets[target]?.scenario;
      if (scenario !== undefined) await this.#tool.measure(scenario, 0, warmUpOf(scenario));
    }
    await this.#settle();
    const pairs: (readonly [Slice, Slice])[] = [];
    for (let pair = 1; pair <= count; pair++) {
      if (pair % logEveryPairs === 1) this.#log(`measuring: ${name}, pair ${pair} of ${count}`);
      // Alternate the order, so that neither build always runs right after the other.
      const isOursFirst = pair % 2 === 1;
      const [first, second] = isOursFirst ? [this.#ours, this.#theirs] : [this.#theirs, this.#ours];
      const slices = [await this.#slice(first, target, pair), await this.#slice(second, target, pair)] as const;
      pairs.push(isOursFirst ? slices : [slices[1], slices[0]]);
    }
    for (const { nodes } of [this.#ours, this.#theirs]) {
      if ((await leaderOf(nodes)) !== nodes[0]) throw new Error("a leader has changed meanwhile: measure again");
    }
    return pairs;
  }

  /**
   * Waits for background work after the load, so that it counts towards this slice's CPU time and not the next one's.
   */
  async #slice({ nodes, targets }: Side, target: number, run: number): Promise<Slice> {
    const scenario = targets[target]?.scenario;
    if (scenario === undefined) throw new Error(`there is no scenario ${target}`);
    const before = nodes.map(processorMsOf);
    const measured = await this.#tool.measure(scenario, run, this.#seconds);
    await this.#settle();
    return { ...measured, processorMs: nodes.map((node, at) => processorMsOf(node) - (before[at] ?? Number.NaN)) };
  }

  async #settle(): Promise<void> {
    const nodes = [...this.#ours.nodes, ...this.#theirs.nodes];
    const usedByAll = (): number => nodes.reduce((sum, node) => sum + processorMsOf(node), 0);
    const deadline = performance.now() + settleMsMax;
    for (let used = Number.POSITIVE_INFINITY; used > quietShareMax * settleMs && performance.now() < deadline; ) {
      const before = usedByAll();
      await sleep(settleMs);
      used = usedByAll() - before;
    }
  }
}

function processorMsOf(node: StagedNode): number {
  return processorMs(node.process.pid);
}
