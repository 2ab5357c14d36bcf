/**
 * @module
 * `npm run bench -- --growth`: how the cost of a put scales with value size, nodes, keys, connections and watches.
 */

import { autocannonTool } from "../stage/load/autocannon.ts";
import { cycleKeys, type LoadTool, type Measurement, type Scenario } from "../stage/load/scenario.ts";
import { WatchCrowd } from "../stage/load/watch-crowd.ts";
import { findWrk } from "../stage/load/wrk.ts";
import { describeMachine, doubtAfter, MachineLoad, processorMs } from "../stage/machine-load.ts";
import { narrated, type Say } from "../stage/narrator.ts";
import { leaderOf, Stage, type StagedNode } from "../stage/stage.ts";
import { formatCount, formatMs, renderTable } from "../stage/table.ts";
import { prefill, putWarmUpSeconds, valueBytes, warmUpSeconds } from "./target.ts";

const measuredSeconds = 5;

/** The conditions under which puts are measured. */
interface Setting {
  readonly nodes: number;
  readonly keys: number;
  readonly watches: number;
  readonly connections: number;
  readonly bytes: number;
}

const usual: Setting = { nodes: 3, keys: cycleKeys, watches: 0, connections: 64, bytes: valueBytes };

/** Each value replaces the usual one for one measurement. That runs on a new cluster, unless only the load differs. */
const more: Readonly<Record<keyof Setting, readonly number[]>> = {
  bytes: [4_096, 65_536],
  connections: [1, 16, 256],
  nodes: [1, 5],
  keys: [1_000_000],
  watches: [1_000, 5_000],
};

const names: Readonly<Record<keyof Setting, string>> = {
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

/** Prints the table. False when requests failed. */
export async function benchGrowth(): Promise<boolean> {
  process.stderr.write(`${await describeMachine()}\n`);
  const load = new MachineLoad();
  const { rows, holds } = await narrated((say) => measureAll(say));
  const doubt = doubtAfter(load.othersShare());
  process.stdout.write(renderTable(rows) + (doubt === "" ? "" : `  ${doubt}\n`));
  return holds;
}

async function measureAll(say: Say): Promise<{ readonly rows: string[][]; readonly holds: boolean }> {
  const stage = new Stage(undefined, say);
  try {
    const tool = (await findWrk(stage.directory)) ?? autocannonTool;
    const cluster = await Loaded.begin(stage, tool, usual);
    const base = await cluster.measure(usual);
    const costs: (readonly [string, Cost])[] = [["as usual", base]];
    for (const factor of ["bytes", "connections"] as const) {
      for (const value of more[factor]) {
        costs.push([nameOf(factor, value), await cluster.measure({ ...usual, [factor]: value })]);
      }
    }
    await cluster.end();
    for (const factor of ["nodes", "keys", "watches"] as const) {
      for (const value of more[factor]) {
        const setting = { ...usual, [factor]: value };
        const other = await Loaded.begin(stage, tool, setting);
        costs.push([nameOf(factor, value), await other.measure(setting)]);
        await other.end();
      }
    }
    const head = ["", "puts a second", "ratio", "p99", "processor time a put", "ratio"];
    return {
      rows: [head, ...costs.map(([name, cost]) => rowOf(name, cost, base))],
      holds: costs.every(([, { failed }]) => failed === 0),
    };
  } finally {
    await stage.close();
  }
}

/** A cluster with the keys and watches that the conditions specify. */
class Loaded {
  readonly #nodes: readonly StagedNode[];
  readonly #tool: LoadTool;
  readonly #crowd: WatchCrowd | undefined;
  #runs = 0;

  private constructor(nodes: readonly StagedNode[], tool: LoadTool, crowd: WatchCrowd | undefined) {
    this.#nodes = nodes;
    this.#tool = tool;
    this.#crowd = crowd;
  }

  static async begin(stage: Stage, tool: LoadTool, { nodes: count, keys, watches }: Setting): Promise<Loaded> {
    const nodes = await stage.cluster(count);
    const leader = await leaderOf(nodes);
    stage.say(`filling the store with ${formatCount(keys)} keys`);
    await prefill(leader.url, keys);
    const crowd = watches === 0 ? undefined : await WatchCrowd.open({ url: leader.url, watches });
    const loaded = new Loaded([leader, ...nodes.filter((node) => node !== leader)], tool, crowd);
    await tool.measure(loaded.#putsOf(usual), 0, putWarmUpSeconds);
    return loaded;
  }

  async measure(setting: Setting): Promise<Cost> {
    const scenario = this.#putsOf(setting);
    await this.#tool.measure(scenario, ++this.#runs, warmUpSeconds);
    const before = this.#processorMs();
    const measured = await this.#tool.measure(scenario, ++this.#runs, measuredSeconds);
    return { ...measured, processorUs: ((this.#processorMs() - before) * 1_000) / measured.answered };
  }

  async end(): Promise<void> {
    await this.#crowd?.kill();
    await Promise.all(this.#nodes.map((node) => node.kill()));
  }

  #putsOf({ connections, bytes }: Setting): Scenario {
    const [leader] = this.#nodes;
    const body = "v".repeat(bytes);
    return { origin: leader?.url ?? "", method: "PUT", path: "/key/new-", query: "", keys: "new", connections, body };
  }

  #processorMs(): number {
    return this.#nodes.reduce((sum, node) => sum + processorMs(node.process.pid), 0);
  }
}

function nameOf(factor: keyof Setting, value: number): string {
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
