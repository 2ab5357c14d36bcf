/**
 * @module
 * Membership changes (§6, dissertation §4): the effects of an applied change, and the changes that a leader makes
 * automatically.
 */

import { bytesBetweenAtMost } from "../log/log-weight.ts";
import type { ProposalRejection } from "../message.ts";
import { note, send } from "../outbox.ts";
import { appendConfiguration, appendNoop } from "../replication/append-own.ts";
import { advanceCommit, bestSuccessor, hasCommittedInTerm, progressOfMember } from "../replication/commit.ts";
import { createProgress, makeDue, type Progress } from "../replication/progress.ts";
import { sendDueAppends } from "../replication/replication.ts";
import { becomeFollower } from "../role.ts";
import type { RaftState } from "../state.ts";
import type { Configuration, ConfigurationChange, ConfigurationStep, LogIndex, NodeId, Policy } from "../types.ts";
import { nextClusterVersion } from "./cluster-version.ts";
import {
  applyChange,
  clusterVersionOf,
  incarnationOf,
  isJoint,
  isVoter,
  memberIds,
  validateChange,
} from "./configuration.ts";
import {
  freeSlot,
  type MemberView,
  nextPolicyAction,
  type PolicyView,
  standbyClusterVersion,
  waitsForSuccessor,
} from "./policy.ts";
import { beginTransfer } from "./transfer.ts";

/** A learner has caught up when it is within both bounds of the commit index: as a voter, it may delay commits by that much. */
const catchUpEntriesMax = 1000;
const catchUpBytesMax = 2 * 1024 * 1024;
/** A voter cannot take over before it has applied the latest change, and does not report when it has. */
const applyTicks = 3;
/** A transfer blocks writes, so one that failed is repeated only after this many election timeouts. */
const transferRetryTimeouts = 4;

/** Makes the configuration of an applied membership change take effect. */
export function onConfigurationApplied(state: RaftState, change: ConfigurationChange): void {
  const configuration = applyChange(state.configuration, change);
  if (configuration !== state.configuration) switchConfiguration(state, configuration);
}

/** Switches to a configuration, and updates the role and the replication targets. */
export function switchConfiguration(state: RaftState, configuration: Configuration): void {
  state.configuration = configuration;
  state.outbox.configurationChanged = true;
  state.membership.transferDelayTicks = applyTicks;
  if (configuration.members[state.id] !== undefined) state.membership.wasMember = true;
  const votes = isVoter(configuration, state.id);
  if (state.role === "leader") {
    const { log, options } = state;
    const window = { messagesMax: options.inflightMessagesMax, bytesMax: options.inflightBytesMax };
    state.progress = updateProgressList(configuration, state.progress, { lastIndex: log.lastIndex, window });
    if (!votes) beginLeaving(state);
    advanceCommit(state);
    if (state.leadership.transferee !== null && !isVoter(configuration, state.leadership.transferee))
      state.leadership.transferee = null;
  } else if (state.role !== "follower" && !votes) {
    note(state, "stops campaigning: it is not a voter");
    becomeFollower(state, state.currentTerm, null);
  }
}

/** Why a change must not be appended now; null when it may. */
export function changeRejection(state: RaftState, change: ConfigurationChange): ProposalRejection | null {
  if (isChangePending(state)) return "configurationPending";
  // Only the leader itself raises the cluster version, since only it knows what all members support.
  if (change.level !== undefined) return "invalidConfiguration";
  // A joint configuration must be left first, by a change without steps.
  if (isJoint(state.configuration) && change.steps.length > 0) return "configurationPending";
  return validateChange(state.configuration, change) ?? policyRejection(state, change);
}

/** In a managed cluster, only the leader adds voters, and a member may await promotion only in a free slot. */
function policyRejection(state: RaftState, { steps, transition }: ConfigurationChange): ProposalRejection | null {
  const { configuration } = state;
  const [step] = steps;
  if (configuration.policy === undefined || step === undefined) return null;
  if (steps.length > 1 || transition !== "auto" || step.kind === "addVoter") return "invalidConfiguration";
  if (step.kind === "remove" || step.member.standing !== "voter") return null;
  if (isVoter(configuration, step.nodeId) || configuration.members[step.nodeId]?.standing === "voter") return null;
  const slot = freeSlot(policyViewOf(state, configuration.policy));
  if (slot === "free") return null;
  return slot === "none" ? "noFreeSlot" : "configurationPending";
}

