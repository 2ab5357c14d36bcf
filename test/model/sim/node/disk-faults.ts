/**
 * @module
 * Disk faults: hangs, I/O errors, full disks, bit flips and rollbacks.
 */

import { clusterVersionOf, isJoint } from "../../../../src/raft/members/configuration.ts";
import { isBehind } from "../../../../src/raft/rollback/peer-records.ts";
import type { Configuration } from "../../../../src/raft/types.ts";
import { isQuorum } from "../checkers/quorum.ts";
import type { Cluster } from "../cluster.ts";
import type { Random } from "../random.ts";
import type { FaultClass } from "../swarm.ts";
import type { World } from "../world.ts";
import type { DiskImage } from "./machine.ts";
import type { Machine } from "./process.ts";

export class DiskFaults {
  readonly #cluster: Cluster;
  readonly #world: World;
  /** Runs `work` after a delay, unless the fault phase has ended by then. */
  readonly #after: (delayUs: number, work: () => void) => void;

  constructor(cluster: Cluster, after: (delayUs: number, work: () => void) => void) {
    this.#cluster = cluster;
    this.#world = cluster.world;
    this.#after = after;
  }

  injectors(): Partial<Record<FaultClass, (random: Random) => void>> {
    return {
      hungDisk: (random) => this.#hang(random),
      failingDisk: (random) => this.#fail(random),
      fullDisk: (random) => this.#fill(random),
      bitFlip: (random) => this.#flipBit(random),
      oldImage: (random) => this.#rollBack(random),
    };
  }

  #machine(random: Random): Machine {
    return random.pick([...this.#cluster.machines.values()]);
  }

  #hang(random: Random): void {
    const machine = this.#machine(random);
    const lengthUs = random.logUniform(50_000, 6_000_000);
    this.#world.fault("hungDisk", machine.id, "forMs", [Math.round(lengthUs / 1000)], () => {
      const untilUs = this.#world.now + lengthUs;
      machine.disk.hang(untilUs);
      this.#world.disruptedUntil = Math.max(this.#world.disruptedUntil, untilUs);
    });
  }

  #fail(random: Random): void {
    const machine = this.#machine(random);
    const downUs = random.logUniform(50_000, 3_000_000);
    const operations = random.chance(0.5) ? 1 : Number.POSITIVE_INFINITY;
    this.#world.fault("failingDisk", machine.id, "", [], () => {
      machine.disk.fail(operations);
      // An operator restarts the node if the error has stopped it.
      this.#after(downUs, () => this.#cluster.start(machine));
    });
  }

  /** Fills the disk for a while. A node that restarts before space is freed exits again on its first write. */
  #fill(random: Random): void {
    const machine = this.#machine(random);
    const fullUs = random.logUniform(50_000, 4_000_000);
    const earlyRestartUs = fullUs * random.next();
    this.#world.fault("fullDisk", machine.id, "forMs", [Math.round(fullUs / 1000)], () => {
      machine.disk.isFull = true;
      this.#after(earlyRestartUs, () => this.#cluster.start(machine));
      this.#after(fullUs, () => {
        machine.disk.isFull = false;
        this.#cluster.start(machine);
      });
    });
  }

  /** Restores an old disk image, but only if the other nodes can detect that, and only one at a time. */
  #rollBack(random: Random): void {
    const machine = this.#machine(random);
    const laterUs = random.logUniform(300_000, 5_000_000);
    if (machine.log.isDamaged) return;
    this.#world.fault("oldImage", machine.id, "afterMs", [Math.round(laterUs / 1000)], () => {
      this.#cluster.stop(machine, { withPower: false });
      const image = machine.takeImage();
      this.#cluster.start(machine);
      // The worst case: one voter lags, and the leader, which has the newest peer records, is down.
      const isWorst = random.chance(0.6);
      const behindFromUs = Math.min(laterUs / 2, 600_000);
      if (isWorst) this.#after(behindFromUs, () => this.#isolateFollower(machine, random, laterUs - behindFromUs));
      this.#after(laterUs, () => {
        if (!this.#isDetectable(machine, image)) return;
        this.#cluster.stop(machine, { withPower: false });
        this.#world.coverage.sometimes("a disk was rolled back");
        this.#world.trace.note(
          "rollback",
          machine.id,
          "to term index",
          image.durablePosition.term,
          image.durablePosition.index,
        );
        image.restore();
        if (isWorst) this.#crashLeader(random);
        this.#cluster.start(machine);
      });
    });
  }

  /** Isolates a follower other than `machine`. */
  #isolateFollower(machine: Machine, random: Random, lengthUs: number): void {
    const { processes, machines, network } = this.#cluster;
    const others = processes.filter(({ id, raft }) => id !== machine.id && raft.core?.role === "follower");
    if (others.length === 0) return;
    const { id } = random.pick(others);
    const directions = [...machines.keys()].flatMap((other): (readonly [string, string])[] => {
      return other === id ? [] : [[id, other] as const, [other, id] as const];
    });
    this.#after(lengthUs, network.cut(directions));
  }

  #crashLeader(random: Random): void {
    const leader = this.#cluster.processes.find(({ raft }) => raft.core?.role === "leader")?.machine;
    if (leader === undefined) return;
    this.#cluster.stop(leader, { withPower: false });
    this.#after(random.logUniform(500_000, 6_000_000), () => this.#cluster.start(leader));
  }

  /** Whether every quorum with this node includes another voter whose stored peer record is newer than the image. */
  #isDetectable(machine: Machine, { start, durablePosition, configuration }: DiskImage): boolean {
    const { ledger } = this.#cluster;
    const { configuration: now } = ledger;
    if (machine.log.isDamaged || !areSameVoters(configuration, now) || clusterVersionOf(configuration) < 2)
      return false;
    if (this.#cluster.isAnyRolledBack || this.#cluster.isChanging) return false;
    const others = now.voters.filter((nodeId) => nodeId !== machine.nodeId);
    const unaware = others.filter((nodeId) => {
      const { record } = this.#cluster.machineOf(now, nodeId)?.peerRecords ?? { record: null };
      const known = record?.peers.find(({ incarnation }) => incarnation === machine.identity.incarnation);
      return (
        known === undefined ||
        ((known.start?.number ?? 0) <= start && !isBehind(durablePosition, known.durablePosition))
      );
    });
    return !isQuorum(now, [machine.nodeId, ...unaware]);
  }

  /** Flips one bit in the log of a stopped node. The node must not start until the disk is repaired. */
  #flipBit(random: Random): void {
    const machine = this.#machine(random);
    const damagedUs = random.logUniform(50_000, 4_000_000);
    if (machine.log.isDamaged) return;
    this.#world.fault("bitFlip", machine.id, "forMs", [Math.round(damagedUs / 1000)], () => {
      this.#cluster.stop(machine, { withPower: false });
      machine.log.flipBit(random);
      this.#cluster.start(machine);
      this.#after(damagedUs, () => {
        this.#cluster.repair(machine);
        this.#cluster.start(machine);
      });
    });
  }
}

function areSameVoters(one: Configuration, other: Configuration): boolean {
  const named = ({ voters, members }: Configuration): string =>
    voters.map((nodeId) => `${nodeId} ${members[nodeId]?.incarnation}`).join();
  return !isJoint(one) && !isJoint(other) && named(one) === named(other);
}
