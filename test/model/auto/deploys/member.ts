/**
 * @module
 * Performs the tasks of `stepMember` on simulated cores, with calls in place of HTTP.
 */

import {
  endsRest,
  type MemberInput,
  type MemberState,
  type MemberTask,
  stepMember,
} from "../../../../src/cluster/join/member-step.ts";
import { type NodeFacts, type Observation, observationOf } from "../../../../src/cluster/join/observation.ts";
import { clusterVersionOf } from "../../../../src/raft/members/configuration.ts";
import { isStandby } from "../../../../src/raft/members/policy.ts";
import type { Member } from "../../../../src/raft/types.ts";
import type { Core } from "./cores.ts";
import type { World } from "./world.ts";

const readyAgeMs = 3_000;

export interface MemberSetup {
  readonly core: Core;
  readonly state: MemberState;
  readonly addresses: Pick<Member, "httpAddr" | "raftAddr">;
  readonly peers: () => readonly string[];
  /** Whether it makes no request before it starts leaving. */
  readonly isIdle?: true;
}

export class SimMember {
  readonly core: Core;
  readonly state: MemberState;
  readonly #world: World;
  readonly #setup: MemberSetup;
  #dueAtMs: number;
  #facts: readonly unknown[] = [];

  constructor(world: World, setup: MemberSetup) {
    this.core = setup.core;
    this.state = setup.state;
    this.#world = world;
    this.#setup = setup;
    this.#dueAtMs = setup.isIdle ? Infinity : 0;
  }

  /** The node's own checks in `/readyz`. */
  get isReady(): boolean {
    const { alive, freshAtMs } = this.core;
    const { id, configuration, leaderId } = this.core.state;
    const standing = configuration.members[id]?.standing;
    const hasItsRole = standing === "leaving" || configuration.voters.includes(id) || isStandby(configuration, id);
    return alive && leaderId !== null && hasItsRole && this.#world.nowMs - freshAtMs <= readyAgeMs;
  }

  /** Whether the node would report a change. As there, a follower learns nothing about the health of other members. */
  hasChanged(): boolean {
    const { configuration, leaderId, currentTerm, role } = this.core.state;
    const { cores } = this.#world;
    const links = Object.keys(configuration.members).map((id) => cores.running(id) !== undefined);
    const health = role === "leader" ? this.#members().map(({ healthy }) => healthy) : [];
    const before = this.#facts;
    this.#facts = [configuration, leaderId, currentTerm, this.isReady, ...links, ...health];
    return this.#facts.length !== before.length || this.#facts.some((fact, at) => fact !== before[at]);
  }

  startLeaving(): void {
    if (this.state.intent === "stay") this.#dueAtMs = 0;
    this.state.intent = "leave";
  }

  observe(): Observation {
    const { id, configuration, leaderId } = this.core.state;
    const facts = {
      id,
      hasLeader: leaderId !== null,
      isVoter: configuration.voters.includes(id),
      isReady: this.isReady,
      isShortOfSpace: false,
      clusterVersion: clusterVersionOf(configuration),
      policy: null,
      members: this.#members(),
    };
    const observation = observationOf(facts, this.state.outcome);
    if (endsRest(this.state, observation)) this.#dueAtMs = 0;
    return observation;
  }

  tick(): void {
    const { nowMs } = this.#world;
    if (nowMs < this.#dueAtMs || this.state.outcome !== null) return;
    let task = stepMember(this.state, { kind: "due" });
    while (task.kind !== "pause") task = stepMember(this.state, this.#perform(task));
    this.#dueAtMs = nowMs + task.ms;
  }

  #perform(task: Exclude<MemberTask, { kind: "pause" }>): MemberInput {
    switch (task.kind) {
      case "checkLog":
        return { kind: "logChecked", isEmpty: this.core.state.log.lastIndex === 0 };
      case "checkReady":
        return { kind: "readyChecked", isReady: this.isReady };
      case "join":
        return this.#join();
      case "listStandbys": {
        const configuration = this.#leader()?.state.configuration;
        const ids = configuration?.learners.filter((id) => isStandby(configuration, id)) ?? [];
        return { kind: "standbysListed", node: task.node, ids };
      }
      case "displace":
        this.#world.counts.displacements += 1;
        this.#update(task.id, { standing: "leaving" });
        return { kind: "attempted" };
      case "sendIntent": {
        const hadLeader = this.core.state.leaderId !== null;
        const standing = task.intent === "leave" ? "leaving" : "voter";
        const response = this.#update(this.core.id, { ...(hadLeader && this.#setup.addresses), standing });
        return { kind: "intentSent", intent: task.intent, response, hadLeader };
      }
    }
  }

  #join(): MemberInput {
    const { cores, counts } = this.#world;
    const { id: nodeId, options } = this.core;
    const leader = this.#leader();
    const known = leader?.state.configuration.members[nodeId];
    if (leader === undefined || known?.standing === "voter") return { kind: "attempted" };
    const member = { ...this.#setup.addresses, incarnation: options.incarnation ?? "", standing: "voter" } as const;
    const rejection = cores.change(leader, { kind: known === undefined ? "addLearner" : "update", nodeId, member });
    if (rejection === undefined) counts.copies += 1;
    return rejection === "noFreeSlot" ? { kind: "noFreeSlot", node: leader.id } : { kind: "attempted" };
  }

  /** A change is accepted by a later request that finds it applied. */
  #update(nodeId: string, change: Partial<Member>): "accepted" | "notFound" | "failed" {
    const leader = this.#leader();
    if (leader === undefined) return "failed";
    const known = leader.state.configuration.members[nodeId];
    if (known === undefined) return "notFound";
    const member = { ...known, ...change };
    if (member.standing === known.standing && member.httpAddr === known.httpAddr) return "accepted";
    this.#world.cores.change(leader, { kind: "update", nodeId, member });
    return "failed";
  }

  /** Undefined if no request would reach a leader. */
  #leader(): Core | undefined {
    const { instances, cores } = this.#world;
    const { id, clusterId, state } = this.core;
    const knowsLeader = (address: string): boolean => {
      const core = instances.get(address)?.core;
      return core?.alive === true && core.id !== id && core.clusterId === clusterId && core.state.leaderId !== null;
    };
    const isReached =
      state.leaderId !== null ||
      this.#setup.peers().some(knowsLeader) ||
      Object.values(state.configuration.members).some(({ httpAddr }) => knowsLeader(httpAddr));
    return isReached ? cores.leaders.find((leader) => leader.clusterId === clusterId) : undefined;
  }

  /** The members of this node's configuration, with the leader's view of their health. */
  #members(): NodeFacts["members"][number][] {
    const { configuration, leaderId, options } = this.core.state;
    const leader = this.#world.cores.running(leaderId)?.state;
    const reports = leader?.role === "leader" ? leader.progress : [];
    return Object.entries(configuration.members).map(([id, { httpAddr, raftAddr, standing }]) => {
      const report = reports.find((each) => each.id === id);
      const hasResponded = report !== undefined && report.clusterVersionMax > 0;
      const isResponsive = hasResponded && report.silentTicks <= options.electionTimeoutTicks;
      return {
        id,
        httpAddr,
        raftAddr,
        role: configuration.voters.includes(id) ? "voter" : "learner",
        healthy: isResponsive || (report !== undefined && id === leaderId),
        leaving: standing === "leaving",
        standby: isStandby(configuration, id),
        joining: standing === "voter",
      };
    });
  }
}
