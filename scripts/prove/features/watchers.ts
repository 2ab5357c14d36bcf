/**
 * @module
 * Experiment: ten thousand watches of keys that do not change, on one of two followers that apply the same writes.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { IdleWatches } from "../../stage/load/idle-watches.ts";
import { Load } from "../../stage/load/load.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { processorMs } from "../../stage/machine-load.ts";
import { MemoryWatch } from "../../stage/memory-watch.ts";
import { eventually, rolesOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { type Check, check, type Experiment, none, note } from "../experiment.ts";

const watches = 9_999;
const writers = 8;
const writePauseMs = 5;
const settleMs = 2_000;
/** Idle and write periods alternate, so that other load on the machine affects both. */
const periodMs = 3_000;
const periods = 3;
const costRatioMax = 1.3;

export const watchers: Experiment = {
  name: "watchers",
  claim: "Ten thousand watches on a node cost only those whose keys change.",
  does:
    `Three nodes; ${writers} clients put at the leader, and one watch on each follower sees every put. One follower has ${formatCount(watches)} watches of other ` +
    "keys and ranges beside it, then the other: what a put costs each of them is compared, the same puts at the same time.",
  async run(stage: Stage) {
    const [leader, one, other] = await rolesOf(await stage.cluster(3));
    const rounds = [await round(leader, one, other), await round(leader, other, one)];
    return checksOf(rounds);
  },
};

interface Round {
  /** CPU time per put in microseconds, minus the node's idle CPU time. */
  readonly watchedUs: number;
  readonly unwatchedUs: number;
  /** Idle CPU time, in milliseconds per second. */
  readonly watchedIdleMs: number;
  readonly unwatchedIdleMs: number;
  readonly puts: number;
  readonly grownMiB: number;
  /** Events received by the two watches on the written keys. */
  readonly seen: readonly number[];
  /** Events received by the idle watches. */
  readonly strayEvents: number;
}

async function round(leader: StagedNode, watched: StagedNode, unwatched: StagedNode): Promise<Round> {
  const memory = new MemoryWatch([watched]);
  const idle = new IdleWatches(watched.url);
  const seeing = [new IdleWatches(watched.url), new IdleWatches(unwatched.url)];
  const prefix = `put-${watched.id}/`;
  try {
    leader.log(`opening ${watches} watches at ${watched.id}`);
    for (const each of seeing) await each.open([`prefix=${prefix}`]);
    await idle.open(Array.from({ length: watches }, (_, number) => queryOf(number)));
    await sleep(settleMs);
    leader.log(`measuring: ${periods} times idle, then writing`);
    const used = { writing: [0, 0], idle: [0, 0] };
    let puts = 0;
    for (let period = 0; period < periods; period++) {
      used.idle = sum(used.idle, await usedBy([watched, unwatched], () => sleep(periodMs)));
      const writing = usedBy([watched, unwatched], async () => {
        puts += await putFor(leader, `${prefix}${period}-`);
      });
      used.writing = sum(used.writing, await writing);
    }
    await eventually(settleMs, () => seeing.every(({ events }) => events >= puts));
    const perPut = used.writing.map((ms, at) => ((ms - (used.idle[at] ?? 0)) * 1_000) / puts);
    const perSecond = used.idle.map((ms) => (ms * 1_000) / (periods * periodMs));
    return {
      watchedUs: perPut[0] ?? Number.NaN,
      unwatchedUs: perPut[1] ?? Number.NaN,
      watchedIdleMs: perSecond[0] ?? Number.NaN,
      unwatchedIdleMs: perSecond[1] ?? Number.NaN,
      puts,
      grownMiB: memory.grownMiB(watched).own,
      seen: seeing.map(({ events }) => events),
      strayEvents: idle.events,
    };
  } finally {
    memory.stop();
    for (const each of [idle, ...seeing]) each.close();
  }
}

/** Half of them watch a key, half a range; those overlap each other. */
function queryOf(number: number): string {
  const name = String(number).padStart(5, "0");
  return number % 2 === 0 ? `key=idle/${name}` : `start=idle/${name}&end=idle/${name}~`;
}

/** Returns the number of acknowledged puts. */
async function putFor(leader: StagedNode, prefix: string): Promise<number> {
  const load = new Load([leader], { writers, prefix, writePauseMs });
  await load.writesAfter(now(), periodMs);
  await sleep(periodMs);
  return (await load.stop()).ackedAt.length;
}

async function usedBy(nodes: readonly StagedNode[], work: () => Promise<unknown>): Promise<number[]> {
  const before = nodes.map((node) => processorMs(node.process.pid));
  await work();
  return nodes.map((node, at) => processorMs(node.process.pid) - (before[at] ?? 0));
}

function sum(one: readonly number[], other: readonly number[]): number[] {
  return one.map((value, at) => value + (other[at] ?? 0));
}

function checksOf(rounds: readonly Round[]): readonly Check[] {
  const mean = (of: (each: Round) => number): number =>
    rounds.reduce((total, each) => total + of(each), 0) / rounds.length;
  const [watchedUs, unwatchedUs] = [mean((each) => each.watchedUs), mean((each) => each.unwatchedUs)];
  const puts = rounds.map((each) => each.puts);
  const ratio = watchedUs / unwatchedUs;
  const given = rounds.map(({ seen }) => seen.join(" and ")).join("; ");
  const complete = rounds.every((each) => each.puts > 0 && each.seen.every((events) => events === each.puts));
  const strayEvents = rounds.reduce((total, each) => total + each.strayEvents, 0);
  return [
    check(
      "puts in the two rounds; events received by their watches",
      "the same",
      `${puts.join("; ")}: ${given}`,
      complete,
    ),
    none("events received by watches of other keys", strayEvents),
    check(
      "processor time of a put at a follower, with and without them",
      `<= ${costRatioMax} times`,
      `${watchedUs.toFixed(0)} µs, ${unwatchedUs.toFixed(0)} µs: ${ratio.toFixed(2)}`,
      ratio <= costRatioMax,
    ),
    note(
      "processor time a second when nothing is written (a keep-alive every 10 s)",
      `${mean((each) => each.watchedIdleMs).toFixed(0)} ms, ${mean((each) => each.unwatchedIdleMs).toFixed(0)} ms`,
    ),
    note(
      "memory of a watch, its connection included",
      `${((mean((each) => each.grownMiB) * 1024) / watches).toFixed(0)} KiB`,
    ),
  ];
}
