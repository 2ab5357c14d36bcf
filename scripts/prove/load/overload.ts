/**
 * @module
 * Experiment: more clients than a node can serve, slow clients, and malformed input.
 */

import { randomInt } from "node:crypto";
import type { Address } from "../../../src/base/address/address.ts";
import { sleep } from "../../../src/base/async/timer.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { burstWithProbe } from "../../stage/load/burst.ts";
import { Load } from "../../stage/load/load.ts";
import { type LoadReport, now } from "../../stage/load/load-protocol.ts";
import type { LoadTool } from "../../stage/load/scenario.ts";
import { findLoadTool } from "../../stage/load/wrk.ts";
import { MemoryWatch } from "../../stage/memory-watch.ts";
import { quantileBetween, readHistogram } from "../../stage/metrics.ts";
import { Random } from "../../stage/random.ts";
import { leaderOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { formatCount, formatMs, median } from "../../stage/table.ts";
import { type Check, check, type Experiment, none, note, same, withinMs } from "../experiment.ts";
import { BadClients } from "./bad-clients.ts";
import { type SendReport, sendFrames, sendRequests } from "./malformed.ts";

const connectionCounts = [64, 256, 2_560] as const;
const warmMs = 2_000;
const countedMs = 5_000;
const loadValueBytes = 256;
const shareOfPeakMin = 0.8;
const badClientsEach = 200;
const shareBesideBadMin = 0.5;
const memoryMaxMiB = 1_024;
const burstValueBytes = 64 * 1024;
const besideBurstMsMax = 1_000;
const besideBurstLongestMsMax = 3_000;
const requestCount = 1_000;
const frameCount = 10_000;
const threadMsMax = 50;
const responseMsMax = 1_000;

export const overload: Experiment = {
  name: "overload",
  claim:
    "Too many clients, slow clients and malformed requests only cost throughput: no election, bounded memory, no hanging request.",
  does:
    `Three nodes; ${connectionCounts.map(formatCount).join(", ")} connections that write in a closed loop; ${formatCount(2_560)} writes of ` +
    `${burstValueBytes / 1024} KiB at one node at once; ${badClientsEach} each of clients that read nothing, trickle or are mute; ` +
    `${formatCount(requestCount)} malformed requests and ${formatCount(frameCount)} malformed frames of peers.`,
  async run(stage: Stage) {
    const nodes = await stage.cluster(3);
    const memory = new MemoryWatch(nodes);
    const leader = await leaderOf(nodes);
    const before = await leader.status();
    if (before === null) throw new Error("the leader does not respond");
    const phases: readonly (readonly [string, () => Promise<readonly Check[]>])[] = [
      ["connections", async () => throughputChecks(nodes, await findLoadTool(stage.directory))],
      ["burst", () => burstChecks(leader)],
      ["bad clients", () => badClientChecks(nodes)],
      ["malformed input", () => malformedChecks(nodes)],
    ];
    const checks: Check[] = [];
    for (const [phase, run] of phases) {
      stage.log(phase);
      memory.phase = phase;
      checks.push(...(await run()));
    }
    const after = await leader.status();
    memory.stop();
    return [
      ...checks,
      same("term and role of the leader all the while", `${before.term} leader`, `${after?.term} ${after?.role}`),
      ...nodes.map((node) => memoryCheck(node, memory)),
    ];
  },
};

interface Loaded {
  readonly report: LoadReport;
  readonly from: number;
}

async function loadWith(
  nodes: readonly StagedNode[],
  writers: number,
  meanwhile?: () => Promise<void>,
): Promise<Loaded> {
  const load = new Load(nodes, { writers, prefix: `load-${now()}` });
  await sleep(warmMs);
  const from = now();
  await Promise.all([sleep(countedMs), meanwhile?.()]);
  return { report: await load.stop(), from };
}

/** Acknowledged writes per second, after the warm-up. */
function rateOf({ report, from }: Loaded): number {
  return report.ackedAt.filter((at) => at >= from && at < from + countedMs).length / (countedMs / 1_000);
}

/** Uses one load process per node. Otherwise the client would be the bottleneck. */
async function throughputChecks(nodes: readonly StagedNode[], tool: LoadTool): Promise<readonly Check[]> {
  const rates: number[] = [];
  let failed = 0;
  for (const [run, connections] of connectionCounts.entries()) {
    await writeWith(tool, nodes, connections, 2 * run, warmMs / 1_000);
    const written = await writeWith(tool, nodes, connections, 2 * run + 1, countedMs / 1_000);
    rates.push(written.perSecond);
    failed += written.failed;
  }
  const peak = Math.max(...rates);
  const last = rates.at(-1) ?? 0;
  const measured = rates.map((rate, at) => `${formatCount(rate)}/s with ${connectionCounts[at]}`).join(", ");
  const wanted = `>= ${shareOfPeakMin} of the peak with ${connectionCounts.at(-1)}`;
  return [
    check(
      `writes by connections (${tool.name})`,
      wanted,
      `${measured}: ${(last / peak).toFixed(2)}`,
      last >= shareOfPeakMin * peak,
    ),
    none("not acknowledged among them", failed),
  ];
}

/** Spreads the connections over the nodes. Every write uses a new key. */
async function writeWith(
  tool: LoadTool,
  nodes: readonly StagedNode[],
  connections: number,
  run: number,
  seconds: number,
): Promise<{ readonly perSecond: number; readonly failed: number }> {
  const shares = await Promise.all(
    nodes.map(({ url: origin }, at) => {
      const share = Math.ceil(connections / nodes.length);
      const body = "x".repeat(loadValueBytes);
      const path = `/key/load-${at}-`;
      return tool.measure(
        { origin, method: "PUT", path, query: "", keys: "new", connections: share, body },
        run,
        seconds,
      );
    }),
  );
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);
  return { perSecond: sum(shares.map((share) => share.perSecond)), failed: sum(shares.map((share) => share.failed)) };
}

