/**
 * @module
 * The instances of a managed cluster. They are added, closed and lost during the fault phase. Each sends the requests
 * that a real node sends (`src/cluster/join/managed-member.ts`), and the leader does the rest.
 */

import type { MemberChange, RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import type { Policy } from "../../../../src/raft/types.ts";
import { type Cluster, memberOf } from "../cluster.ts";
import type { Machine } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { Requests } from "./requests.ts";

const votersMax = 5;
const machinesMax = 12;
const pollUs = 200_000;
const timeoutMs = 2_000;

export class Deployment {
  readonly #cluster: Cluster;
  readonly #requests: Requests;
  readonly #policy: Policy;
  readonly #random: Random;
  readonly #leaving = new Set<Machine>();
  /** Instances that are down until the fault phase ends, as if their disks were lost. */
  readonly #lost = new Set<Machine>();
  /** Instances whose request has no response yet. */
  readonly #waiting = new Set<Machine>();
  #isStopped = false;

  constructor(cluster: Cluster, requests: Requests, policy: Policy) {
    this.#cluster = cluster;
    this.#requests = requests;
    this.#policy = policy;
    this.#random = cluster.world.random("deployment");
  }

  start(): void {
    this.#scheduleEvent(this.#random.logUniform(0.5, 4));
    this.#poll();
  }

  /** A lost instance may be needed for a quorum, since losses ignore the state of the others. */
  endFaults(): void {
    for (const machine of this.#lost) machine.isAbandoned = false;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Whether exactly the running instances are voters or standbys, and the policy has nothing left to do. */
  get isSettled(): boolean {
    const { ledger, processes, isChanging, world } = this.#cluster;
    const { voters, learners } = ledger.configuration;
    const running = processes.map(({ machine }) => machine);
    const mustStay = voters.length === this.#policy.expect && learners.length === 0;
    return (
      !isChanging &&
      this.#waiting.size === 0 &&
      learners.length <= (voters.length === votersMax ? (world.swarm.standbysMax ?? 0) : 0) &&
      voters.length >= this.#policy.expect &&
      running.length === voters.length + learners.length &&
      running.every((machine) => this.#isKnown(machine) && (mustStay || !this.#leaving.has(machine)))
    );
  }

  /** Stops a voter for good and starts a newcomer. Returns false if the quorum cannot spare a voter. */
  replaceVoter(): boolean {
    const { processes, ledger } = this.#cluster;
    const voters = processes.filter(({ machine }) => ledger.configuration.voters.includes(machine.nodeId));
    if (voters.length < 3) return false;
    this.#abandon(this.#random.pick(voters).machine);
    this.#add();
    return true;
  }

  #scheduleEvent(perSecond: number): void {
    const { world } = this.#cluster;
    world.schedule.after(this.#random.waitUs(perSecond), () => {
      if (!world.isFaultPhase) return;
      const event = this.#random.pick(["add", "add", "add", "close", "close", "stay", "lose"] as const);
      const { processes, machines } = this.#cluster;
      const [process] = this.#random.some(processes, 1);
      if (event === "add" && machines.size < machinesMax) world.fault("churn", "add", "", [], () => this.#add());
      else if (event !== "add" && process !== undefined)
        world.fault("churn", `${event} ${process.id}`, "", [], () => this.#change(event, process.machine));
      this.#scheduleEvent(perSecond);
    });
  }

  #change(event: "close" | "stay" | "lose", machine: Machine): void {
    if (event === "close") this.#leaving.add(machine);
    else if (event === "stay") this.#leaving.delete(machine);
    else {
      this.#lost.add(machine);
      this.#abandon(machine);
    }
  }

  #add(): void {
    this.#cluster.start(this.#cluster.addMachine(`n${this.#cluster.machines.size + 1}`, false));
  }

  #abandon(machine: Machine): void {
    machine.isAbandoned = true;
    this.#cluster.stop(machine, { withPower: true });
  }

  /** Whether the committed configuration has the instance, with its intent. */
  #isKnown(machine: Machine): boolean {
    const standing = this.#cluster.ledger.configuration.members[machine.nodeId]?.standing;
    return standing === (this.#leaving.has(machine) ? "leaving" : "voter");
  }

  #poll(): void {
    if (this.#isStopped) return;
    const { processes, world, ledger } = this.#cluster;
    for (const { machine, raft } of processes) {
      if (raft.core === null || this.#waiting.has(machine) || this.#isKnown(machine)) continue;
      const { nodeId } = machine;
      const member = memberOf(machine.id);
      const intent = this.#leaving.has(machine) ? "leave" : "stay";
      this.#send(
        machine,
        intent === "stay" && raft.core.log.lastIndex === 0
          ? { kind: "join", member: { ...member, nodeId, joinsAs: "voter" } }
          : { kind: "update", nodeId, httpAddr: null, raftAddr: null, incarnation: member.incarnation, intent },
      );
    }
    // A replacement may have lost its newcomer.
    if (!world.isFaultPhase && ledger.commitIndex > 0 && processes.length < this.#policy.expect) this.#add();
    world.schedule.after(pollUs, () => this.#poll());
  }

  #send(machine: Machine, change: MemberChange): void {
    const targets = this.#cluster.processes.filter(({ raft: { core } }) => {
      return core !== null && core.leaderId !== null && core.configuration.voters.includes(core.id);
    });
    if (targets.length === 0) return;
    this.#waiting.add(machine);
    const request = { kind: "changeMembers", change, unreachableMsMax: timeoutMs } as const;
    this.#requests.send(this.#random.pick(targets), request, { key: null, timeoutMs }, (outcome) => {
      this.#waiting.delete(machine);
      // Later, because a process must not stop within a step.
      this.#cluster.world.schedule.after(0, () => this.#onOutcome(machine, outcome));
    });
  }

  #onOutcome(machine: Machine, outcome: RequestOutcome | null): void {
    if (outcome?.kind !== "refused") return;
    const { world, ledger } = this.#cluster;
    const hasEntries = (machine.process?.raft.core?.log.lastIndex ?? 0) > 0;
    const isMember = ledger.configuration.members[machine.nodeId] !== undefined;
    if (outcome.code === "NO_FREE_SLOT") world.coverage.sometimes("a newcomer found no free slot");
    else if (outcome.code !== "MEMBER_NOT_FOUND") return;
    // An earlier join request may still admit it. The policy then drops it as silent, which may take long.
    if (isMember || (!hasEntries && world.isFaultPhase)) return;
    if (hasEntries) world.coverage.sometimes("an instance learned that it was dropped");
    this.#lost.delete(machine);
    this.#abandon(machine);
  }
}
