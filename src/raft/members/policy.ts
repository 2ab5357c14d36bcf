/**
 * @module
 * The membership decisions of a managed cluster, as pure functions of the leader's view of the members.
 *
 * The leader decides and appends in one step, and only while no other change is pending. So each decision is made on
 * the configuration that it changes. Raft's safety does not depend on the view being right, only availability does.
 */

import type { Configuration, Member, NodeId, Policy } from "../types.ts";
import { clusterVersionOf } from "./configuration.ts";

/** The most voters in a managed cluster. */
export const votersMax = 5;

/** The first cluster version with standbys. */
export const standbyClusterVersion = 9;

/** Whether the member is a learner that would vote, in a managed cluster that has more such members than slots. */
export function isStandby(configuration: Configuration, nodeId: NodeId): boolean {
  const { policy, voters, learners, members } = configuration;
  if (policy === undefined || clusterVersionOf(configuration) < standbyClusterVersion) return false;
  const candidates = learners.filter((id) => members[id]?.standing === "voter");
  return candidates.includes(nodeId) && voters.length + candidates.length > votersMax;
}

export interface MemberView extends Pick<Member, "standing" | "raftAddr"> {
  readonly id: NodeId;
  readonly isVoter: boolean;
  /** `silent`: no response for an election timeout. `doubtful`: it will soon be one of the other two. */
  readonly contact: "live" | "doubtful" | "silent";
  readonly silentMs: number;
  /** It is live and close to the commit index, so a quorum can rely on it. */
  readonly isCaughtUp: boolean;
  /** A voter was already removed to make room for this learner. */
  readonly hasReplaced: boolean;
}

export interface PolicyView {
  readonly policy: Policy;
  /** How many learners may wait for a voter's slot. */
  readonly standbysMax: number;
  readonly leaderId: NodeId;
  readonly members: readonly MemberView[];
}

export type PolicyAction =
  | { readonly kind: "promote"; readonly nodeId: NodeId }
  | { readonly kind: "drop"; readonly nodeId: NodeId; readonly reason: string; readonly replacedBy?: NodeId }
  /** The leader is next to be dropped, so `nodeId` must lead first. */
  | { readonly kind: "transfer"; readonly nodeId: NodeId };

/** The leader's next action, or null. Learners come first, so that the voters grow before they shrink. */
export function nextPolicyAction(view: PolicyView): PolicyAction | null {
  return placeLearner(view) ?? dropVoter(view) ?? dropLearner(view);
}

/**
 * Whether another learner may join, as a voter or a standby. Silent and leaving members hold no slot. `unknown`: it
 * depends on a doubtful member.
 */
export function freeSlot({ members, standbysMax }: PolicyView): "free" | "none" | "unknown" {
  const holders = members.filter((member) => holdsSlot(member));
  if (holders.length < votersMax + standbysMax) return "free";
  return holders.some(({ contact }) => contact === "doubtful") ? "unknown" : "none";
}

/** Whether a leaving voter still runs, and cannot be removed until a learner has caught up. */
export function waitsForSuccessor(view: PolicyView): boolean {
  const staying = view.members.filter(({ standing, isCaughtUp }) => standing === "voter" && isCaughtUp);
  const isLeaving = ({ standing, contact }: MemberView): boolean => standing === "leaving" && contact !== "silent";
  return staying.length < view.policy.expect && votersIn(view).some(isLeaving);
}

function holdsSlot({ standing, contact }: MemberView): boolean {
  return standing === "voter" && contact !== "silent";
}

/**
 * Promotes a learner that has caught up, or first makes room for it. Without room, it stays as a standby.
 *
 * A silent voter is removed before the promotion. The other order would need three of four voters, one of them dead, so
 * a learner that failed just then would stop the cluster.
 */
