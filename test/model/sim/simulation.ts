/**
 * @module
 * Runs one seed: a fault phase in which safety must hold, then a recovery phase in which the cluster must recover
 * within time limits.
 */

import { nextTick } from "node:process";
import { clusterVersionOf, isJoint } from "../../../src/raft/members/configuration.ts";
import { isStandby } from "../../../src/raft/members/policy.ts";
import { clusterTime } from "../../../src/raft/replication/append-own.ts";
import { rollbackWaitTimeouts } from "../../../src/raft/rollback/awaited.ts";
import type { RollbackCheck } from "../../../src/raft/rollback/state.ts";
import { bootstrap } from "./bootstrap.ts";
import { isMetadataCurrent } from "./checkers/replay.ts";
import { Clients } from "./clients/clients.ts";
import { Deployment } from "./clients/deployment.ts";
import { Requests } from "./clients/requests.ts";
import { Cluster } from "./cluster.ts";
import { Coverage } from "./coverage.ts";
import { withoutProcessTime } from "./forbidden.ts";
import { Nemesis } from "./nemesis.ts";
import { newestClusterVersion } from "./node/machine.ts";
import type { Machine, SimulatedProcess } from "./node/process.ts";
import { resync } from "./resync.ts";
import { Schedule } from "./schedule.ts";
import { drawSwarm, tickMs } from "./swarm.ts";
import { Trace } from "./trace.ts";
import { Violation, World } from "./world.ts";

export interface RunOptions {
  readonly seed: number;
  /** Fault classes to disable. */
  readonly without?: ReadonlySet<string>;
  /** Single faults to skip, by number. */
  readonly skipped?: ReadonlySet<number>;
  readonly coverage?: Coverage;
  readonly print?: (line: string) => void;
}

export interface RunResult {
  readonly seed: number;
  /** Null if all invariants held. */
  readonly violation: Violation | null;
  readonly digest: string;
  readonly events: number;
  readonly simulatedUs: number;
  readonly faults: readonly { readonly number: number; readonly line: string }[];
}

const settled = Promise.resolve();
/** A leader must be elected within this many election timeouts after the fault phase. */
const electionTimeoutsMax = 10;
/**
 * The same without pre-votes: a node that cannot win may campaign first several times in a row, and reset the others'
 * timers each time.
 */
const timeoutsWithoutPreVoteMax = 20;
const settleUs = 20_000_000;
const replaceUs = 6_000_000;
const recoveryUs = 500_000;
const stepUs = 50_000;
const leasesLateMsMax = 2_000;

/** Never rejects because of what the simulated nodes do. */
export function simulate(options: RunOptions): Promise<RunResult> {
  return withoutProcessTime(() => withStacks(options.print !== undefined, () => new Simulation(options).run()));
}

