/**
 * @module
 * The nodes of simulated instances: real Raft cores, and the requests that a managed node makes of its leader.
 */

import type { FoundingProposal, HostedNodeView, NodeIncarnation } from "../../../src/auto/decide/types.ts";
import { applyChange, isVoter } from "../../../src/raft/members/configuration.ts";
import { found } from "../../../src/raft/start.ts";
import {
  type Configuration,
  type ConfigurationStep,
  emptyConfiguration,
  type Member,
} from "../../../src/raft/types.ts";
import { CoreCluster } from "../../support/core-cluster.ts";
import { CoreNode, optionsOf } from "../../support/core-node.ts";
import type { Checker } from "./checker.ts";

export interface SimNode {
  readonly core: CoreNode;
  readonly clusterId: string;
  /** The position of its instance in the network. */
  readonly host: number;
  readonly member: Member;
  /** Where it listens now. */
  raftAddr: string;
  /** A final state that the node has learned from the leader. */
  end: "dropped" | "noFreeSlot" | null;
  isLeaving: boolean;
}

export class Nodes {
  /** The nodes whose disks a fault has taken. */
  readonly #lost = new Set<string>();
  /** For each link, named `leader>node`, the last tick in which the leader may count the node as live. */
  readonly #seemsLiveUntil = new Map<string, number>();
  /** Sets of voters that a leader has chosen, although only lost nodes that seemed live gave them a majority. */
  readonly #doomedVoters = new Set<string>();
  #ticks = 0;
  readonly #cores = new CoreCluster([]);
  readonly #nodes = new Map<string, SimNode>();
  readonly #checker: Checker;
  readonly #reaches: (from: number, to: number) => boolean;
  #proposals = 0;
  #pending: { readonly core: CoreNode; readonly write: string }[] = [];

  constructor(checker: Checker, reaches: (from: number, to: number) => boolean) {
    this.#checker = checker;
    this.#reaches = reaches;
    this.#cores.shouldDrop = ({ from, to }) => {
      const [sender, receiver] = [this.#nodes.get(from), this.#nodes.get(to)];
      return sender === undefined || receiver === undefined || !this.#connects(sender, receiver);
    };
  }

