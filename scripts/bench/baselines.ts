/**
 * @module
 * Benchmarks three nodes against two baselines on the same machine: a bare `node:http` server and etcd. A machine's
 * speed varies from second to second, so each figure is divided by the baseline measured right next to it, and only
 * these ratios count. No result makes the run fail.
 */

import { readFileSync } from "node:fs";
import { cpus } from "node:os";
import { startBareServer } from "../stage/hello.ts";
import { connections, type LoadTool, type Measurement, type Scenario } from "../stage/load/scenario.ts";
import type { LogProgress } from "../stage/progress-log.ts";
import { rolesOf, type Stage, type StagedNode } from "../stage/stage.ts";
import { formatCount, median, renderTable } from "../stage/table.ts";
import type { Comparison } from "./comparison.ts";
import { startEtcd } from "./etcd.ts";
import {
  isPut,
  prefill,
  putWarmUpSeconds,
  type Target,
  targetsAt,
  value,
  valueBytes,
  warmUpOf,
  warmUpSeconds,
} from "./target.ts";

const rounds = 4;
const seconds = 1;
const bareServerName = "bare node:http";
const etcdName = "etcd, JSON gateway: put, new keys";

interface Targets {
  readonly hello: Scenario;
  readonly etcd: Scenario | null;
  readonly ours: readonly Target[];
}

/** One measurement, with the throughput of the baselines right before and after it. */
interface Compared extends Measurement {
  readonly barePerSecond: number;
  /** Measured only for puts, and only if etcd is installed. */
  readonly etcdPerSecond: number | null;
}

export async function benchBaselines(stage: Stage, tool: LoadTool): Promise<Comparison> {
  const hello = await startBareServer(stage);
  const nodes = await stage.cluster(3);
  const [leader, follower] = await rolesOf(nodes);
  stage.log("filling the store");
  await prefill(leader.url);
  const etcd = await startEtcd(stage);
  process.stdout.write(
    `${tool.name}, ${connections} connections, ${valueBytes} bytes, ${cpus().length} cores, Node ${process.version}, ` +
      `${rounds} rounds of ${seconds} s each after ${warmUpSeconds} s of warming up, puts ${putWarmUpSeconds} s${etcd === null ? ", no etcd on the path" : `, etcd ${etcd.version}`}\n`,
  );
  const targets = targetsOf(hello, leader.url, follower.url, etcd?.leader);
  return { text: report(targets.ours, await measureAll(tool, targets, stage.log), memoryOf(nodes)), holds: true };
}

function targetsOf(hello: string, leader: string, follower: string, etcd: string | undefined): Targets {
  // Any sixteen base64 characters decode to twelve bytes. The number makes the key unique.
  const body = JSON.stringify({ key: "bench/@", value: Buffer.from(value).toString("base64") }).replace(
    "bench/",
    "Bnch",
  );
  return {
    hello: { origin: hello, method: "GET", path: "/", query: "", keys: "none", body: "" },
    etcd:
      etcd === undefined ? null : { origin: etcd, method: "POST", path: "/v3/kv/put", query: "", keys: "new", body },
    ours: targetsAt({ leader, follower }),
  };
}

/** Returns one measurement per round for each target. */
async function measureAll(
  tool: LoadTool,
  { hello, etcd, ours }: Targets,
  log: LogProgress,
): Promise<ReadonlyMap<string, readonly Compared[]>> {
  const results = new Map<string, Compared[]>(ours.map(({ name }) => [name, []]));
  for (const { name, scenario } of ours) {
    log(`warming up: ${name}, ${warmUpOf(scenario)} s`);
    await tool.measure(scenario, 0, warmUpOf(scenario));
  }
  if (etcd !== null) await tool.measure(etcd, 0, warmUpSeconds);
  await tool.measure(hello, 0, warmUpSeconds);
  let run = 0;
  const perSecond = async (scenario: Scenario): Promise<number> =>
    (await tool.measure(scenario, ++run, seconds)).perSecond;
  for (let round = 0; round < rounds; round++) {
    log(`measuring: round ${round + 1} of ${rounds}`);
    for (const { name, scenario } of ours) {
      const barePerSecond = await perSecond(hello);
      const measured = await tool.measure(scenario, ++run, seconds);
      const etcdPerSecond = etcd === null || !isPut(scenario) ? null : await perSecond(etcd);
      results.get(name)?.push({ ...measured, barePerSecond, etcdPerSecond });
    }
  }
  return results;
}

function report(targets: readonly Target[], results: ReadonlyMap<string, readonly Compared[]>, memory: string): string {
  const rows = [["", "per second", "p50 ms", "p99 ms", "failed", "× node:http", "good", "× etcd"]];
  const short: string[] = [];
  const all = [...results.values()].flat();
  const addBaseline = (name: string, rates: readonly number[]): void => {
    if (rates.length > 0) rows.push([name, formatCount(median(rates)), "", "", "", "", "", ""]);
  };
  addBaseline(
    bareServerName,
    all.map((one) => one.barePerSecond),
  );
  addBaseline(
    etcdName,
    all.flatMap((one) => one.etcdPerSecond ?? []),
  );
  for (const [name, measured] of results) {
    const toBare = spreadOf(measured.map((one) => one.perSecond / one.barePerSecond));
    const besideEtcd = measured.flatMap((one) => (one.etcdPerSecond === null ? [] : one.perSecond / one.etcdPerSecond));
    const toEtcd = besideEtcd.length === 0 ? "" : spreadOf(besideEtcd);
    rows.push([
      name,
      formatCount(median(measured.map((one) => one.perSecond))),
      median(measured.map((one) => one.p50Ms)).toFixed(2),
      median(measured.map((one) => one.p99Ms)).toFixed(2),
      String(measured.reduce((sum, one) => sum + one.failed, 0)),
      toBare,
      `from ${targets.find((target) => target.name === name)?.good ?? "?"}`,
      toEtcd,
    ]);
    short.push(`${name} ${toBare}${toEtcd === "" ? "" : `, ${toEtcd} etcd`}`);
  }
  const notes = [
    `  resident memory of the nodes afterwards: ${memory}`,
    "  good: what a quiet machine with two cores reaches; × etcd is good from 1; failed has to be 0",
    "",
    `- × bare \`node:http\`, median of ${rounds} (least–most): ${short.join("; ")}.`,
  ];
  return `${renderTable(rows)}${notes.join("\n")}\n`;
}

/** The median of the ratios, with their minimum and maximum. */
function spreadOf(ratios: readonly number[]): string {
  return `${median(ratios).toFixed(2)} (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})`;
}

/** Resident memory, on Linux only. */
function memoryOf(nodes: readonly StagedNode[]): string {
  try {
    const kibibytes = nodes.map(
      (node) => /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${node.process.pid}/status`, "utf8"))?.[1],
    );
    return kibibytes.map((text) => `${Math.round(Number(text) / 1024)} MiB`).join(", ");
  } catch {
    return "not known on this system";
  }
}
