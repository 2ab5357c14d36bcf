/**
 * @module
 * Experiment: stalls single actors and pauses entire nodes, while the rest keeps running.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { Load, resumedAfter } from "../../stage/load/load.ts";
import { type LoadReport, now } from "../../stage/load/load-protocol.ts";
import { RegisterWatch } from "../../stage/load/register-watch.ts";
import {
  agreedTerm,
  applies,
  leaderOf,
  newestCommit,
  newestTerm,
  rolesOf,
  type Stage,
  type StagedNode,
  until,
} from "../../stage/stage.ts";
import { formatMs } from "../../stage/table.ts";
import { atMost, type Check, check, type Experiment, withinMs } from "../experiment.ts";
import { lossChecks, staleReadCheck } from "./load-checks.ts";

const stallMs = 10_000;
const sharedStallMs = 5_000;
const moveMsMax = 3_000;
const giveUpMs = 15_000;
const pauses = 20;
const pauseMsMin = 500;
const pauseMsMax = 10_000;

export const stalls: Experiment = {
  name: "stalls",
  claim:
    "A leader whose disk hangs gives up leadership within 3 s. A paused node serves no stale read and disturbs no leader.",
  does:
    `Three nodes under load; the leader's log stalls for ${formatMs(stallMs)}, then its store; then the logs of all for ` +
    `${formatMs(sharedStallMs)}; then ${pauses} times SIGSTOP of the leader or a follower for ${formatMs(pauseMsMin)} to ${formatMs(pauseMsMax)}, ` +
    "with linearizable reads on every node all the while; then every acknowledged write is read on each node by itself.",
  async run(stage: Stage) {
    const nodes = await stage.cluster(3);
    const load = new Load(nodes, { writers: 9, prefix: "stall", writePauseMs: 20 });
    return await runStalls(nodes, load);
  },
};

async function runStalls(nodes: readonly StagedNode[], load: Load): Promise<readonly Check[]> {
  const register = new RegisterWatch(nodes);
  const log = await stallLeader(nodes, "log");
  const store = await stallLeader(nodes, "store");
  const shared = await stallAllLogs(nodes, load);
  const paused: Paused[] = [];
  for (let time = 0; time < pauses; time++) paused.push(await pauseOne(nodes, time));
  const [report, reads] = [await load.stop(), await register.stop()];
  return [
    ...log,
    ...store,
    ...shared,
    ...pauseChecks(paused, report),
    staleReadCheck(reads),
    ...(await lossChecks(nodes, report)),
  ];
}

async function stallLeader(nodes: readonly StagedNode[], actor: "log" | "store"): Promise<readonly Check[]> {
  const leader = await leaderOf(nodes);
  const others = nodes.filter((node) => node !== leader);
  const stalledAt = now();
  leader.log(`the leader's ${actor} stalls`);
  leader.process.stall(actor, stallMs);
  const moved = await until(giveUpMs, async () => {
    const views = await Promise.all(others.map((node) => node.status()));
    return views.some((view) => view?.role === "leader") ? now() - stalledAt : undefined;
  });
  await sleep(Math.max(0, stallMs - (now() - stalledAt)));
  const resumedAt = now();
  const hasCaughtUp = await applies(leader, await newestCommit(others), giveUpMs);
  const caughtUp = hasCaughtUp ? now() - resumedAt : Number.POSITIVE_INFINITY;
  return [
    withinMs(`the leader's ${actor} stalls: another leads after`, moveMsMax, moved ?? Number.POSITIVE_INFINITY),
    withinMs(`the leader's ${actor} resumes: it has caught up after`, giveUpMs, caughtUp),
  ];
}

async function stallAllLogs(nodes: readonly StagedNode[], load: Load): Promise<readonly Check[]> {
  await leaderOf(nodes);
  const before = await newestTerm(nodes);
  const stalledAt = now();
  nodes[0]?.log("all logs stall");
  for (const node of nodes) node.process.stall("log", sharedStallMs);
  await sleep(sharedStallMs);
  const resumed = await load.writesAfter(stalledAt + sharedStallMs, giveUpMs);
  await leaderOf(nodes);
  const terms = (await newestTerm(nodes)) - before;
  return [
    atMost("all logs stall: terms that it took", 1, terms),
    check("all logs go on: writes are acknowledged", "yes", resumed ? "yes" : "no", resumed),
  ];
}

interface Paused {
  readonly ofLeader: boolean;
  readonly milliseconds: number;
  readonly at: number;
  readonly wokenAt: number;
  /** Terms that passed until all nodes agreed on a leader again. */
  readonly terms: number;
  readonly agreedMs: number;
}

/**
 * Pauses the leader and a follower alternately. Durations are spread logarithmically, with long and short ones mixed.
 */
async function pauseOne(nodes: readonly StagedNode[], time: number): Promise<Paused> {
  const [leader, follower] = await rolesOf(nodes);
  const ofLeader = time % 2 === 0;
  const node = ofLeader ? leader : follower;
  const share = ((time * 7) % pauses) / (pauses - 1);
  const milliseconds = pauseMsMin * (pauseMsMax / pauseMsMin) ** share;
  const before = await newestTerm(nodes);
  const at = now();
  node.log(`${node.id} is paused for ${formatMs(milliseconds)}`);
  await node.pause(milliseconds);
  const wokenAt = now();
  const terms = (await agreedTerm(nodes, giveUpMs)) - before;
  return { ofLeader, milliseconds, at, wokenAt, terms, agreedMs: now() - wokenAt };
}

function pauseChecks(paused: readonly Paused[], report: LoadReport): readonly Check[] {
  const ofLeader = paused.filter((one) => one.ofLeader);
  const ofFollower = paused.filter((one) => !one.ofLeader);
  const gaps = (of: readonly Paused[]): number => Math.max(...of.map(({ at }) => resumedAfter(at, report)));
  const most = (of: readonly Paused[]): number => Math.max(...of.map(({ terms }) => terms));
  const lengths = paused.map(({ milliseconds }) => milliseconds);
  const range = `${formatMs(Math.min(...lengths))} to ${formatMs(Math.max(...lengths))}`;
  return [
    { what: "pauses", wanted: String(pauses), measured: `${paused.length}, ${range}`, holds: paused.length === pauses },
    withinMs("the leader paused: writes again after, longest", moveMsMax, gaps(ofLeader)),
    withinMs("a follower paused: writes again after, longest", moveMsMax, gaps(ofFollower)),
    atMost("the leader paused: terms that it took, most", 2, most(ofLeader)),
    atMost("a follower paused: terms that it took, most", 1, most(ofFollower)),
    withinMs(
      "awake again: all agree on a leader after, longest",
      moveMsMax,
      Math.max(...paused.map((one) => one.agreedMs)),
    ),
  ];
}