  get all(): SimNode[] {
    return [...this.#nodes.values()];
  }

  create(
    identity: NodeIncarnation,
    place: { readonly clusterId: string; readonly host: number; readonly httpAddr: string; readonly raftAddr: string },
    founding?: FoundingProposal,
  ): SimNode {
    this.#checker.nodeCreated(identity);
    const { nodeId, incarnation } = identity;
    const { clusterId, host, httpAddr, raftAddr } = place;
    const core = new CoreNode(optionsOf(nodeId, { incarnation, seed: host }), emptyConfiguration);
    if (founding !== undefined) {
      const { voters, expect, dropAfterMs } = founding;
      found(core.state, { voters, policy: { expect, dropAfterMs } });
      core.collect();
      this.#cores.work(core);
    }
    const member = { httpAddr, raftAddr, incarnation, standing: "voter" } as const;
    const node = { core, clusterId, host, member, raftAddr, end: null, isLeaving: false };
    this.#cores.nodes.push(core);
    this.#nodes.set(nodeId, node);
    return node;
  }

  delete({ core }: SimNode): void {
    core.crash();
    this.#nodes.delete(core.id);
    this.#cores.nodes.splice(this.#cores.nodes.indexOf(core), 1);
  }

  /** One tick of every running node, with a write at each leader if `writes` is set. */
  tick(writes: boolean): void {
    for (const node of this.#nodes.values()) {
      if (!node.core.alive) continue;
      this.#contactLeader(node);
      if (!writes || node.core.state.role !== "leader") continue;
      const write = `write ${++this.#proposals}`;
      this.#cores.propose(node.core.id, write, this.#proposals);
      this.#pending.push({ core: node.core, write });
    }
    this.#cores.tick(1);
    this.#ticks += 1;
    for (const leader of this.all.filter(({ core }) => core.alive && core.state.role === "leader")) {
      this.#noteContacts(leader);
      this.#noteDoomedVoters(leader.core);
    }
    // A write that takes longer than a tick has timed out, and its outcome is unknown.
    for (const { core, write } of this.#pending) {
      if (core.commands.includes(write)) this.#checker.acknowledge(core, write);
    }
    this.#pending = [];
  }

  viewOf(node: SimNode): HostedNodeView {
    const { core, clusterId, end } = node;
    const { configuration } = core.disk;
    const state = end ?? (isVoter(configuration, core.id) ? "voter" : "joining");
    const leader = this.#leaderOf(node);
    const fixed = { clusterId, state, id: core.id, heldSlots: null, clusterVersion: 18, isAccepted: true } as const;
    if (leader === undefined || configuration.members[core.id] === undefined) {
      return { ...fixed, hasLeader: false, toleratesLoss: false, freeSlots: 0, voters: [], isCaughtUp: false };
    }
    const { members, voters } = leader.core.disk.configuration;
    const healthy = this.#reachedBy(leader).filter((id) => members[id] !== undefined);
    const staying = healthy.filter((id) => members[id]?.standing !== "leaving");
    const toleratesLoss =
      state === "voter" && isMajority(healthy.filter((id) => voters.includes(id)).length - 1, voters);
    const addresses = voters.map((id) => this.#nodes.get(id)?.raftAddr ?? `${id}:1`);
    const freeSlots = Math.max(0, 5 - staying.length);
    return { ...fixed, hasLeader: true, toleratesLoss, freeSlots, voters: addresses, isCaughtUp: state === "voter" };
  }

  /** Whether every configuration that is in use, or may come into use, has a majority of disks without this node. */
  survivesLossOf(victim: SimNode | null): boolean {
    const survives = (ids: readonly string[]): boolean =>
      ids.length === 0 || isMajority(ids.filter((id) => this.#nodes.has(id) && id !== victim?.core.id).length, ids);
    return this.all
      .flatMap(({ core }) => configurationsOf(core))
      .every(({ voters, learners }) => survives(voters) && survives([...voters, ...learners]));
  }

  /** Call it when a fault takes the node's disk. */
  noteLoss(node: SimNode | null): void {
    if (node !== null) this.#lost.add(node.core.id);
  }

  /**
   * Whether a change has taken effect that relied on a node whose loss the leader could not have noticed yet. The result
   * is the same as that of a loss just after the change, which `survivesLossOf` excludes.
   */
  get hasLostMajority(): boolean {
    return this.all.some(({ core }) => this.#doomedVoters.has(core.disk.configuration.voters.join()));
  }

  #noteContacts(leader: SimNode): void {
    const until = this.#ticks + Math.ceil(optionsOf(leader.core.id).electionTimeoutTicks / 2);
    for (const id of this.#reachedBy(leader)) this.#seemsLiveUntil.set(`${leader.core.id}>${id}`, until);
  }

  #noteDoomedVoters(leader: CoreNode): void {
    const unnoticed = [...this.#lost].filter(
      (id) => (this.#seemsLiveUntil.get(`${leader.id}>${id}`) ?? 0) >= this.#ticks,
    );
    if (unnoticed.length === 0) return;
    for (const { voters } of configurationsOf(leader)) {
      const left = voters.filter((id) => this.#nodes.has(id)).length;
      const seeming = left + voters.filter((id) => unnoticed.includes(id)).length;
      if (!isMajority(left, voters) && isMajority(seeming, voters)) this.#doomedVoters.add(voters.join());
    }
  }

  /** Joins, leaves, or learns of its removal. */
  #contactLeader(node: SimNode): void {
    const leader = this.#leaderOf(node)?.core;
    if (leader === undefined || node.end !== null) return;
    const nodeId = node.core.id;
    const member = leader.disk.configuration.members[nodeId];
    if (member !== undefined) {
      if (!node.isLeaving || member.standing === "leaving") return;
      this.#request(leader, { kind: "update", nodeId, member: { ...member, standing: "leaving" } });
    } else if (hasRemoved(leader, nodeId)) node.end = "dropped";
    else if (this.#request(leader, { kind: "addLearner", nodeId, member: node.member }) === "noFreeSlot") {
      node.end = "noFreeSlot";
    }
  }

  /** Returns the reason for a rejection. */
  #request(leader: CoreNode, step: ConfigurationStep): string | undefined {
    this.#cores.change(leader.id, { steps: [step], transition: "auto" }, ++this.#proposals);
    this.#cores.endStep(leader);
    return leader.proposals.refused.findLast(({ proposalId }) => proposalId === this.#proposals)?.reason;
  }

  /** A leader that the node reaches, and that could confirm a read. */
  #leaderOf(node: SimNode): SimNode | undefined {
    return this.all.find((other) => {
      if (other.core.state.role !== "leader" || !this.#connects(node, other)) return false;
      const { configuration, applied, hardState } = other.core.disk;
      const reached = this.#reachedBy(other).filter((id) => configuration.voters.includes(id));
      return applied.at(-1)?.term === hardState.currentTerm && isMajority(reached.length, configuration.voters);
    });
  }

  #reachedBy(node: SimNode): string[] {
    return this.all.filter((other) => this.#connects(node, other)).map(({ core }) => core.id);
  }

  #connects(a: SimNode, b: SimNode): boolean {
    return a.core.alive && b.core.alive && a.clusterId === b.clusterId && this.#reaches(a.host, b.host);
  }
}

export function isMajority(count: number, of: readonly unknown[]): boolean {
  return count > of.length / 2;
}

function hasRemoved({ disk }: CoreNode, nodeId: string): boolean {
  const steps = disk.applied.flatMap((entry) => (entry.kind === "configuration" ? entry.change.steps : []));
  return steps.some((step) => step.kind === "remove" && step.nodeId === nodeId);
}

/** The node's applied configuration, and those that follow in its log. */
function configurationsOf({ disk }: CoreNode): Configuration[] {
  let latest = disk.configuration;
  const configurations = [latest];
  for (const entry of disk.entries) {
    if (entry.kind !== "configuration" || entry.index <= disk.appliedIndex) continue;
    latest = applyChange(latest, entry.change);
    configurations.push(latest);
  }
  return configurations;
}
