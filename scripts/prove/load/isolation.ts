/**
 * @module
 * Experiment: clients cannot disturb consensus, neither by blocking the leader's HTTP thread nor by flooding it.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { Load } from "../../stage/load/load.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { type Histogram, quantileBetween, readHistogram } from "../../stage/metrics.ts";
import { leaderOf, type Stage, type StagedNode, type StatusView } from "../../stage/stage.ts";
import { formatCount, formatMs } from "../../stage/table.ts";
import { type Check, check, type Experiment } from "../experiment.ts";
import { floodWithMessages } from "./message-flood.ts";

const blockMs = 10_000;
const floodMs = 10_000;
const writers = 64;
const readersPerWriter = 8;
const tickMs = 100;
/** An idle leader sends heartbeats every second tick, and one may be a little late. */
const gapMsMax = 3 * tickMs;

interface Snapshot {
  readonly views: readonly (StatusView | null)[];
  readonly histograms: readonly Histogram[];
}

export const isolation: Experiment = {
  name: "isolation",
  claim:
    "Clients cannot disturb consensus: if the leader is blocked or flooded by them, heartbeats go on and there is no election.",
  does:
    `The leader's ingress thread is blocked solid for ${blockMs / 1_000} s; then ${writers} writers with ${readersPerWriter} reading ` +
    `connections each ask the leader as much as they can for ${floodMs / 1_000} s. Then all nodes ` +
    "are flooded with messages that are not durable. Gaps are read from /metrics before and after.",
  async run(stage: Stage) {
    const nodes = await stage.cluster(3);
    const leader = await leaderOf(nodes);
    const before = await snapshot(nodes, leader);
    const blockedMs = await block(leader);
    const between = await snapshot(nodes, leader);
    const flood = await floodLeader(leader);
    const after = await snapshot(nodes, leader);
    leader.log("flooding all nodes with messages");
    const messages = await floodWithMessages(nodes, floodMs);
    const last = await snapshot(nodes, leader);
    return [
      check("ingress blocked for", `>= ${formatMs(blockMs * 0.95)}`, formatMs(blockedMs), blockedMs >= blockMs * 0.95),
      ...gapChecks("blocked", nodes, leader, [before, between]),
      ...termChecks("blocked", nodes, leader, [before, between]),
      flood,
      ...gapChecks("flooded", nodes, leader, [between, after]),
      ...termChecks("flooded", nodes, leader, [between, after]),
      ...messages,
      ...gapChecks("messages", nodes, leader, [after, last]),
      ...termChecks("messages", nodes, leader, [after, last]),
    ];
  },
};

/** Resolves when the leader responds again, with how long it was blocked. */
async function block(leader: StagedNode): Promise<number> {
  const startedAt = now();
  leader.log("blocking the thread that talks to clients");
  leader.process.stall("ingress", blockMs);
  // A fast response means that the thread was not blocked yet.
  for (;;) {
    const sentAt = now();
    await fetch(`${leader.url}/livez`);
    const waitedMs = now() - sentAt;
    if (waitedMs > blockMs / 2) return waitedMs;
    if (now() - startedAt > 2 * blockMs) return 0;
  }
}

async function floodLeader(leader: StagedNode): Promise<Check> {
  const readers = writers * readersPerWriter;
  const load = new Load([leader], { writers, readers, prefix: "isolation" });
  leader.log("flooding the leader with requests");
  await sleep(floodMs);
  const { writer, reads, rejected, unknown, readsFailed } = await load.stop();
  const done = `${formatCount(writer.length)} writes, ${formatCount(reads)} reads`;
  const failed = `${rejected} writes rejected, ${unknown} unknown, ${readsFailed} reads failed`;
  return check("served under the flood", "some", `${done}; ${failed}`, writer.length > 0 && reads > 0);
}

async function snapshot(nodes: readonly StagedNode[], leader: StagedNode): Promise<Snapshot> {
  const [views, histograms] = await Promise.all([
    Promise.all(nodes.map((node) => node.status())),
    Promise.all(nodes.map((node) => readHistogram(node.url, metricOf(node, leader)))),
  ]);
  return { views, histograms };
}

/** The leader measures the heartbeats that it sends, a follower those that it receives. */
function metricOf(node: StagedNode, leader: StagedNode): string {
  return node === leader ? "balsa_heartbeat_gap_seconds" : "balsa_heartbeat_heard_gap_seconds";
}

type Span = readonly [Snapshot, Snapshot];

function gapChecks(phase: string, nodes: readonly StagedNode[], leader: StagedNode, [from, to]: Span): Check[] {
  return nodes.map((node, at) => {
    const gap = quantileBetween(from.histograms[at] ?? new Map(), to.histograms[at] ?? new Map(), 0.999);
    const gapMs = gap.upperBound * 1_000;
    const what = `${phase}: gap between heartbeats ${node === leader ? "sent by" : "received by"} ${node.id}, p99.9`;
    const measured = gap.count === 0 ? "none counted" : `${formatMs(gapMs)} of ${formatCount(gap.count)}`;
    return check(what, `<= ${formatMs(gapMsMax)}`, measured, gapMs <= gapMsMax);
  });
}

function termChecks(phase: string, nodes: readonly StagedNode[], leader: StagedNode, [from, to]: Span): Check[] {
  return nodes.map((node, at) => {
    const [before, after] = [from.views[at], to.views[at]];
    const holds = before?.term !== undefined && before.term === after?.term && after.leaderId === leader.id;
    const wanted = `${before?.term} ${leader.id}`;
    return check(`${phase}: term and leader on ${node.id}`, wanted, `${after?.term} ${after?.leaderId}`, holds);
  });
}
