/**
 * @module
 * Injects faults. Each fault class draws its times, targets and parameters from its own random stream.
 */

import type { MemberChange } from "../../../src/actors/ingress/request.ts";
import type { Requests } from "./clients/requests.ts";
import { type Cluster, memberOf } from "./cluster.ts";
import { JointChanges } from "./joint-changes.ts";
import { DiskFaults } from "./node/disk-faults.ts";
import { newestClusterVersion } from "./node/machine.ts";
import { actorNames, type Machine, type SimulatedProcess } from "./node/process.ts";
import type { Random } from "./random.ts";
import type { FaultClass } from "./swarm.ts";
import type { World } from "./world.ts";

const machinesMax = 8;
const adminTimeoutMs = 5_000;
/** The interval for checking whether a joining node has become a voter. */
const votesPollUs = 300_000;

type Injector = (random: Random) => void;

export class Nemesis {
  readonly #cluster: Cluster;
  readonly #world: World;
  readonly #requests: Requests;
  readonly #jointChanges: JointChanges;

  constructor(cluster: Cluster, requests: Requests) {
    this.#cluster = cluster;
    this.#world = cluster.world;
    this.#requests = requests;
    this.#jointChanges = new JointChanges(cluster, (delayUs, work) => this.#after(delayUs, work));
  }

