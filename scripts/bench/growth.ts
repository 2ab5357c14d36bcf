/**
 * @module
 * `npm run bench -- --growth`: how the cost of a put scales with value size, nodes, keys, connections and watches.
 */

import { cycleKeys, type LoadTool, type Measurement, type Scenario } from "../stage/load/scenario.ts";
import { WatchCrowd } from "../stage/load/watch-crowd.ts";
import { processorMs } from "../stage/machine-load.ts";
import { leaderOf, Stage, type StagedNode } from "../stage/stage.ts";
import { formatCount, formatMs, renderTable } from "../stage/table.ts";
import type { Comparison } from "./comparison.ts";
import { prefill, putWarmUpSeconds, valueBytes, warmUpSeconds } from "./target.ts";

const measuredSeconds = 5;

/** The conditions under which puts are measured. */
interface Conditions {
  readonly nodes: number;
  readonly keys: number;
  readonly watches: number;
  readonly connections: number;
  readonly bytes: number;
}

const usual: Conditions = { nodes: 3, keys: cycleKeys, watches: 0, connections: 64, bytes: valueBytes };

/** Each value replaces the usual one for one measurement. That runs on a new cluster, unless only the load differs. */
const variations: Readonly<Record<keyof Conditions, readonly number[]>> = {
  bytes: [4_096, 65_536],
  connections: [1, 16, 256],
  nodes: [1, 5],
  keys: [1_000_000],
  watches: [1_000, 5_000],
};

const names: Readonly<Record<keyof Conditions, string>> = {
  bytes: "bytes a value",
  connections: "connections",
  nodes: "nodes",
  keys: "keys in the store",
  watches: "watches of other keys",
};

interface Cost extends Measurement {
  /** CPU time of all nodes per response. */
  readonly processorUs: number;
}

/** Fails if requests failed. */
export async function benchGrowth(stage: Stage, tool: LoadTool): Promise<Comparison> {
  const cluster = await LoadedCluster.start(stage, tool, usual);
  const base = await cluster.measure(usual);
  const costs: (readonly [string, Cost])[] = [["as usual", base]];
  for (const factor of ["bytes", "connections"] as const) {
    for (const value of variations[factor]) {
      costs.push([nameOf(factor, value), await cluster.measure({ ...usual, [factor]: value })]);
    }
  }
  await cluster.stop();
  for (const factor of ["nodes", "keys", "watches"] as const) {
    for (const value of variations[factor]) {
      const conditions = { ...usual, [factor]: value };
      const other = await LoadedCluster.start(stage, tool, conditions);
      costs.push([nameOf(factor, value), await other.measure(conditions)]);
      await other.stop();
    }
  }
  const head = ["", "puts a second", "ratio", "p99", "processor time a put", "ratio"];
  return {
    text: renderTable([head, ...costs.map(([name, cost]) => rowOf(name, cost, base))]),
    holds: costs.every(([, { failed }]) => failed === 0),
  };
}

/** A cluster with the keys and watches that the conditions specify. */
class LoadedCluster {
  readonly #nodes: readonly StagedNode[];
  readonly #tool: LoadTool;
  readonly #crowd: WatchCrowd | undefined;
  #runs = 0;

  private constructor(nodes: readonly StagedNode[], tool: LoadTool, crowd: WatchCrowd | undefined) {
    this.#nodes = nodes;
    this.#tool = tool;
    this.#crowd = crowd;
  }

  static async start(
    stage: Stage,
    tool: LoadTool,
    { nodes: count, keys, watches }: Conditions,
  ): Promise<LoadedCluster> {
    const nodes = await stage.cluster(count);
    const leader = await leaderOf(nodes);
    stage.log(`filling the store with ${formatCount(keys)} keys`);
    await prefill(leader.url, keys);
    const crowd = watches === 0 ? undefined : await WatchCrowd.open({ url: leader.url, watches });
    const loaded = new LoadedCluster([leader, ...nodes.filter((node) => node !== leader)], tool, crowd);
    await tool.measure(loaded.#putsOf(usual), 0, putWarmUpSeconds);
    return loaded;
  }

  async measure(conditions: Conditions): Promise<Cost> {
    const scenario = this.#putsOf(conditions);
    await this.#tool.measure(scenario, ++this.#runs, warmUpSeconds);
    const before = this.#processorMs();
    const measured = await this.#tool.measure(scenario, ++this.#runs, measuredSeconds);
    return { ...measured, processorUs: ((this.#processorMs() - before) * 1_000) / measured.succeeded };
  }

  async stop(): Promise<void> {
    await this.#crowd?.kill();
    await Promise.all(this.#nodes.map((node) => node.kill()));
  }

  #putsOf({ connections, bytes }: Conditions): Scenario {
    const [leader] = this.#nodes;
    const body = "v".repeat(bytes);
    return { origin: leader?.url ?? "", method: "PUT", path: "/key/new-", query: "", keys: "new", connections, body };
  }

  #processorMs(): number {
    return this.#nodes.reduce((sum, node) => sum + processorMs(node.process.pid), 0);
  }
}

function nameOf(factor: keyof Conditions, value: number): string {
  const name = names[factor];
  return `${formatCount(value)} ${value === 1 ? name.replace(/s$/, "") : name}`;
}

function rowOf(name: string, cost: Cost, base: Cost): string[] {
  const { perSecond, p99Ms, processorUs } = cost;
  return [
    name,
    formatCount(perSecond),
    (perSecond / base.perSecond).toFixed(2),
    formatMs(p99Ms),
    `${formatCount(processorUs)} µs`,
    (processorUs / base.processorUs).toFixed(2),
  ];
}