/** Stack traces are captured only when a trace is printed: errors signal missing rows thousands of times a run. */
async function withStacks<Result>(areWanted: boolean, work: () => Promise<Result>): Promise<Result> {
  const { stackTraceLimit } = Error;
  if (!areWanted) Error.stackTraceLimit = 0;
  try {
    return await work();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

class Simulation {
  readonly #seed: number;
  readonly #world: World;
  readonly #schedule = new Schedule();
  readonly #trace: Trace;
  readonly #cluster: Cluster;
  readonly #requests: Requests;
  readonly #clients: Clients;
  readonly #nemesis: Nemesis;
  readonly #deployment: Deployment | null;

  constructor({ seed, without, skipped, coverage, print }: RunOptions) {
    this.#seed = seed;
    this.#trace = new Trace(() => this.#schedule.now, print ?? null);
    const parts = { schedule: this.#schedule, trace: this.#trace, coverage: coverage ?? new Coverage() };
    this.#world = new World(drawSwarm(seed, without ?? new Set()), parts, skipped ?? new Set());
    this.#cluster = new Cluster(this.#world);
    this.#requests = new Requests(this.#cluster);
    this.#clients = new Clients(this.#cluster, this.#requests);
    this.#nemesis = new Nemesis(this.#cluster, this.#requests);
    const { policy } = this.#world.swarm;
    this.#deployment = policy === undefined ? null : new Deployment(this.#cluster, this.#requests, policy);
    this.#cluster.onResyncNeeded = (machine) => resync(this.#cluster, this.#requests, machine);
  }

  async run(): Promise<RunResult> {
    let violation: Violation | null = null;
    try {
      await this.#bootstrap();
      await this.#runFaultPhase();
      await this.#runRecoveryPhase();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      violation = error;
      this.#trace.note("violation", "", "");
    }
    return {
      seed: this.#seed,
      violation,
      digest: this.#trace.digest,
      events: this.#trace.events,
      simulatedUs: this.#schedule.now,
      faults: this.#world.faultLines,
    };
  }

  async #bootstrap(): Promise<void> {
    let isBootstrapped = false;
    void bootstrap(this.#cluster).then(() => {
      isBootstrapped = true;
    });
    await this.#drain();
    await this.#until("the cluster is bootstrapped", 1_000_000, () => isBootstrapped);
  }

  async #runFaultPhase(): Promise<void> {
    this.#world.isFaultPhase = true;
    for (const machine of this.#cluster.machines.values()) this.#cluster.start(machine);
    this.#clients.start();
    this.#nemesis.start();
    this.#deployment?.start();
    await this.#runTo(this.#schedule.now + this.#world.swarm.faultPhaseUs);
  }

  async #runRecoveryPhase(): Promise<void> {
    this.#deployment?.endFaults();
    this.#nemesis.end(this.#staysDown());
    await this.#runTo(this.#world.disruptedUntil);
    await this.#until("a leader is elected", this.#electionUs, () => this.#hasLeader());
    await this.#runTo(this.#schedule.now + recoveryUs);
    this.#clients.close();
    if (this.#deployment !== null) await this.#settle(this.#deployment);
    await this.#until("every request has a response", settleUs, () => {
      const overdue = this.#requests.overdue(1_000);
      this.#world.check(
        overdue.length === 0,
        "Every request gets exactly one response",
        () => `no response: ${overdue.join()}`,
      );
      return this.#requests.waiting === 0;
    });
    await this.#until("every write slot is free again", settleUs, () => {
      return this.#cluster.processes.every(({ ingress }) => ingress.inFlight === 0);
    });
    await this.#until("every rollback is resolved", settleUs, () => !this.#cluster.isAnyRolledBack);
    this.#nemesis.stopReplaced();
    await this.#until("no membership change is in progress", settleUs, () => this.#isSettledConfiguration());
    if (this.#deployment === null) await this.#loseOne();
    await this.#checkAvailability();
    await this.#until("all members are equal", settleUs, () => this.#areEqual());
    for (const { id, store } of this.#members()) {
      if (store.meta !== null) this.#cluster.storeChecker.checkAllRows(id, store.meta, store.current());
    }
    const { model } = this.#cluster.ledger;
    await this.#until("every node knows the tokens and cache groups", settleUs, () => {
      return this.#members().every(({ ingress }) => isMetadataCurrent(model, ingress.metadata));
    });
    await this.#until("leases that are due have expired", settleUs, () => this.#haveLeasesExpired());
    await this.#until("watches have received every change", settleUs, () => this.#clients.haveSeenAll);
  }

  /** Once the policy has nothing left to do, a newcomer must replace a dead voter without waiting for `dropAfter`. */
  async #settle(deployment: Deployment): Promise<void> {
    await this.#until("the instances are the voters", 2 * settleUs, () => deployment.isSettled);
    if (deployment.replaceVoter()) {
      await this.#elect();
      await this.#until("a dead voter is replaced", replaceUs, () => deployment.isSettled);
    }
    deployment.stop();
  }

  /** One voter may stay down permanently, unless a membership change might depend on it. */
  #staysDown(): string | null {
    return this.#areMembersChanged ? null : (this.#drawLost()?.lost.id ?? null);
  }

  get #areMembersChanged(): boolean {
    const { faults } = this.#world.swarm;
    return this.#deployment !== null || (["churn", "jointChange", "replace"] as const).some((name) => faults.has(name));
  }

  /**
   * Loses a voter permanently right after a membership change, and cuts the power of others at the same time. A node
   * that restarts with the old configuration must learn the current one, and the cluster must make progress.
   */
  async #loseOne(): Promise<void> {
    const { machines, processes } = this.#cluster;
    const drawn = processes.length < machines.size ? null : this.#drawLost();
    if (drawn === null) return;
    const { lost, informedId } = drawn;
    const random = this.#world.random("lost");
    lost.isRetired = true;
    for (const machine of machines.values()) {
      if (machine.id === informedId || (machine !== lost && random.chance(0.4))) continue;
      this.#cluster.stop(machine, { withPower: false });
      if (machine !== lost) this.#cluster.start(machine);
    }
    this.#world.coverage.sometimes("a voter was lost permanently");
    await this.#elect();
  }

  /** Picks a voter that the quorum can spare, and another voter that knows the current configuration. */
  #drawLost(): { readonly lost: Machine; readonly informedId: string } | null {
    const { configuration, configurations } = this.#cluster.ledger;
    const { voters } = configuration;
    const random = this.#world.random("stays down");
    if (isJoint(configuration) || voters.length < 3 || random.chance(0.4)) return null;
    // A node that was rolled back needs all the others.
    if (this.#cluster.isAnyRolledBack) return null;
    const lost = this.#cluster.machineOf(configuration, random.pick(voters));
    const changedAt = configurations.at(-1)?.index ?? 0;
    const informedId = this.#cluster.processes.find(({ machine, raft: { core } }) => {
      const votes = voters.includes(machine.nodeId) && this.#isMember(machine);
      return machine !== lost && votes && (core?.log.commitIndex ?? 0) >= changedAt;
    });
    return lost === undefined || informedId === undefined ? null : { lost, informedId: informedId.id };
  }

  /** Gives former leaders time to step down, then requires a leader. */
  async #elect(): Promise<void> {
    const timeoutUs = this.#world.swarm.electionTimeoutTicks * tickMs * 1000;
    await this.#runTo(this.#schedule.now + 2 * timeoutUs);
    await this.#until("a leader is elected", this.#electionUs, () => this.#hasLeader());
    await this.#runTo(this.#schedule.now + recoveryUs);
  }

  /** A node that was rolled back may first wait for former voters, and the election may need that node. */
  get #electionUs(): number {
    const { preVote, electionTimeoutTicks } = this.#world.swarm;
    const waited = this.#cluster.isAnyRolledBack && this.#areMembersChanged ? rollbackWaitTimeouts : 0;
    return (
      (waited + (preVote ? electionTimeoutsMax : timeoutsWithoutPreVoteMax)) * electionTimeoutTicks * tickMs * 1000
    );
  }

  #members(): SimulatedProcess[] {
    return this.#cluster.processes.filter(({ machine }) => this.#isMember(machine));
  }

  #isMember(machine: Machine): boolean {
    return this.#cluster.machineOf(this.#cluster.ledger.configuration, machine.nodeId) === machine;
  }

  #leader(): SimulatedProcess | undefined {
    const leaders = this.#cluster.processes.filter(({ raft }) => raft.core?.role === "leader");
    return leaders.sort((one, other) => (other.raft.core?.currentTerm ?? 0) - (one.raft.core?.currentTerm ?? 0))[0];
  }

  #hasLeader(): boolean {
    return this.#leader() !== undefined;
  }

  #isSettledConfiguration(): boolean {
    const { configuration } = this.#cluster.ledger;
    if (configuration.votersOutgoing.length > 0) {
      if (!configuration.autoLeave) this.#nemesis.leaveJoint();
      return false;
    }
    const areAllUp = this.#members().length === Object.keys(configuration.members).length;
    if (this.#world.swarm.isUpgraded && areAllUp && clusterVersionOf(configuration) < newestClusterVersion)
      return false;
    const { learners, members } = configuration;
    return learners.every((id) => members[id]?.standing === "learner" || isStandby(configuration, id));
  }

  /** Sends a write, then a linearizable read to every member. All must succeed. */
  async #checkAvailability(): Promise<void> {
    const key = Buffer.from("last");
    const put = {
      kind: "put",
      key,
      value: Buffer.from("last value"),
      leaseId: 0,
      condition: { kind: "none" },
    } as const;
    await this.#until("all members have applied the last membership change", settleUs, () =>
      this.#haveAppliedMembership(),
    );
    let leader = this.#leader();
    await this.#until("a last write is applied", settleUs, () => {
      leader = this.#leader();
      return leader !== undefined;
    });
    if (leader === undefined) return;
    const timeoutMs = 15_000;
    const outcomes: string[] = [];
    const onSettled = (outcome: { readonly kind: string } | null): void => void outcomes.push(outcome?.kind ?? "lost");
    this.#requests.send(leader, { kind: "write", redirect: false, operation: put }, { key, timeoutMs }, onSettled);
    await this.#until("a last write is applied", settleUs, () => outcomes.length === 1);
    const readers = this.#members();
    for (const process of readers) {
      const read = { kind: "read", stale: false, minRevision: 0, redirect: false } as const;
      this.#requests.send(process, read, { key, timeoutMs }, onSettled);
    }
    await this.#until("the last reads are served", settleUs, () => outcomes.length === 1 + readers.length);
    const allSucceeded = outcomes[0] === "applied" && outcomes.slice(1).every((kind) => kind === "readable");
    this.#world.check(allSucceeded, "Liveness after healing", () => `the last requests end ${outcomes.join()}`);
  }

  /** A node that was removed and added again correctly rejects reads until it has applied its addition. */
  #haveAppliedMembership(): boolean {
    const changedAt = this.#cluster.ledger.configurations.at(-1)?.index ?? 0;
    return this.#members().every(({ raft, ingress }) => {
      return (raft.core?.log.appliedIndex ?? 0) >= changedAt && !ingress.node.leadership.removed;
    });
  }

  #areEqual(): boolean {
    const { commitIndex } = this.#cluster.ledger;
    return this.#members().every(({ store }) => store.meta?.appliedIndex === commitIndex);
  }

  /** Whether all leases that were due a while ago have expired. */
  #haveLeasesExpired(): boolean {
    const core = this.#leader()?.raft.core ?? null;
    if (core === null) return false;
    const { model } = this.#cluster.ledger;
    const dueBefore = clusterTime(core) - leasesLateMsMax;
    return [...model.leases.values()].every((lease) => model.dueTimeOf(lease) >= dueBefore);
  }

  async #until(what: string, withinUs: number, condition: () => boolean): Promise<void> {
    const limit = this.#schedule.now + withinUs;
    while (!condition()) {
      this.#world.check(this.#schedule.now < limit, "Liveness after healing", () => {
        return `not true after ${withinUs / 1e6} s: ${what}; ${this.#summary()}`;
      });
      await this.#runTo(this.#schedule.now + stepUs);
    }
  }

  /** The state of every node, for the message of a violation. */
  #summary(): string {
    const nodes = this.#cluster.processes.map(({ id, raft: { core }, store }) => {
      if (core === null) return `${id} not started`;
      const { voters, votersOutgoing } = core.configuration;
      const counts = votersOutgoing.length > 0 ? `${voters.join()}&${votersOutgoing.join()}` : voters.join();
      const { commitIndex, lastIndex } = core.log;
      return `${id} ${core.role} term ${core.currentTerm} applied ${store.meta?.appliedIndex ?? 0} commit ${commitIndex} last ${lastIndex} [${counts}]${describeRollbackCheck(core.rollback.check)}`;
    });
    return nodes.join("; ");
  }

  async #runTo(time: number): Promise<void> {
    const world = this.#world;
    while (this.#step(time)) {
      if (world.needsDrain) await this.#drain();
      if (world.violation !== null) throw world.violation;
    }
  }

  /** Any exception from an event is a violation, because nodes catch their own errors. */
  #step(time: number): boolean {
    try {
      return this.#schedule.step(time);
    } catch (error) {
      if (error instanceof Violation) throw error;
      throw new Violation(
        "Nothing is thrown between nodes",
        error instanceof Error ? (error.stack ?? "") : String(error),
      );
    }
  }

  /** Runs promises until they wait only for simulated events. `nextTick` fires once the microtask queue is empty. */
  async #drain(): Promise<void> {
    await settled;
    await new Promise<void>(nextTick);
    this.#world.needsDrain = false;
  }
}

function describeRollbackCheck(rollbackCheck: RollbackCheck | null): string {
  if (rollbackCheck === null) return "";
  const by = [...rollbackCheck.responses.keys()].join();
  return ` checks for a rollback (responses: ${by})${rollbackCheck.detected === null ? "" : ` was rolled back, as ${rollbackCheck.detected.by} knows`}`;
}
