/**
 * @module
 * The configuration of one seed: cluster size, limits, clients, and the enabled fault classes with their rates. Each
 * class is enabled in half of the seeds, so that no class masks another (swarm testing).
 */

import type { Policy } from "../../../src/raft/types.ts";
import { redoBytesMax } from "../../../src/storage/state/redo-file.ts";
import { Random } from "./random.ts";

export type FaultClass =
  | "delay"
  | "drop"
  | "duplicate"
  | "replay"
  | "reorder"
  | "reset"
  | "clog"
  | "cutNode"
  | "cutLeader"
  | "cutHalves"
  | "cutOneWay"
  | "cutRing"
  | "farNode"
  | "slowDisk"
  | "hungDisk"
  | "failingDisk"
  | "fullDisk"
  | "bitFlip"
  | "oldImage"
  | "kill"
  | "powerCut"
  | "powerCutOfAll"
  | "crashWhileInstalling"
  | "pause"
  | "slowChannels"
  | "stalledActor"
  | "staleCounters"
  | "drift"
  | "clockJump"
  | "churn"
  | "replace"
  | "jointChange"
  | "transfer"
  | "clientCancel";

/** The range of each class's rate: events per simulated second or, for classes that use `hits`, a probability. */
const rates: Readonly<Record<FaultClass, readonly [from: number, to: number]>> = {
  // Network.
  delay: [0.01, 0.5],
  drop: [0.001, 0.2],
  duplicate: [0.001, 0.2],
  replay: [0.001, 0.05],
  reorder: [0.001, 0.3],
  reset: [0.05, 5],
  clog: [0.05, 2],
  cutNode: [0.05, 1],
  cutLeader: [0.1, 1],
  cutHalves: [0.05, 1],
  cutOneWay: [0.05, 1],
  cutRing: [0.02, 0.5],
  farNode: [0.05, 1],
  // Disk.
  slowDisk: [0.01, 0.5],
  hungDisk: [0.02, 0.5],
  failingDisk: [0.01, 0.3],
  fullDisk: [0.01, 0.3],
  bitFlip: [0.02, 0.4],
  oldImage: [0.1, 1],
  // Process.
  kill: [0.05, 1],
  powerCut: [0.05, 1],
  powerCutOfAll: [0.01, 0.2],
  crashWhileInstalling: [0.6, 1],
  pause: [0.05, 1],
  // Between the actors of a node.
  slowChannels: [0.01, 0.5],
  stalledActor: [0.05, 2],
  staleCounters: [0.05, 0.9],
  // Clocks.
  drift: [0.01, 0.3],
  clockJump: [0.02, 0.5],
  // Cluster.
  churn: [0.05, 1],
  replace: [0.1, 1],
  jointChange: [0.02, 0.5],
  transfer: [0.2, 2],
  // Clients.
  clientCancel: [0.01, 0.5],
};

export const faultClasses: readonly FaultClass[] = Object.keys(rates) as FaultClass[];

/** Milliseconds. */
export const tickMs = 100;

/** The maximum clock drift when lease reads are enabled. */
const driftOfLeasesMax = 0.05;

/** Seeds from this one on, up to twice as much, simulate a managed cluster. */
export const managedSeedsFrom: number = 2 ** 31;

