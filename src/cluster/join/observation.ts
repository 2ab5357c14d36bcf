/**
 * @module
 * What the member of a managed cluster concludes from its own node's responses.
 */

import { votersMax } from "../../raft/members/policy.ts";
import type { Policy } from "../../raft/types.ts";
import { type ReportedMember } from "./node-calls.ts";

export interface ObservedMember extends Omit<ReportedMember, "joining" | "matchIndex"> {
  /** It votes or waits to, and is not leaving. */
  readonly holdsSlot: boolean;
}

export interface Observation {
  /** `dropped` and `noFreeSlot` are final. The node keeps running until it is closed. */
  readonly state: "joining" | "standby" | "voter" | "dropped" | "noFreeSlot";
  readonly hasLeader: boolean;
  /** This node is a voter or a standby whose state is recent. */
  readonly isCaughtUp: boolean;
  readonly isShortOfSpace: boolean;
  /** 0 until this node has responded. */
  readonly clusterVersion: number;
  /** This node is a ready voter, and the healthy voters would still be a quorum without any one of them. */
  readonly toleratesLoss: boolean;
  /** How many newcomers the leader would probably admit as voters; 0 without a leader. */
  readonly freeSlots: number;
  /** The healthy members that hold the slot of a voter or a standby; null without a leader. */
  readonly heldSlots: number | null;
  /** Null until this node has applied its first configuration. */
  readonly policy: Policy | null;
  readonly members: readonly ObservedMember[];
}

/** What is known of a node that has not responded. */
export const unobserved: Observation = {
  state: "joining",
  hasLeader: false,
  isCaughtUp: false,
  isShortOfSpace: false,
  clusterVersion: 0,
  toleratesLoss: false,
  freeSlots: 0,
  heldSlots: null,
  policy: null,
  members: [],
};

/** What the node says about itself and its cluster. */
export interface NodeFacts extends Pick<Observation, "hasLeader" | "isShortOfSpace" | "clusterVersion" | "policy"> {
  readonly id: string;
  readonly isVoter: boolean;
  /** Whether the node's own checks in `/readyz` pass. */
  readonly isReady: boolean;
  readonly members: readonly Omit<ReportedMember, "matchIndex">[];
}

/** `outcome` is the member's final state, if it has one. */
export function observationOf(facts: NodeFacts, outcome: "dropped" | "noFreeSlot" | null): Observation {
  const { id, hasLeader, isShortOfSpace, clusterVersion, policy } = facts;
  const members = facts.members.map(({ id, httpAddr, raftAddr, role, healthy, leaving, standby, joining }) => {
    const holdsSlot = !leaving && (role === "voter" || joining);
    return { id, httpAddr, raftAddr, role, healthy, leaving, standby, holdsSlot };
  });
  const learnerState = members.some((member) => member.id === id && member.standby) ? "standby" : "joining";
  const state = outcome ?? (facts.isVoter ? "voter" : learnerState);
  const isCaughtUp = (state === "voter" || state === "standby") && facts.isReady;
  const voters = members.filter(({ role }) => role === "voter");
  const hasSpareVoter = (voters.filter(({ healthy }) => healthy).length - 1) * 2 > voters.length;
  const holders = members.filter((member) => member.healthy && member.holdsSlot);
  // A leader's report shows at least the leader as healthy.
  const hasReport = members.some(({ healthy }) => healthy);
  return {
    state,
    hasLeader,
    isCaughtUp,
    isShortOfSpace,
    clusterVersion,
    toleratesLoss: state === "voter" && hasSpareVoter && isCaughtUp,
    freeSlots: hasReport ? Math.max(0, votersMax - holders.length) : 0,
    heldSlots: hasReport ? holders.length : null,
    policy,
    members,
  };
}