async function burstChecks(leader: StagedNode): Promise<readonly Check[]> {
  const { report, latenciesMs } = await burstWithProbe({ url: leader.url, count: 2_560, valueBytes: burstValueBytes });
  const { acknowledged, rejected, unexpected, example } = report;
  const middle = median(latenciesMs);
  const what = `${formatCount(2_560)} writes of ${burstValueBytes / 1024} KiB at once`;
  return [
    check(
      `${what}: acknowledged / rejected`,
      "some / some",
      `${acknowledged} / ${rejected}`,
      acknowledged > 0 && rejected > 0,
    ),
    none(`${what}: neither that nor 503 with Retry-After`, unexpected, example),
    check(
      "one more client meanwhile: latency of any response, median and longest",
      `<= ${formatMs(besideBurstMsMax)}, <= ${formatMs(besideBurstLongestMsMax)}`,
      `${formatMs(middle)}, ${formatMs(Math.max(...latenciesMs))} of ${latenciesMs.length}`,
      middle <= besideBurstMsMax && Math.max(...latenciesMs) <= besideBurstLongestMsMax,
    ),
  ];
}

async function badClientChecks(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  const usual = rateOf(await loadWith(nodes, connectionCounts[0]));
  const [first] = nodes;
  await fetch(`${first?.url}/key/large`, { method: "PUT", body: "x".repeat(1_000_000) });
  const bad = new BadClients(
    nodes.map(({ url }) => addressOf(url)),
    badClientsEach,
    "/key/large",
  );
  try {
    const loaded = await loadWith(nodes, connectionCounts[0]);
    const rate = rateOf(loaded);
    const { rejected, unknown } = loaded.report;
    return [
      check(
        `beside ${3 * badClientsEach} bad clients: writes`,
        `>= ${shareBesideBadMin} of the usual ${formatCount(usual)}/s`,
        `${formatCount(rate)}/s`,
        rate >= shareBesideBadMin * usual,
      ),
      none("rejected or unknown among them", rejected + unknown),
    ];
  } finally {
    bad.close();
  }
}