/**
 * Appends at most one change: leaves a joint configuration, raises the cluster version, records a voter's incarnation,
 * or promotes a learner that has caught up. In a managed cluster, the policy decides about promotions and removals.
 */
export function appendAutomaticChange(state: RaftState): void {
  if (state.role !== "leader" || state.leadership.transferee !== null || state.leadership.leavingIndex > 0) return;
  const { configuration } = state;
  if (isJoint(configuration)) {
    if (configuration.autoLeave && !isChangePending(state)) {
      appendConfiguration(state, { steps: [], transition: "auto" });
    }
    return;
  }
  const level = nextClusterVersion(state);
  if (level !== null && !isChangePending(state)) {
    return appendConfiguration(state, { steps: [], transition: "auto", level });
  }
  if (configuration.policy !== undefined) return followPolicy(state, configuration.policy);
  const step = nextIncarnationUpdate(state) ?? nextPromotion(state);
  if (step !== null && !isChangePending(state)) appendConfiguration(state, { steps: [step], transition: "auto" });
}

function followPolicy(state: RaftState, policy: Policy): void {
  const action = isChangePending(state) ? null : nextPolicyAction(policyViewOf(state, policy));
  if (action === null) return;
  const { nodeId } = action;
  if (action.kind === "transfer") {
    if (state.membership.transferDelayTicks > 0) return;
    state.membership.transferDelayTicks = transferRetryTimeouts * state.options.electionTimeoutTicks;
    note(state, `transfers leadership to ${nodeId}: it is leaving`);
    return beginTransfer(state, nodeId);
  }
  if (action.kind === "drop") {
    note(state, `drops ${nodeId}: ${action.reason}`);
    for (const progress of state.progress) if (progress.id === action.replacedBy) progress.hasReplaced = true;
  }
  const step = action.kind === "drop" ? ({ kind: "remove", nodeId } as const) : promotionOf(state, nodeId);
  if (step !== null) appendConfiguration(state, { steps: [step], transition: "auto" });
}

/** False unless this node leads a managed cluster. */
export function isSuccessorAwaited(state: RaftState): boolean {
  const { policy } = state.configuration;
  return state.role === "leader" && policy !== undefined && waitsForSuccessor(policyViewOf(state, policy));
}

/** Silence is counted from this leader's election, or from the member's admission. */
function policyViewOf(state: RaftState, policy: Policy): PolicyView {
  const { id: leaderId, configuration, options } = state;
  const members = state.progress.flatMap((progress): MemberView[] => {
    const { id, silentTicks, hasReplaced } = progress;
    const member = configuration.members[id];
    if (member === undefined) return [];
    const contact = id === leaderId ? "live" : contactOf(progress, options.electionTimeoutTicks);
    const isCaughtUp = id === leaderId || (contact === "live" && hasCaughtUp(state, progress));
    const { standing, raftAddr } = member;
    const silentMs = silentTicks * options.tickMs;
    return [
      { id, standing, raftAddr, isVoter: isVoter(configuration, id), contact, silentMs, isCaughtUp, hasReplaced },
    ];
  });
  const standbysMax = clusterVersionOf(configuration) < standbyClusterVersion ? 0 : (options.standbysMax ?? 0);
  return { policy, standbysMax, leaderId, members };
}

function contactOf(progress: Progress, electionTimeoutTicks: number): MemberView["contact"] {
  const { silentTicks, recentActive, isDisconnected } = progress;
  if (silentTicks >= electionTimeoutTicks) return "silent";
  return recentActive && !isDisconnected && silentTicks <= Math.ceil(electionTimeoutTicks / 2) ? "live" : "doubtful";
}

/**
 * One change at a time, and none before this term has committed an entry. Otherwise two leaders could each commit a change
 * of the same configuration, with quorums that do not overlap.
 */
function isChangePending(state: RaftState): boolean {
  return state.leadership.pendingConfigurationIndex > state.log.appliedIndex || !hasCommittedInTerm(state);
}

/**
 * An update for the first caught-up voter that has no incarnation in the configuration. No peer record is kept for such
 * a disk, so an old copy of it could vote. Older releases could promote a member without recording its incarnation.
 */