export interface Swarm {
  readonly seed: number;
  /** Only a managed cluster has one. */
  readonly policy?: Policy;
  /** The learners that a managed cluster keeps beside five voters. */
  readonly standbysMax?: number;
  /** Voters at the start, from 1 to 7. */
  readonly nodes: number;
  /** The length of the fault phase, in simulated microseconds. */
  readonly faultPhaseUs: number;
  readonly electionTimeoutTicks: number;
  readonly heartbeatTicks: number;
  readonly idleHeartbeatTicks: number;
  readonly preVote: boolean;
  readonly checkQuorum: true | "eachTick";
  readonly snapshotLogBytes: number;
  /** What leaders take a snapshot to cost. 0: they send one only for compacted entries. */
  readonly snapshotCost: number;
  readonly trailingEntries: number;
  readonly trailingBytesMax: number;
  readonly laggardBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly appendBytesMax: number;
  readonly uncommittedBytesMax: number;
  readonly applyingBytesMax: number;
  readonly unappliedBytesMax: number;
  readonly tailBytesMax: number;
  readonly commitNotice: "eager" | "withEntries";
  readonly readConfirmation: "round" | "requester";
  readonly batchEntriesMax: number;
  /** Small values make large commands take many steps. */
  readonly itemsPerStep: number;
  /** The number of leases that are checked and expired together. */
  readonly dueRowsMax: number;
  /** The maximum size of a batch that is acknowledged before LevelDB writes it. */
  readonly redoBytesMax: number;
  /** Small values make commands write their history ahead. */
  readonly heldBytesMax: number | undefined;
  readonly proposalsInFlightMax: number;
  readonly historyBytesMax: number;
  readonly chunkBytesMax: number;
  readonly clients: number;
  readonly keys: number;
  readonly valueBytesMax: number;
  readonly thinkUs: number;
  readonly readShare: number;
  /** Whether leaders serve lease reads. If so, clocks stay within the assumptions of leases. */
  readonly leaseReads: boolean;
  /** Whether nodes are upgraded one by one to a release that supports all cluster versions. */
  readonly isUpgraded: boolean;
  /** The highest cluster version of the release that is upgraded: that of the first release, or a recent one. */
  readonly oldClusterVersion: number;
  /** The fraction of writes with an idempotency key. */
  readonly idempotentShare: number;
  /** The number of clients that hold leases. */
  readonly leaseHolders: number;
  readonly watches: number;
  /** Whether clients write with tokens, which are created and revoked concurrently. */
  readonly tokens: boolean;
  /** Whether puts have expiries. The leader's scan then lags, as behind a backlog, and some wall clocks are wrong. */
  readonly expiries: boolean;
  /** The extra latency of each state write on one machine, during the fault phase. */
  readonly slowStateUs: number;
  /** The rate of each enabled class. */
  readonly faults: ReadonlyMap<FaultClass, number>;
}

export function drawSwarm(seed: number, without: ReadonlySet<string>): Swarm {
  const random = new Random(seed, "swarm");
  const faults = new Map<FaultClass, number>();
  for (const name of faultClasses) {
    const own = new Random(seed, `swarm of ${name}`);
    const [from, to] = rates[name];
    const rate = own.logUniform(from, to);
    if (own.chance(0.5) && !without.has(name)) faults.set(name, rate);
  }
  const own = new Random(seed, "swarm of clients");
  const leaseReads = own.chance(0.45);
  if (leaseReads) limitClockFaults(faults);
  const nodes = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 6, 7]);
  const faultPhaseUs = Math.round(random.logUniform(3e6, 15e6));
  const electionTimeoutTicks = random.pick([3, 3, 4, 4, 5, 6, 8, 10]);
  const heartbeatTicks = random.pick([1, 1, 2]);
  // As often as possible, or about three times per election timeout.
  const idleTicks = new Random(seed, "idle heartbeats").pick([1, Math.floor(electionTimeoutTicks / 3)]);
  return {
    seed,
    nodes,
    faultPhaseUs,
    electionTimeoutTicks,
    ...drawBatchSizes(seed),
    heartbeatTicks,
    idleHeartbeatTicks: Math.max(heartbeatTicks, idleTicks),
    preVote: random.chance(0.85),
    // A leader that steps down late relies on its lease alone.
    checkQuorum: random.pick([true, leaseReads || "eachTick", "eachTick"]),
    snapshotLogBytes: Math.round(random.logUniform(600, 20_000)),
    snapshotCost: drawSnapshotCost(seed),
    trailingEntries: Math.round(random.logUniform(1, 50)),
    trailingBytesMax: Math.round(new Random(seed, "trailing bytes").logUniform(100, 100_000)),
    laggardBytesMax: Math.round(new Random(seed, "laggard bytes").logUniform(100, 100_000)),
    inflightMessagesMax: random.pick([1, 2, 4, 16]),
    appendBytesMax: Math.round(random.logUniform(50, 20_000)),
    uncommittedBytesMax: Math.round(random.logUniform(1_000, 1_000_000)),
    applyingBytesMax: Math.round(random.logUniform(200, 100_000)),
    unappliedBytesMax: Math.round(new Random(seed, "unapplied bytes").logUniform(100, 100_000)),
    tailBytesMax: Math.round(random.logUniform(100, 100_000)),
    commitNotice: random.pick(["eager", "withEntries"]),
    readConfirmation: new Random(seed, "confirmation of reads").pick(["round", "requester"]),
    batchEntriesMax: random.pick([1, 2, 8, 64]),
    itemsPerStep: random.pick([1, 2, 1024]),
    dueRowsMax: random.pick([1, 2, 1024]),
    proposalsInFlightMax: random.pick([2, 8, 100]),
    historyBytesMax: Math.round(random.logUniform(200, 1_000_000)),
    chunkBytesMax: Math.round(random.logUniform(100, 20_000)),
    clients: random.between(1, 7),
    keys: random.between(1, 9),
    valueBytesMax: Math.round(random.logUniform(10, 400)),
    thinkUs: random.logUniform(10_000, 600_000),
    readShare: random.next() * 0.8,
    leaseReads,
    isUpgraded: new Random(seed, "upgrade").chance(0.3),
    oldClusterVersion: oldClusterVersionOf(seed),
    idempotentShare: own.next() * 0.3,
    leaseHolders: own.below(3),
    watches: own.below(3),
    tokens: new Random(seed, "tokens").chance(0.5),
    expiries: new Random(seed, "expiries").chance(0.4),
    slowStateUs: 0,
    faults,
    ...drawLoad(seed),
    ...(seed < managedSeedsFrom ? {} : drawManaged(seed, faults)),
  };
}

