/**
 * @module
 * Experiment: a cache group over a slow origin, with a stampede on one missing key and a frozen owner.
 */

import { startBareServer } from "../../stage/hello.ts";
import { getCrowd } from "../../stage/load/get-crowd.ts";
import type { Scenario } from "../../stage/load/scenario.ts";
import { findLoadTool } from "../../stage/load/wrk.ts";
import { eventually, localSpecs, type Stage, type StagedNode, until } from "../../stage/stage.ts";
import { formatCount, formatMs, median } from "../../stage/table.ts";
import { type Check, type Experiment, withinMs } from "../experiment.ts";
import { type CachedOrigin, startOrigin } from "./cached-origin.ts";

const valueBytes = 256;
const rounds = 9;
const roundSeconds = 1;
const warmUpSeconds = 3;
const stampedeSize = 10_000;
const stampedeMsMax = 60_000;
const keysWhileFrozen = 300;
/** An owner is skipped after a second without a ping. The origin responds immediately. */
const frozenMsMax = 2_000;

export const cache: Experiment = {
  name: "cache",
  claim: "A missing key is loaded once, however many request it, and no dead owner is waited for.",
  does:
    `Three nodes with a cache group over an HTTP server; a cached value under load in turn with a bare node:http server; ` +
    `${formatCount(stampedeSize)} requests at once for one missing key; then SIGSTOP of a node that owns a third of the keys.`,
  async run(stage: Stage) {
    const origin = await startOrigin(stage, valueBytes);
    const hello = await startBareServer(stage);
    const nodes = await stage.clusterAt(await localSpecs(3, ["--cache-origin", origin.url]));
    await makeGroup(nodes, origin.url);
    return [
      await compareSpeed(stage, hello, nodes),
      ...(await stampede(stage, origin, nodes)),
      ...(await freezeOwner(nodes)),
    ];
  },
};

/** Resolves when all nodes have the group. */
async function makeGroup(nodes: readonly StagedNode[], url: string): Promise<void> {
  const body = JSON.stringify({ timeout: "60s", source: { origin: { url } } });
  const put = (): Promise<Response> => fetch(`${nodes[0]?.url}/cache/g`, { method: "PUT", body });
  if (!(await eventually(30_000, async () => (await put()).status === 201)))
    throw new Error("the cluster has not made the cache group");
  for (const node of nodes) await eventually(10_000, async () => (await countsOf(node)) !== null);
}

interface Counts {
  readonly misses: number;
  readonly loads: number;
  readonly peerErrors: number;
}

async function countsOf(node: StagedNode): Promise<Counts | null> {
  const response = await fetch(`${node.url}/cache/g`);
  return response.status === 200 ? ((await response.json()) as Counts) : null;
}

/** Alternates with the baseline, because a machine's speed varies from second to second. */
async function compareSpeed(stage: Stage, hello: string, nodes: readonly StagedNode[]): Promise<Check> {
  const tool = await findLoadTool(stage.directory);
  const plain = { method: "GET", query: "", keys: "none", body: "" } as const;
  const bare: Scenario = { ...plain, origin: hello, path: "/" };
  const node = await ownerOf("/_geecache/g/hot", nodes);
  const cached: Scenario = { ...plain, origin: node.url, path: "/_geecache/g/hot" };
  stage.log("warming up");
  for (const scenario of [bare, cached]) await tool.measure(scenario, 0, warmUpSeconds);
  const ratios: number[] = [];
  let failed = 0;
  for (let round = 1; round <= rounds; round++) {
    stage.log(`measuring a cached read: round ${round} of ${rounds}`);
    const baseline = await tool.measure(bare, round, roundSeconds);
    const ours = await tool.measure(cached, round, roundSeconds);
    ratios.push(ours.perSecond / baseline.perSecond);
    failed += ours.failed;
  }
  const ratio = median(ratios);
  return {
    what: `cached reads a second × bare node:http, median of ${rounds}`,
    wanted: "none failed",
    measured: `${ratio.toFixed(2)} (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}), ${failed} failed`,
    holds: failed === 0,
  };
}

/** Finds the owner of an uncached key by checking which node loads it. */
async function ownerOf(path: string, nodes: readonly StagedNode[]): Promise<StagedNode> {
  const before = await Promise.all(nodes.map(countsOf));
  const [first] = nodes;
  if (first === undefined) throw new Error("there are no nodes");
  await fetch(`${first.url}${path}`);
  const after = await Promise.all(nodes.map(countsOf));
  return nodes.find((_, at) => (after[at]?.loads ?? 0) > (before[at]?.loads ?? 0)) ?? first;
}

/** The origin holds its response until all requests are waiting. */
async function stampede(stage: Stage, origin: CachedOrigin, nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  const [node] = nodes;
  if (node === undefined) return [];
  stage.log(`${formatCount(stampedeSize)} requests for one missing key`);
  const before = (await countsOf(node))?.misses ?? 0;
  const done = getCrowd(`${node.url}/_geecache/g/missing`, stampedeSize, stampedeMsMax);
  const allWaiting = until(stampedeMsMax / 2, async () => {
    const misses = ((await countsOf(node))?.misses ?? 0) - before;
    return misses >= stampedeSize ? misses : undefined;
  });
  const waiting = await origin.holdDuring(allWaiting);
  const report = await done;
  const loads = origin.requestCounts.get("/missing") ?? 0;
  return [
    {
      what: `loads of a missing key for ${formatCount(stampedeSize)} requests at once`,
      wanted: "1",
      measured: `${loads}, while ${waiting === undefined ? "fewer" : formatCount(waiting)} waited`,
      holds: loads === 1 && waiting === stampedeSize,
    },
    {
      what: "of these succeeded, all with the same value",
      wanted: formatCount(stampedeSize),
      measured: `${formatCount(report.succeeded)}${report.example === null ? "" : ` (${report.example})`}`,
      holds: report.succeeded === stampedeSize && report.values === 1,
    },
  ];
}

async function freezeOwner(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  const [node, , frozen] = nodes;
  if (node === undefined || frozen === undefined) return [];
  frozen.log(`SIGSTOP of ${frozen.id}`);
  frozen.process.signal("SIGSTOP");
  try {
    const tookMs: number[] = [];
    let failed = 0;
    for (let key = 0; key < keysWhileFrozen; key++) {
      const sentAtMs = performance.now();
      const { status } = await fetch(`${node.url}/_geecache/g/frozen-${key}`);
      tookMs.push(performance.now() - sentAtMs);
      if (status !== 200) failed++;
    }
    const peerErrors = (await countsOf(node))?.peerErrors ?? 0;
    const longestMs = Math.max(...tookMs);
    return [
      {
        what: `longest of ${keysWhileFrozen} reads while an owner of a third of them is frozen`,
        wanted: `<= ${formatMs(frozenMsMax)}, none failed`,
        measured: `${formatMs(longestMs)}, ${failed} failed`,
        holds: longestMs <= frozenMsMax && failed === 0 && peerErrors > 0,
      },
      withinMs("median of these reads", 50, median(tookMs)),
    ];
  } finally {
    frozen.process.signal("SIGCONT");
  }
}
