/**
 * @module
 * `npm run bench -- --growth`: how the cost of a put scales with value size, nodes, keys, connections and watches.
 */

import { cycleKeys, type LoadTool, type Measurement, type Scenario } from "../stage/load/scenario.ts";
import { openWatchCrowd } from "../stage/load/watch-crowd.ts";
import { totalProcessorMs } from "../stage/machine-load.ts";
import { leaderOf, type Stage } from "../stage/stage.ts";
import { formatCount, formatMs, renderTable } from "../stage/table.ts";
import type { Comparison } from "./comparison.ts";
import { newKeyPuts, prefill, putWarmUpSeconds, valueBytes, warmUpSeconds } from "./target.ts";

const measuredSeconds = 5;

/** The conditions under which puts are measured. */
interface Conditions {
  readonly name: string;
  readonly nodes: number;
  readonly keys: number;
  readonly watches: number;
  readonly connections: number;
  readonly bytes: number;
}

const usual: Conditions = {
  name: "as usual",
  nodes: 3,
  keys: cycleKeys,
  watches: 0,
  connections: 64,
  bytes: valueBytes,
};

interface Cost extends Measurement {
  readonly name: string;
  /** CPU time of all nodes per response. */
  readonly processorUs: number;
}

/** The usual conditions with one factor changed, once for each value. */
function vary(factor: keyof Conditions, unit: string, values: readonly number[]): readonly Conditions[] {
  return values.map((value) => {
    const name = `${formatCount(value)} ${value === 1 ? unit.replace(/s$/, "") : unit}`;
    return { ...usual, name, [factor]: value };
  });
}

/** Each variation runs on a new cluster, unless only the load differs. Fails if requests failed. */
export async function benchGrowth(stage: Stage, tool: LoadTool): Promise<Comparison> {
  const loads = [
    ...vary("bytes", "bytes a value", [4_096, 65_536]),
    ...vary("connections", "connections", [1, 16, 256]),
  ];
  const clusters = [
    ...vary("nodes", "nodes", [1, 5]),
    ...vary("keys", "keys in the store", [1_000_000]),
    ...vary("watches", "watches of other keys", [1_000, 5_000]),
  ];
  const costs = [...(await measureOn(stage, tool, [usual, ...loads]))];
  for (const conditions of clusters) costs.push(...(await measureOn(stage, tool, [conditions])));
  const head = ["", "puts a second", "ratio", "p99", "processor time a put", "ratio"];
  const rows = costs.map((cost) => rowOf(cost, costs[0] ?? cost));
  return { text: renderTable([head, ...rows]), holds: costs.every(({ failed }) => failed === 0) };
}

/** Starts a cluster with the keys and watches of the first of `loads`, measures each load on it, and stops it. */
async function measureOn(stage: Stage, tool: LoadTool, loads: readonly Conditions[]): Promise<readonly Cost[]> {
  const { nodes: count, keys, watches } = loads[0] ?? usual;
  const nodes = await stage.cluster(count);
  const { url } = await leaderOf(nodes);
  stage.log(`filling the store with ${formatCount(keys)} keys`);
  await prefill(url, keys);
  const killCrowd = watches === 0 ? undefined : await openWatchCrowd({ url, watches });
  let runs = 0;
  const put = ({ connections, bytes }: Conditions, seconds: number): Promise<Measurement> => {
    const scenario: Scenario = { ...newKeyPuts(url), connections, body: "v".repeat(bytes) };
    return tool.measure(scenario, runs++, seconds);
  };
  await put(usual, putWarmUpSeconds);
  const costs: Cost[] = [];
  for (const load of loads) {
    await put(load, warmUpSeconds);
    const before = totalProcessorMs(nodes);
    const measured = await put(load, measuredSeconds);
    costs.push({
      ...measured,
      name: load.name,
      processorUs: ((totalProcessorMs(nodes) - before) * 1_000) / measured.succeeded,
    });
  }
  await killCrowd?.();
  await Promise.all(nodes.map((node) => node.kill()));
  return costs;
}

function rowOf(cost: Cost, base: Cost): string[] {
  const { name, perSecond, p99Ms, processorUs } = cost;
  return [
    name,
    formatCount(perSecond),
    (perSecond / base.perSecond).toFixed(2),
    formatMs(p99Ms),
    `${formatCount(processorUs)} µs`,
    (processorUs / base.processorUs).toFixed(2),
  ];
}