function drawBatchSizes(seed: number): Pick<Swarm, "redoBytesMax" | "heldBytesMax"> {
  return {
    redoBytesMax: new Random(seed, "redo").pick([0, 1_000, redoBytesMax, redoBytesMax]),
    heldBytesMax: new Random(seed, "held records").pick([0, 20, undefined, undefined]),
  };
}

/** As much as replaying one to fifty entries. */
function drawSnapshotCost(seed: number): number {
  const random = new Random(seed, "snapshot cost");
  return random.chance(0.5) ? Math.round(random.logUniform(2_000, 100_000)) : 0;
}

/** No operator changes the members of a managed cluster (`deployment.ts`). A rollback needs members that stay. */
function drawManaged(seed: number, faults: ReadonlyMap<FaultClass, number>): Partial<Swarm> {
  const random = new Random(seed, "policy");
  const expect = random.pick([1, 3, 3, 3, 5]);
  const excluded: readonly FaultClass[] = ["churn", "replace", "jointChange", "oldImage"];
  return {
    policy: { expect, dropAfterMs: random.pick([1_000, 2_000, 10_000]) },
    nodes: random.between(expect, 6),
    standbysMax: random.pick([0, 1, 2, 5]),
    isUpgraded: false,
    faults: new Map([...faults].filter(([name]) => !excluded.includes(name))),
  };
}

/**
 * Some seeds write large values without pause, faster than one node's state can apply them. Several snapshots are then
 * taken while a returning node receives one.
 */
function drawLoad(seed: number): Partial<Swarm> {
  const random = new Random(seed, "load");
  if (!random.chance(0.15)) return {};
  return {
    clients: 7,
    thinkUs: random.logUniform(1_000, 20_000),
    readShare: 0.1,
    valueBytesMax: Math.round(random.logUniform(400, 4_000)),
    uncommittedBytesMax: 1_000_000,
    slowStateUs: Math.round(random.logUniform(10_000, 500_000)),
    laggardBytesMax: Math.round(random.logUniform(100_000, 10_000_000)),
  };
}

/** Keeps the clocks within the assumptions of leader leases: little drift, and no jumps. */
function limitClockFaults(faults: Map<FaultClass, number>): void {
  faults.delete("clockJump");
  const drift = faults.get("drift");
  if (drift !== undefined) faults.set("drift", Math.min(drift, driftOfLeasesMax));
}

function oldClusterVersionOf(seed: number): number {
  if (new Random(seed, "previous release").chance(0.2)) return 16 - (seed % 2);
  const recent = new Random(seed, "recent version").chance(0.25) ? 12 + (seed % 2) : 11;
  return new Random(seed, "old release").pick([1, recent]);
}