function placeLearner(view: PolicyView): PolicyAction | null {
  const voters = votersIn(view);
  const ready = view.members.filter((member) => !member.isVoter && member.standing === "voter" && member.isCaughtUp);
  const learner = ready.find(({ hasReplaced }) => hasReplaced) ?? ready[0];
  if (learner === undefined) return null;
  const hasRoom = voters.length < votersMax;
  const promotion = hasQuorum([...voters, learner]) ? ({ kind: "promote", nodeId: learner.id } as const) : null;
  // A replacement may leave one voter too few, and is completed before the next one starts.
  if (voters.length < view.policy.expect || (learner.hasReplaced && hasRoom)) return promotion;

  const silent = voters.filter(({ contact }) => contact === "silent");
  const replaced = silent.find(({ raftAddr }) => raftAddr === learner.raftAddr) ?? longestSilent(silent);
  if (replaced !== undefined) return removal(view, replaced, `it is silent, and ${learner.id} replaces it`, learner.id);
  if (voters.some(({ contact }) => contact === "doubtful")) return null;
  if (hasRoom) return promotion;
  const leaving = nextLeaving(view);
  if (leaving !== undefined) return removal(view, leaving, `it is leaving, and ${learner.id} replaces it`, learner.id);
  const isSurplus = ready.length > view.standbysMax;
  return isSurplus ? { kind: "drop", nodeId: learner.id, reason: `${votersMax} other members vote` } : null;
}

/** Drops a voter without a replacement, if more than `expect` vote. */
function dropVoter(view: PolicyView): PolicyAction | null {
  const voters = votersIn(view);
  if (voters.length <= view.policy.expect) return null;
  const expired = longestSilent(voters.filter((voter) => isExpired(view, voter)));
  if (expired !== undefined) return removal(view, expired, `it has been silent for ${expired.silentMs} ms`);
  const leaving = nextLeaving(view);
  if (leaving === undefined) return null;
  // Silent voters may be why a leaving one cannot be spared. It stops anyway, and would take the quorum with it.
  const silent = longestSilent(voters.filter(({ contact }) => contact === "silent"));
  return (
    removal(view, leaving, "it is leaving") ??
    (silent === undefined ? null : removal(view, silent, `it is silent, and ${leaving.id} is leaving`))
  );
}

/** A member that was added as a permanent learner is left to the operator. */
function dropLearner(view: PolicyView): PolicyAction | null {
  for (const member of view.members) {
    const { id: nodeId, isVoter, standing, silentMs } = member;
    if (isVoter || standing === "learner") continue;
    if (standing === "leaving") return { kind: "drop", nodeId, reason: "it is leaving" };
    if (isExpired(view, member)) return { kind: "drop", nodeId, reason: `it has been silent for ${silentMs} ms` };
  }
  return null;
}

/** Null if the other voters would have no live quorum. */
function removal(view: PolicyView, voter: MemberView, reason: string, replacedBy?: NodeId): PolicyAction | null {
  const others = votersIn(view).filter(({ id }) => id !== voter.id);
  if (!hasQuorum(others)) return null;
  if (voter.id !== view.leaderId)
    return { kind: "drop", nodeId: voter.id, reason, ...(replacedBy === undefined ? {} : { replacedBy }) };
  const successor = others.find(({ isCaughtUp }) => isCaughtUp);
  return successor === undefined ? null : { kind: "transfer", nodeId: successor.id };
}

/** The leaving voter to drop first: one that has stopped already, and the leader last. */
function nextLeaving(view: PolicyView): MemberView | undefined {
  const leaving = votersIn(view).filter(({ standing }) => standing === "leaving");
  return leaving.find(({ isCaughtUp }) => !isCaughtUp) ?? leaving.find(({ id }) => id !== view.leaderId) ?? leaving[0];
}

function isExpired({ policy }: PolicyView, { contact, silentMs }: MemberView): boolean {
  return contact === "silent" && silentMs >= policy.dropAfterMs;
}

function longestSilent(members: readonly MemberView[]): MemberView | undefined {
  const silentMsMax = Math.max(...members.map(({ silentMs }) => silentMs));
  return members.find(({ silentMs }) => silentMs === silentMsMax);
}

function hasQuorum(voters: readonly MemberView[]): boolean {
  return voters.filter(({ isCaughtUp }) => isCaughtUp).length * 2 > voters.length;
}

function votersIn({ members }: PolicyView): readonly MemberView[] {
  return members.filter(({ isVoter }) => isVoter);
}
