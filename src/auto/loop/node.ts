/**
 * @module
 * What an instance knows about its node, from the node's creation until it is dropped. The node may stop and start again
 * in between.
 */

import { type Observation, unobserved } from "../../cluster/join/observation.ts";
import type { ClusterPosition, DirectoryIdentity } from "../../storage/directory/data-directory.ts";
import {
  type FoundingProposal,
  type HostedNodeView,
  type InstanceAction,
  type LogPosition,
  type NodeIncarnation,
} from "../decide/types.ts";

export interface NodeIds {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly recoveredFrom?: ClusterPosition | undefined;
}

/** How the first start creates the node. */
export interface Creation {
  readonly incarnation: string;
  readonly begin:
    | Extract<DirectoryIdentity["begin"], { kind: "found" }>
    | { readonly kind: "join"; readonly address: string; readonly displaces: readonly string[] };
}

export interface NodeState {
  readonly id: string;
  readonly clusterId: string;
  /** Set if `balsa recover` created the node. */
  readonly recoveredFrom: ClusterPosition | undefined;
  /** Null after the first start: on a directory that was lost since, the node could vote twice. */
  creation: Creation | null;
  isRunning: boolean;
  hasStarted: boolean;
  /** The latest observation of the running node, and the end of its log at that time. */
  observation: Observation;
  logEnd: LogPosition;
  /** Whether the node was last known as a standby, or was created to become one. */
  isStandby: boolean;
  /** Whether it has never caught up, and so holds nothing that a quorum relies on. */
  isNew: boolean;
  isAccepted: boolean;
  /** Whether the leader is to remove it, also after a restart. */
  isLeaving: boolean;
}

/** Without `creation`, the node's files exist. */
export function newNode({ nodeId, clusterId, recoveredFrom }: NodeIds, creation: Creation | null = null): NodeState {
  return {
    id: nodeId,
    clusterId,
    recoveredFrom,
    creation,
    isRunning: false,
    hasStarted: false,
    observation: unobserved,
    logEnd: { term: 0, index: 0 },
    isStandby: false,
    isNew: creation !== null,
    isAccepted: false,
    isLeaving: false,
  };
}

/** A first voter. If `isRestored`, its files exist already. */
export function foundingNode(founding: FoundingProposal, identity: NodeIncarnation, isRestored: boolean): NodeState {
  const { clusterId, expect, dropAfterMs } = founding;
  const { nodeId, incarnation } = identity;
  const voters = founding.voters.map(({ id: _id, round: _round, ...voter }) => voter);
  const begin = { kind: "found", voters, policy: { expect, dropAfterMs } } as const;
  return newNode({ nodeId, clusterId }, isRestored ? null : { incarnation, begin });
}

export function joiningNode(action: Extract<InstanceAction, { kind: "join" }>): NodeState {
  const { clusterId, addresses, identity, asStandby, displaces } = action;
  const { nodeId, incarnation } = identity;
  const begin = { kind: "join", address: addresses[0] ?? "", displaces } as const;
  return { ...newNode({ nodeId, clusterId }, { incarnation, begin }), isStandby: asStandby };
}

/** `raftAddr` is this instance's. Returns whether the observation differs from the previous one. */
export function recordObservation(node: NodeState, observation: Observation, raftAddr: string): boolean {
  const { state, isCaughtUp, members } = observation;
  if (state === "voter" || state === "standby") node.isStandby = state === "standby";
  node.isNew &&= !isCaughtUp && state !== "voter";
  const hasOtherVoter = members.some(({ id, role }) => id !== node.id && role === "voter");
  const isListedHere = members.some((member) => member.id === node.id && member.raftAddr === raftAddr);
  node.isAccepted ||= isCaughtUp && hasOtherVoter && isListedHere;
  const isChanged = JSON.stringify(observation) !== JSON.stringify(node.observation);
  node.observation = observation;
  return isChanged;
}

/** `raftAddr` is this instance's. */
export function nodeViewOf(node: NodeState, raftAddr: string): HostedNodeView {
  const { id, clusterId, isAccepted } = node;
  const { state, hasLeader, isCaughtUp, clusterVersion, toleratesLoss, freeSlots, heldSlots } = node.observation;
  const members = node.observation.members.filter(({ role }) => role === "voter");
  // A recovered node is listed without an address until it has announced one.
  const voters = members.map((member) => (member.raftAddr === "" ? raftAddr : member.raftAddr));
  const view = {
    state,
    hasLeader,
    isCaughtUp,
    clusterVersion,
    toleratesLoss,
    freeSlots,
    heldSlots,
    clusterId,
    id,
    voters,
    isAccepted,
  };
  if (hasLeader || clusterVersion === 0) return view;
  return { ...view, logEnd: { nodeId: id, ...node.logEnd, voters: members.map((member) => member.id) } };
}