function nextIncarnationUpdate(state: RaftState): ConfigurationStep | null {
  for (const nodeId of state.configuration.voters) {
    const member = state.configuration.members[nodeId];
    if (member === undefined || member.incarnation !== "") continue;
    const incarnation = caughtUpIncarnation(state, nodeId);
    if (incarnation !== "") return { kind: "update", nodeId, member: { ...member, incarnation } };
  }
  return null;
}

/** Empty if the member has not caught up or has not reported its incarnation. */
function caughtUpIncarnation(state: RaftState, nodeId: NodeId): string {
  if (nodeId === state.id) return state.options.incarnation ?? "";
  const progress = progressOfMember(state, nodeId);
  return progress !== undefined && hasCaughtUp(state, progress) ? progress.incarnation : "";
}

/** The first learner that is meant to vote and can keep up with the log (dissertation §4.2.1). */
function nextPromotion(state: RaftState): ConfigurationStep | null {
  for (const nodeId of state.configuration.learners) {
    const step = promotionOf(state, nodeId);
    if (step !== null) return step;
  }
  return null;
}

function promotionOf(state: RaftState, nodeId: NodeId): ConfigurationStep | null {
  const member = state.configuration.members[nodeId];
  if (member === undefined || member.standing !== "voter") return null;
  const progress = progressOfMember(state, nodeId);
  if (progress === undefined || !hasCaughtUp(state, progress)) return null;
  // A voter's acknowledgements depend on its data directory, so the promotion records its incarnation.
  return { kind: "addVoter", nodeId, member: { ...member, incarnation: progress.incarnation } };
}

function hasCaughtUp({ log }: RaftState, progress: Progress): boolean {
  return (
    progress.kind === "replicate" &&
    progress.recentActive &&
    progress.matchIndex + catchUpEntriesMax >= log.commitIndex &&
    bytesBetweenAtMost(log.weight, progress.matchIndex, log.commitIndex) <= catchUpBytesMax
  );
}

/**
 * A leader's progress list for a new configuration. Remaining members keep their progress. New members, and members
 * with a new incarnation, are probed at the end of the log.
 */
export function updateProgressList(
  configuration: Configuration,
  known: readonly Progress[],
  from: { readonly lastIndex: LogIndex; readonly window: { readonly messagesMax: number; readonly bytesMax: number } },
): Progress[] {
  return memberIds(configuration).map((nodeId) => {
    const incarnation = incarnationOf(configuration, nodeId);
    const existing = known.find(({ id }) => id === nodeId);
    if (existing !== undefined && isSameServer(existing.incarnation, incarnation)) {
      if (incarnation !== "") existing.incarnation = incarnation;
      return existing;
    }
    const progress = createProgress({ id: nodeId, incarnation }, Math.max(from.lastIndex, 1), from.window);
    // It counts as active until the next check, so that a new member does not cost the leader its quorum.
    progress.recentActive = true;
    makeDue(progress, "entries");
    return progress;
  });
}

/** An unknown (empty) incarnation matches any other. */
function isSameServer(before: string, now: string): boolean {
  return before === "" || now === "" || before === now;
}

/**
 * Called when this leader is no longer a voter. It keeps leading, without accepting proposals, until the remaining
 * voters commit a later entry (dissertation §4.2.2), which tells them that the change is committed. If it left earlier,
 * they would still need its vote, and its log may be longer than theirs.
 */
function beginLeaving(state: RaftState): void {
  if (state.leadership.leavingIndex > 0) return;
  appendNoop(state);
  state.leadership.leavingIndex = state.log.lastIndex;
  state.membership.leaveNoopIndex = state.log.lastIndex;
}

/**
 * Steps down once the remaining voters no longer need this leader, and tells the best successor to campaign at once.
 */
export function leaveWhenDone(state: RaftState): void {
  if (state.leadership.leavingIndex === 0 || state.log.commitIndex < state.leadership.leavingIndex) return;
  sendDueAppends(state);
  const { id, currentTerm: term } = state;
  const successor = bestSuccessor(state);
  if (successor !== null) send(state, { kind: "timeoutNowRequest", from: id, to: successor.id, term });
  note(state, "steps down: it is not a voter, and the others have committed without it");
  becomeFollower(state, term, null);
}
