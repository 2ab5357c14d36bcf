/**
 * @module
 * Injects faults into real processes, one at a time and cycling through all kinds: kill -9 with restart, pauses,
 * partitions.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import type { Recorded } from "../../history/json-lines.ts";
import { FairPicker, Random } from "../../stage/random.ts";
import { leaderOf, type StagedNode } from "../../stage/stage.ts";
import { leavesMajority, partitionsOf } from "./partitions.ts";
import type { Healing, PeerNetwork } from "./peer-network.ts";

interface Fault {
  readonly name: string;
  /** Whether a majority can still make progress. */
  readonly leavesMajority: boolean;
  /** The minimum and maximum duration. */
  readonly lastsMs: readonly [number, number];
  begin(): Promise<void> | void;
  end(): Promise<void> | void;
}

/** An injected fault, with times from `performance.now()`. */
export interface Injected extends Pick<Fault, "name" | "leavesMajority"> {
  readonly beganAt: number;
  /** Killed nodes are ready again by this time. */
  readonly endedAt: number;
}

const random = new Random(Date.now());
const pick = <T>(from: readonly T[]): T => random.pick(from);

const settleMs = [300, 900] as const;
const killedMs = [200, 1_500] as const;
const pausedMs = [500, 3_000] as const;
const partitionedMs = [1_000, 2_500] as const;

/** Returns the faults in order. Throws if there is no leader within 15 s after one. */
export async function injectFaults(
  nodes: readonly StagedNode[],
  network: PeerNetwork,
  forMs: number,
): Promise<readonly Injected[]> {
  const injected: Injected[] = [];
  const until = performance.now() + forMs;
  const picker = new FairPicker();
  while (performance.now() < until) {
    const faults = faultsOf(nodes, await leaderOf(nodes), network);
    const names = faults.map((fault) => fault.name);
    const name = picker.next(names, random);
    const fault = faults.find((candidate) => candidate.name === name);
    if (fault === undefined) continue;
    const beganAt = performance.now();
    nodes[0]?.log(name);
    await fault.begin();
    await sleep(between(fault.lastsMs));
    await fault.end();
    injected.push({ name, leavesMajority: fault.leavesMajority, beganAt, endedAt: performance.now() });
    await sleep(between(settleMs));
  }
  await leaderOf(nodes);
  return injected;
}

function faultsOf(nodes: readonly StagedNode[], leader: StagedNode, network: PeerNetwork): readonly Fault[] {
  const follower = pick(nodes.filter((node) => node !== leader));
  const ids = nodes.map((node) => node.id);
  const partitions = partitionsOf(ids, leader.id, pick).map(
    ({ name, cut }): Fault => ({
      name: `partition: ${name}`,
      leavesMajority: leavesMajority(ids, cut),
      lastsMs: partitionedMs,
      begin: () => network.cut(cut),
      end: () => network.heal(pick<Healing>(["resume", "reset"])),
    }),
  );
  return [
    kill("kill -9 of the leader", [leader], true),
    kill("kill -9 of a follower", [follower], true),
    kill("kill -9 of all", nodes, false),
    stop("pause of the leader", leader),
    stop("pause of a follower", follower),
    ...partitions,
  ];
}

function kill(name: string, killed: readonly StagedNode[], majority: boolean): Fault {
  return {
    name,
    leavesMajority: majority,
    lastsMs: killedMs,
    begin: async () => {
      await Promise.all(killed.map((node) => node.kill()));
    },
    end: async () => {
      await Promise.all(killed.map((node) => node.start()));
    },
  };
}

function stop(name: string, node: StagedNode): Fault {
  return {
    name,
    leavesMajority: true,
    lastsMs: pausedMs,
    begin: () => node.process.signal("SIGSTOP"),
    end: () => node.process.signal("SIGCONT"),
  };
}

function between([least, most]: readonly [number, number]): number {
  return least + Math.random() * (most - least);
}

/** How long clients could not write after one fault. */
export interface Resumption {
  readonly fault: Injected;
  readonly ms: number;
  /** The next fault began before a write was acknowledged. `ms` ends there: the rest of the wait is that fault's. */
  readonly isCutShort: boolean;
}

/**
 * For each fault, the time until a new write is acknowledged. It counts from the start of a fault that leaves a
 * majority, and from the end of any other. `faults` lists all injected faults in order.
 */
export function resumptionsOf(recorded: readonly Recorded[], faults: readonly Injected[]): readonly Resumption[] {
  const writes = recorded.filter((operation) => operation.do !== "get" && operation.outcome === "ok");
  return faults.map((fault, at) => {
    const since = fault.leavesMajority ? fault.beganAt : fault.endedAt;
    const acknowledged = writes.flatMap(({ from, to }) => (from > since && to !== undefined ? [to] : []));
    const first = acknowledged.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
    const next = faults[at + 1]?.beganAt ?? Number.POSITIVE_INFINITY;
    return { fault, ms: Math.min(first, next) - since, isCutShort: next < first };
  });
}
