/**
 * @module
 * The node of a simulated instance. It mirrors `HostedNode` and `ManagedMember`, with calls in place of HTTP.
 */

import type { NodeView } from "../../../../src/cluster/auto/decide/instance.ts";
import type { Observation, ObservedMember } from "../../../../src/cluster/join/managed-member.ts";
import { clusterVersionOf } from "../../../../src/raft/members/configuration.ts";
import { isStandby } from "../../../../src/raft/members/policy.ts";
import type { Member } from "../../../../src/raft/types.ts";
import type { Core } from "./cores.ts";
import type { World } from "./world.ts";

const checkMs = 500;
const readyAgeMs = 3_000;

type Sight = Omit<Observation, "policy" | "isShortOfSpace">;

const unobserved: Sight = {
  state: "joining",
  hasLeader: false,
  isCaughtUp: false,
  clusterVersion: 0,
  toleratesLoss: false,
  freeSlots: 0,
  heldSlots: null,
  members: [],
};

export class SimNode {
  readonly core: Core;
  observation: Sight = unobserved;
  outcome: "dropped" | "noFreeSlot" | null = null;
  intent: "stay" | "leave" = "stay";
  isAwaited = false;
  readonly #world: World;
  readonly #addresses: Pick<Member, "httpAddr" | "raftAddr">;
  /** Null unless this process has created the node in order to join. */
  readonly #displaces: string[] | null;
  #confirmed: "stay" | "leave" | null = null;
  #checkedAtMs = 0;
  #freshAtMs = -Infinity;

  constructor(world: World, core: Core, addresses: Pick<Member, "httpAddr" | "raftAddr">, displaces: string[] | null) {
    this.#world = world;
    this.core = core;
    this.#addresses = addresses;
    this.#displaces = displaces;
  }

  get view(): NodeView {
    const { members, ...shown } = this.observation;
    const voters = members.flatMap(({ role, raftAddr }) => (role === "voter" ? [raftAddr] : []));
    return { ...shown, clusterId: this.core.clusterId, id: this.core.id, voters, isAccepted: true };
  }

  /** The node's own checks in `/readyz`. */
  get isReady(): boolean {
    const { id, configuration, leaderId } = this.core.state;
    const standing = configuration.members[id]?.standing;
    const hasItsRole = standing === "leaving" || configuration.voters.includes(id) || isStandby(configuration, id);
    return this.core.alive && leaderId !== null && hasItsRole && this.#world.nowMs - this.#freshAtMs <= readyAgeMs;
  }

  /** Returns whether the observation has changed. */
  observe(): boolean {
    const { id, configuration, leaderId } = this.core.state;
    const members = this.#members();
    const learnerState = isStandby(configuration, id) ? "standby" : "joining";
    const state = this.outcome ?? (configuration.voters.includes(id) ? "voter" : learnerState);
    const isCaughtUp = (state === "voter" || state === "standby") && this.isReady;
    const healthy = members.filter((member) => member.healthy);
    const hasSpareVoter = (healthy.filter(({ role }) => role === "voter").length - 1) * 2 > configuration.voters.length;
    const heldSlots = healthy.length === 0 ? null : healthy.filter(({ holdsSlot }) => holdsSlot).length;
    const before = JSON.stringify(this.observation);
    this.observation = {
      state,
      hasLeader: leaderId !== null,
      isCaughtUp,
      clusterVersion: clusterVersionOf(configuration),
      toleratesLoss: state === "voter" && hasSpareVoter && isCaughtUp,
      freeSlots: Math.max(0, 5 - (heldSlots ?? 5)),
      heldSlots,
      members,
    };
    return JSON.stringify(this.observation) !== before;
  }

  /** Makes the request that is due. `leader` is undefined if no request would reach one. */
  tick(leader: Core | undefined): void {
    const { nowMs } = this.#world;
    const { log, leaderId } = this.core.state;
    if (leader === undefined || this.outcome !== null) return;
    const member = leader.state.configuration.members[this.core.id];
    const isRecent = leaderId === leader.id && log.appliedIndex + 3 >= leader.state.log.commitIndex;
    if (member !== undefined && isRecent) this.#freshAtMs = nowMs;
    if (this.intent === "stay" && this.#displaces !== null && log.lastIndex === 0) {
      if (member?.standing !== "voter") this.#join(leader, this.#displaces);
      return;
    }
    const isUrgent = this.isAwaited || this.#confirmed !== this.intent;
    if (!isUrgent && nowMs - this.#checkedAtMs < checkMs) return;
    this.#checkedAtMs = nowMs;
    if (!isUrgent && this.isReady) return;
    if (member === undefined) this.outcome = "dropped";
    else this.#sendIntent(leader, member);
  }

  #join(leader: Core, displaces: string[]): void {
    const { cores, counts } = this.#world;
    const { id: nodeId, options } = this.core;
    const { configuration } = leader.state;
    const member = { ...this.#addresses, incarnation: options.incarnation ?? "", standing: "voter" } as const;
    const kind = configuration.members[nodeId] === undefined ? "addLearner" : "update";
    const rejection = cores.change(leader, { kind, nodeId, member });
    if (rejection === undefined) counts.copies += 1;
    if (rejection !== "noFreeSlot") return;
    const displaced = displaces.find((id) => isStandby(configuration, id));
    const standby = configuration.members[displaced ?? ""];
    if (displaced === undefined || standby === undefined) {
      this.outcome = "noFreeSlot";
      return;
    }
    displaces.splice(displaces.indexOf(displaced), 1);
    counts.displacements += 1;
    cores.change(leader, { kind: "update", nodeId: displaced, member: { ...standby, standing: "leaving" } });
  }

  #sendIntent(leader: Core, known: Member): void {
    const hasLeader = this.core.state.leaderId !== null;
    const standing = this.intent === "leave" ? "leaving" : "voter";
    const member: Member = { ...known, ...(hasLeader && this.#addresses), standing };
    const isKnown = known.standing === standing && known.httpAddr === member.httpAddr;
    if (!isKnown) this.#world.cores.change(leader, { kind: "update", nodeId: this.core.id, member });
    this.#confirmed = isKnown && hasLeader ? this.intent : null;
  }

  /** The members of this node's configuration, with the leader's view of their health. */
  #members(): ObservedMember[] {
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
        holdsSlot: standing === "voter",
      };
    });
  }
}