async function malformedChecks(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  const seed = Number(process.env["BALSA_FUZZ_SEED"] ?? randomInt(1, 2 ** 31));
  const usual = await longestDuring(nodes, async () => {
    await loadWith(nodes, 16);
  });
  const sent: SendReport[] = [];
  let loaded: Loaded | undefined;
  const disturbed = await longestDuring(nodes, async () => {
    loaded = await loadWith(nodes, 16, async () => void sent.push(...(await sendMalformed(nodes, seed))));
  });
  const report = loaded?.report;
  const slowest = Math.max(...Array.from(report?.sentAt ?? [], (sentAt, at) => (report?.ackedAt[at] ?? 0) - sentAt));
  const failed = (report?.rejected ?? 0) + (report?.unknown ?? 0);
  return [
    note("seed of the malformed input (BALSA_FUZZ_SEED)", String(seed)),
    ...sent.map((one, at) => {
      const what = `malformed ${at === 0 ? "requests" : "frames"}: left hanging`;
      return check(
        what,
        "0",
        `${one.hanging} of ${formatCount(one.count)}, longest ${formatMs(one.longestMs)}`,
        one.hanging === 0,
      );
    }),
    same("nodes that still run", String(nodes.length), String(nodes.filter((node) => node.process.running).length)),
    withinMs("writes during malformed input: longest", responseMsMax, slowest),
    none("writes during malformed input: rejected or unknown", failed),
    check(
      "longest delay of a thread but the log's, without and with malformed input",
      `<= ${threadMsMax} ms more`,
      `${formatMs(usual.delayMs)}, ${formatMs(disturbed.delayMs)}`,
      disturbed.delayMs <= usual.delayMs + threadMsMax,
    ),
    check(
      "longest sync, and longest delay of the log's thread, with malformed input",
      `<= ${threadMsMax} ms more`,
      `${formatMs(disturbed.syncMs)}, ${formatMs(disturbed.logDelayMs)}`,
      disturbed.logDelayMs <= disturbed.syncMs + threadMsMax,
    ),
  ];
}

async function sendMalformed(nodes: readonly StagedNode[], seed: number): Promise<readonly SendReport[]> {
  const [target] = nodes;
  if (target === undefined) return [];
  const status = (await (await fetch(`${target.url}/status`)).json()) as {
    clusterId: string;
    members: { id: string; raftAddr: string }[];
  };
  const raftAddr = status.members.find(({ id }) => id === target.id)?.raftAddr ?? "";
  const hello = {
    clusterId: status.clusterId,
    to: target.id,
    incarnation: "stranger",
    purpose: "messages",
    raftAddr: "",
    voteHoldMs: 0,
    clusterVersionMax,
    clusterVersion: 1,
  } as const;
  const [requests, frames] = [new Random(seed), new Random(seed + 1)];
  return [
    await sendRequests(addressOf(target.url), requestCount, requests),
    await sendFrames(addressOf(`tcp://${raftAddr}`), hello, frameCount, frames),
  ];
}

/** On any node, as upper bounds of buckets. */
interface Longest {
  /** The delay of a thread other than the log's. */
  readonly delayMs: number;
  /** The delay of the log's thread, which syncs without yielding. So it is late for as long as the disk is. */
  readonly logDelayMs: number;
  readonly syncMs: number;
}

async function longestDuring(nodes: readonly StagedNode[], work: () => Promise<void>): Promise<Longest> {
  const start = async (name: string, labels?: RegExp): Promise<() => Promise<number>> => {
    const read = () => Promise.all(nodes.map((node) => readHistogram(node.url, name, labels)));
    const before = await read();
    return async () => {
      const added = (await read()).map((after, at) => quantileBetween(before[at] ?? new Map(), after, 1));
      return 1_000 * Math.max(...added.map(({ upperBound }) => upperBound));
    };
  };
  const delay = await start("balsa_event_loop_delay_seconds", /actor="(?!log")/);
  const logDelay = await start("balsa_event_loop_delay_seconds", /actor="log"/);
  const sync = await start("balsa_log_sync_seconds");
  await work();
  return { delayMs: await delay(), logDelayMs: await logDelay(), syncMs: await sync() };
}

function memoryCheck(node: StagedNode, memory: MemoryWatch): Check {
  const { mebibytes, phase } = memory.peak(node);
  return check(
    `most memory that ${node.id} held`,
    `<= ${memoryMaxMiB} MiB`,
    `${mebibytes} MiB (${phase})`,
    mebibytes > 0 && mebibytes <= memoryMaxMiB,
  );
}

function addressOf(url: string): Address {
  const { hostname, port } = new URL(url);
  return { host: hostname, port: Number(port) };
}