  start(): void {
    const injectors = this.#injectors();
    for (const name of Object.keys(injectors) as FaultClass[]) {
      const inject = injectors[name];
      if (this.#world.rate(name) > 0 && inject !== undefined) this.#next(name, inject);
    }
    this.#setDrift();
  }

  /** Ends the fault phase: restores all links, and starts every machine except `staysDown`. */
  end(staysDown: string | null): void {
    const { network, machines } = this.#cluster;
    this.#world.isFaultPhase = false;
    network.heal();
    for (const machine of machines.values()) {
      this.#cluster.repair(machine);
      machine.setClock({ rate: 1 });
      machine.isRetired = machine.id === staysDown;
      if (this.#world.swarm.isUpgraded && machine.clusterVersionMax < newestClusterVersion)
        this.#cluster.stop(machine, { withPower: true });
      if (this.#world.swarm.isUpgraded) machine.clusterVersionMax = newestClusterVersion;
      if (machine.isRetired) this.#cluster.stop(machine, { withPower: false });
      else this.#cluster.start(machine);
    }
  }

  /**
   * Stops the old processes of replaced nodes, as an operator would. While one runs, a member that has missed the
   * change may stay connected to it and reject the new one.
   */
  stopReplaced(): void {
    const { machines, ledger } = this.#cluster;
    for (const machine of machines.values()) {
      const member = this.#cluster.machineOf(ledger.configuration, machine.nodeId);
      if (member === undefined || member === machine) continue;
      machine.isRetired = true;
      this.#cluster.stop(machine, { withPower: true });
    }
  }

  #next(name: FaultClass, inject: Injector): void {
    const random = this.#world.random(`nemesis ${name}`);
    this.#world.schedule.after(random.waitUs(this.#world.rate(name)), () => {
      if (!this.#world.isFaultPhase) return;
      inject(random);
      this.#next(name, inject);
    });
  }

  #injectors(): Partial<Record<FaultClass, Injector>> {
    return {
      reset: (random) => this.#reset(random),
      clog: (random) => this.#clog(random),
      cutNode: (random) => this.#cutNode(random),
      cutLeader: (random) => this.#cutLeader(random),
      cutHalves: (random) => this.#cutHalves(random),
      cutOneWay: (random) => this.#cutOneWay(random),
      cutRing: (random) => this.#cutRing(random),
      farNode: (random) => this.#farNode(random),
      ...new DiskFaults(this.#cluster, (delayUs, work) => this.#after(delayUs, work)).injectors(),
      kill: (random) => this.#crash("kill", random, true),
      powerCut: (random) => this.#crash("powerCut", random, false),
      powerCutOfAll: (random) => this.#powerCutOfAll(random),
      pause: (random) => this.#pause(random),
      stalledActor: (random) => this.#stallActor(random),
      clockJump: (random) => this.#clockJump(random),
      churn: (random) => this.#churn(random),
      replace: (random) => this.#replace(random),
      jointChange: (random) => this.#jointChanges.propose(this.#process(random), random),
      transfer: (random) => this.#transfer(random),
    };
  }

  #machine(random: Random): Machine {
    return random.pick([...this.#cluster.machines.values()]);
  }

  #process(random: Random): SimulatedProcess | null {
    const { processes } = this.#cluster;
    // Leaders are hit about as often as all other nodes together, because most is at stake there.
    const leaders = processes.filter(({ raft }) => raft.core?.role === "leader");
    if (leaders.length > 0 && random.chance(0.4)) return random.pick(leaders);
    return processes.length === 0 ? null : random.pick(processes);
  }

  #after(delayUs: number, work: () => void): void {
    this.#world.schedule.after(delayUs, () => {
      if (this.#world.isFaultPhase) work();
    });
  }

  #pickPair(random: Random): [string, string] | null {
    const [one, other] = random.some([...this.#cluster.machines.keys()], 2);
    return one === undefined || other === undefined ? null : [one, other];
  }

  #reset(random: Random): void {
    const pair = this.#pickPair(random);
    if (pair === null) return;
    const [from, to] = pair;
    this.#world.fault("reset", `${from}>${to}`, "", [], () => this.#cluster.network.reset(from, to));
  }

  #clog(random: Random): void {
    const pair = this.#pickPair(random);
    if (pair !== null) this.#cut("clog", random, [pair], random.logUniform(5_000, 1_000_000));
  }

  #cutNode(random: Random): void {
    const { id } = this.#process(random) ?? this.#machine(random);
    const others = [...this.#cluster.machines.keys()].filter((other) => other !== id);
    this.#cut("cutNode", random, bothDirections(others.map((other) => [id, other])));
  }

  /** Cuts off a leader long enough for a new election. Clients may still reach it, so its log diverges. */
  #cutLeader(random: Random): void {
    const leaders = this.#cluster.processes.filter(({ raft }) => raft.core?.role === "leader");
    if (leaders.length === 0) return;
    const { id } = random.pick(leaders);
    const others = [...this.#cluster.machines.keys()].filter((other) => other !== id);
    const companions = random.chance(0.3) ? random.some(others, 1) : [];
    const cutOff = others.filter((other) => !companions.includes(other));
    const directions = bothDirections(
      [id, ...companions].flatMap((one) => cutOff.map((other): [string, string] => [one, other])),
    );
    const timeoutUs = this.#world.swarm.electionTimeoutTicks * 100_000;
    this.#cut("cutLeader", random, directions, timeoutUs * random.logUniform(1, 5));
  }

  #cutHalves(random: Random): void {
    const ids = [...this.#cluster.machines.keys()];
    const one = random.some(ids, random.below(ids.length));
    const other = ids.filter((id) => !one.includes(id));
    this.#cut("cutHalves", random, bothDirections(one.flatMap((a) => other.map((b): [string, string] => [a, b]))));
  }

  #cutOneWay(random: Random): void {
    const ids = [...this.#cluster.machines.keys()];
    const [from = ""] = random.some(ids, 1);
    const others = random.some(ids, random.between(1, ids.length + 1)).filter((id) => id !== from);
    const directions = others.map((to): [string, string] => (random.chance(0.5) ? [from, to] : [to, from]));
    this.#cut("cutOneWay", random, directions);
  }

  /** Each node reaches only its two neighbours. */
  #cutRing(random: Random): void {
    const ids = random.some([...this.#cluster.machines.keys()], machinesMax);
    const directions: [string, string][] = [];
    for (const [at, a] of ids.entries()) {
      for (const [over, b] of ids.entries()) {
        const distance = Math.abs(at - over);
        if (distance > 1 && distance < ids.length - 1) directions.push([a, b]);
      }
    }
    // With three nodes, one link is cut.
    const [a, b] = ids;
    if (ids.length === 3 && a !== undefined && b !== undefined) directions.push([a, b], [b, a]);
    this.#cut("cutRing", random, directions);
  }

  /** Delays all links to a node, from it, or both, so that it or its peers act on stale information. */
  #farNode(random: Random): void {
    const { id } = this.#process(random) ?? this.#machine(random);
    const others = [...this.#cluster.machines.keys()].filter((other) => other !== id);
    const towards = others.map((other): [string, string] => [other, id]);
    const away = others.map((other): [string, string] => [id, other]);
    const directions = random.pick([towards, towards, away, [...towards, ...away]]);
    const longerUs = Math.round(random.logUniform(20_000, 1_500_000));
    const lengthUs = random.logUniform(200_000, 5_000_000);
    if (directions.length === 0) return;
    this.#world.fault("farNode", id, "forMs longerMs", [lengthUs, longerUs].map(millisecondsOf), () => {
      const end = this.#cluster.network.addLatency(directions, longerUs);
      this.#world.disruptedUntil = Math.max(this.#world.disruptedUntil, this.#world.now + lengthUs + longerUs);
      this.#after(lengthUs, end);
    });
  }

  #cut(
    name: FaultClass,
    random: Random,
    directions: readonly (readonly [string, string])[],
    lengthUs = random.logUniform(50_000, 8_000_000),
  ): void {
    if (directions.length === 0) return;
    const label = directions.map((pair) => pair.join(">")).join();
    this.#world.fault(name, label, "forMs", [millisecondsOf(lengthUs)], () => {
      const restore = this.#cluster.network.cut(directions);
      this.#after(lengthUs, restore);
    });
  }

  #crash(name: "kill" | "powerCut", random: Random, withPower: boolean): void {
    const process = this.#process(random);
    if (process === null) return;
    const { machine } = process;
    const downUs = random.logUniform(5_000, 4_000_000);
    this.#world.fault(name, machine.id, "downMs", [millisecondsOf(downUs)], () => {
      this.#cluster.stop(machine, { withPower });
      this.#after(downUs, () => this.#cluster.start(machine));
    });
  }

  #powerCutOfAll(random: Random): void {
    const machines = [...this.#cluster.machines.values()];
    const downs = machines.map(() => random.logUniform(5_000, 2_000_000));
    this.#world.fault("powerCutOfAll", "all", "", [], () => {
      for (const [at, machine] of machines.entries()) {
        this.#cluster.stop(machine, { withPower: false });
        this.#after(downs[at] ?? 0, () => this.#cluster.start(machine));
      }
    });
  }

  #pause(random: Random): void {
    const process = this.#process(random);
    const lengthUs = Math.round(random.logUniform(20_000, 6_000_000));
    if (process === null) return;
    this.#world.fault("pause", process.id, "forMs", [millisecondsOf(lengthUs)], () => {
      process.pausedUntil = this.#world.now + lengthUs;
      this.#world.disruptedUntil = Math.max(this.#world.disruptedUntil, process.pausedUntil);
    });
  }

  #stallActor(random: Random): void {
    const process = this.#process(random);
    const at = random.below(actorNames.length);
    const lengthUs = Math.round(random.logUniform(5_000, 3_000_000));
    const actor = actorNames[at];
    if (process === null || actor === undefined) return;
    this.#world.fault("stalledActor", `${process.id} ${actor}`, "forMs", [millisecondsOf(lengthUs)], () => {
      const untilUs = this.#world.now + lengthUs;
      process.stall(actor, untilUs);
      this.#world.disruptedUntil = Math.max(this.#world.disruptedUntil, untilUs);
    });
  }

  #setDrift(): void {
    const most = this.#world.rate("drift");
    const random = this.#world.random("nemesis drift");
    for (const machine of this.#cluster.machines.values()) {
      if (most > 0) machine.setClock({ rate: 1 + most * (2 * random.next() - 1) });
    }
  }

  #clockJump(random: Random): void {
    const machine = this.#machine(random);
    const aheadMs = random.logUniform(10, 10_000);
    this.#world.fault("clockJump", machine.id, "aheadMs", [Math.round(aheadMs)], () => machine.setClock({ aheadMs }));
  }

  #churn(random: Random): void {
    const process = this.#process(random);
    const { machines } = this.#cluster;
    const { members } = this.#cluster.ledger.configuration;
    const outside = [...machines.values()].filter(({ nodeId }) => !Object.hasOwn(members, nodeId));
    const joins = random.chance(0.5) || Object.keys(members).length < 2;
    const id = joins ? (outside[0]?.id ?? `n${machines.size + 1}`) : random.pick(Object.keys(members));
    const joinsAs = random.chance(0.8) ? "voter" : "learner";
    if (process === null || (joins && outside.length === 0 && machines.size >= machinesMax)) return;
    this.#world.fault("churn", `${joins ? "+" : "-"}${id}`, "", [], () => {
      if (!joins) return this.#change(process, { kind: "remove", nodeId: id });
      this.#join(process, machines.get(id) ?? this.#cluster.addMachine(id, false), joinsAs);
    });
  }

  /** Replaces a member's data directory under the same id. The old process usually keeps running. */
  #replace(random: Random): void {
    const { machines, ledger } = this.#cluster;
    const [nodeId] = random.some(Object.keys(ledger.configuration.members), 1);
    const endsFirst = random.chance(0.3);
    const laterUs = random.logUniform(10_000, 3_000_000);
    const process = this.#process(random);
    if (process === null || nodeId === undefined || machines.size >= 2 * machinesMax) return;
    this.#world.fault("replace", nodeId, "", [], () => {
      const old = this.#cluster.machineOf(ledger.configuration, nodeId);
      this.#change(process, { kind: "remove", nodeId });
      if (endsFirst && old !== undefined) this.#cluster.stop(old, { withPower: true });
      this.#after(laterUs, () => {
        const target = this.#process(random);
        const directories = [...machines.values()].filter((machine) => machine.nodeId === nodeId).length;
        const machine = this.#cluster.addMachine(`${nodeId}.${directories + 1}`, false);
        if (target !== null) this.#join(target, machine, "voter");
        if (old !== undefined && random.chance(0.7)) this.#exposeOldProcess(old, machine, random);
      });
    });
  }

  /**
   * Once the new node is a voter, stops it and forces an election. The others then reach the old process under its id,
   * and must not count it.
   */
  #exposeOldProcess(old: Machine, machine: Machine, random: Random): void {
    const { configuration } = this.#cluster.ledger;
    const isMember = this.#cluster.machineOf(configuration, machine.nodeId) === machine;
    if (!isMember || !configuration.voters.includes(machine.nodeId)) {
      return this.#after(votesPollUs, () => this.#exposeOldProcess(old, machine, random));
    }
    if (old.process === null) return;
    const downUs = this.#world.swarm.electionTimeoutTicks * 100_000 * random.logUniform(2, 8);
    this.#world.fault("kill", machine.id, "downMs", [millisecondsOf(downUs)], () => {
      this.#cluster.stop(machine, { withPower: true });
      this.#after(downUs, () => this.#cluster.start(machine));
    });
    this.#cutLeader(random);
  }

  #join(process: SimulatedProcess, machine: Machine, joinsAs: "voter" | "learner"): void {
    this.#cluster.start(machine);
    this.#change(process, { kind: "join", member: { ...memberOf(machine.id), nodeId: machine.nodeId, joinsAs } });
  }

  /** Proposes leaving an explicit joint configuration. */
  leaveJoint(): void {
    this.#jointChanges.leave();
  }

  #transfer(random: Random): void {
    const process = this.#process(random);
    const { voters } = this.#cluster.ledger.configuration;
    if (process === null || voters.length === 0) return;
    const nodeId = random.pick(voters);
    this.#world.fault("transfer", nodeId, "", [], () => this.#request(process, { kind: "transfer", nodeId }));
    if (random.chance(0.3)) this.#after(random.logUniform(500, 50_000), () => this.#cutTransferringLeader(random));
  }

  /** Cuts all links to a leader during a transfer: the others move on while it still considers itself leader. */
  #cutTransferringLeader(random: Random): void {
    const id = this.#cluster.processes.find(({ raft }) => (raft.core?.leadership.transferee ?? null) !== null)?.id;
    if (id === undefined) return;
    const others = [...this.#cluster.machines.keys()].filter((other) => other !== id);
    const directions = others.map((other): [string, string] => [other, id]);
    this.#cut("cutOneWay", random, directions, random.logUniform(100_000, 3_000_000));
  }

  #change(process: SimulatedProcess, change: MemberChange): void {
    this.#request(process, { kind: "changeMembers", change, unreachableMsMax: adminTimeoutMs });
  }

  #request(process: SimulatedProcess, request: Parameters<Requests["send"]>[1]): void {
    if (!process.isAlive) return;
    this.#requests.send(process, request, { key: null, timeoutMs: adminTimeoutMs }, () => undefined);
  }
}

function millisecondsOf(microseconds: number): number {
  return Math.round(microseconds / 1000);
}

function bothDirections(pairs: readonly (readonly [string, string])[]): [string, string][] {
  return pairs.flatMap(([a, b]): [string, string][] => [
    [a, b],
    [b, a],
  ]);
}
