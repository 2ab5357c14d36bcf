/**
 * @module
 * Members come and go (§6, dissertation §4): what an applied change does, and what a leader changes by itself.
 */

import { bytesBetweenAtMost } from "../log/log-weight.ts";
import type { ProposalRefusal } from "../message.ts";
import { note, send } from "../outbox.ts";
import { appendConfiguration, appendNoop } from "../replication/append-own.ts";
import { advanceCommit, bestSuccessor, hasCommittedInTerm, progressOfMember } from "../replication/commit.ts";
import { createProgress, makeDue, type Progress } from "../replication/progress.ts";
import { sendDueAppends } from "../replication/replication.ts";
import { becomeFollower } from "../role.ts";
import type { RaftState } from "../state.ts";
import type { Configuration, ConfigurationChange, ConfigurationStep, LogIndex, NodeId } from "../types.ts";
import { changed, incarnationOf, isJoint, isVoter, memberIds, refusalOf } from "./configuration.ts";
import { nextLevel } from "./level.ts";

/** A learner has caught up when it is within both bounds of the commit index: as a voter, it may delay commits by that much. */
const catchUpEntriesMax = 1000;
const catchUpBytesMax = 2 * 1024 * 1024;

/** An entry that changes members is applied: from now on its configuration counts. */
export function onConfigurationApplied(state: RaftState, change: ConfigurationChange): void {
  const configuration = changed(state.configuration, change);
  if (configuration !== state.configuration) switchConfiguration(state, configuration);
}

/** Goes over to a configuration, with all that it means for who leads and who is sent to. */
export function switchConfiguration(state: RaftState, configuration: Configuration): void {
  state.configuration = configuration;
  state.configurationChanged = true;
  if (configuration.members[state.id] !== undefined) state.wasMember = true;
  const votes = isVoter(configuration, state.id);
  if (state.role === "leader") {
    const { log, options } = state;
    const window = { messagesMax: options.inflightMessagesMax, bytesMax: options.inflightBytesMax };
    state.progress = recounted(configuration, state.progress, { lastIndex: log.lastIndex, window });
    if (!votes) beginLeaving(state);
    advanceCommit(state);
    if (state.transferee !== null && !isVoter(configuration, state.transferee)) state.transferee = null;
  } else if (state.role !== "follower" && !votes) {
    note(state, "campaigns no more: it is no voter");
    becomeFollower(state, state.currentTerm, null);
  }
}

/** Why a change must not be appended now; null when it may. */
export function changeRefusal(state: RaftState, change: ConfigurationChange): ProposalRefusal | null {
  if (isChangePending(state)) return "configurationPending";
  // Only a leader knows what all members read.
  if (change.level !== undefined) return "invalidConfiguration";
  // What is joint has to be left first, by a change without steps.
  if (isJoint(state.configuration) && change.steps.length > 0) return "configurationPending";
  return refusalOf(state.configuration, change);
}

/**
 * Leaves a joint configuration, raises the level, names a voter's directory, or promotes a learner that has caught up: one
 * change at the most.
 */
export function changeByItself(state: RaftState): void {
  if (state.role !== "leader" || state.transferee !== null || state.leavingIndex > 0) return;
  const { configuration } = state;
  if (isJoint(configuration)) {
    if (configuration.autoLeave && !isChangePending(state)) {
      appendConfiguration(state, { steps: [], transition: "auto" });
    }
    return;
  }
  const level = nextLevel(state);
  if (level !== null && !isChangePending(state)) {
    return appendConfiguration(state, { steps: [], transition: "auto", level });
  }
  const step = nextNaming(state) ?? nextPromotion(state);
  if (step !== null && !isChangePending(state)) appendConfiguration(state, { steps: [step], transition: "auto" });
}

/**
 * One change at a time, and none before this term has committed an entry. Otherwise two leaders could each commit a change
 * of the same configuration, with quorums that do not overlap.
 */
function isChangePending(state: RaftState): boolean {
  return state.pendingConfigurationIndex > state.log.appliedIndex || !hasCommittedInTerm(state);
}

/**
 * The first voter whose directory the configuration does not name, and that can keep up with the log. Nobody remembers what
 * such a disk held, so an old copy of it would vote. Older releases could promote a member without naming its directory.
 */
function nextNaming(state: RaftState): ConfigurationStep | null {
  for (const nodeId of state.configuration.voters) {
    const member = state.configuration.members[nodeId];
    if (member === undefined || member.incarnation !== "") continue;
    const incarnation = directoryThatKeepsUp(state, nodeId);
    if (incarnation !== "") return { kind: "update", nodeId, member: { ...member, incarnation } };
  }
  return null;
}

/** Empty when the member does not keep up, or has not said which directory it runs on. */
function directoryThatKeepsUp(state: RaftState, nodeId: NodeId): string {
  if (nodeId === state.id) return state.options.incarnation ?? "";
  const progress = progressOfMember(state, nodeId);
  return progress !== undefined && hasCaughtUp(state, progress) ? progress.incarnation : "";
}

/** The first learner that is meant to vote and can keep up with the log (dissertation §4.2.1). */
function nextPromotion(state: RaftState): ConfigurationStep | null {
  for (const nodeId of state.configuration.learners) {
    const member = state.configuration.members[nodeId];
    if (member === undefined || member.standing !== "voter") continue;
    const progress = progressOfMember(state, nodeId);
    if (progress === undefined || !hasCaughtUp(state, progress)) continue;
    // What a voter acknowledges is lost with its directory: from now on the cluster knows which one that is.
    return { kind: "addVoter", nodeId, member: { ...member, incarnation: progress.incarnation } };
  }
  return null;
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
 * What a leader knows of the members of a configuration. Those that stay keep their progress. New ones are probed at the
 * end of the log, and so is a member that has another incarnation now.
 */
export function recounted(
  configuration: Configuration,
  known: readonly Progress[],
  from: { readonly lastIndex: LogIndex; readonly window: { readonly messagesMax: number; readonly bytesMax: number } },
): Progress[] {
  return memberIds(configuration).map((nodeId) => {
    const incarnation = incarnationOf(configuration, nodeId);
    const kept = known.find(({ id }) => id === nodeId);
    if (kept !== undefined && isSameServer(kept.incarnation, incarnation)) {
      if (incarnation !== "") kept.incarnation = incarnation;
      return kept;
    }
    const progress = createProgress({ id: nodeId, incarnation }, Math.max(from.lastIndex, 1), from.window);
    // It counts as heard until the next check, lest a new member cost the leader its quorum.
    progress.recentActive = true;
    makeDue(progress, "entries");
    return progress;
  });
}

/** Not known yet, and known now, is the same one. */
function isSameServer(before: string, now: string): boolean {
  return before === "" || now === "" || before === now;
}

/**
 * This leader is no voter any more. It leads on, without taking proposals, until an entry from after that is
 * committed by the voters that remain (dissertation §4.2.2): those then know that the change is committed.
 * Left before that, they would still need the vote of the one that left, whose log may be longer than theirs.
 */
function beginLeaving(state: RaftState): void {
  if (state.leavingIndex > 0) return;
  appendNoop(state);
  state.leavingIndex = state.log.lastIndex;
  state.farewellIndex = state.log.lastIndex;
}

/** Steps down when those that remain can do without this leader, and lets the best successor begin at once. */
export function leaveWhenDone(state: RaftState): void {
  if (state.leavingIndex === 0 || state.log.commitIndex < state.leavingIndex) return;
  sendDueAppends(state);
  const { id, currentTerm: term } = state;
  const successor = bestSuccessor(state);
  if (successor !== null) send(state, { kind: "timeoutNowRequest", from: id, to: successor.id, term });
  note(state, "leads no more: it is no voter, and the others have committed without it");
  becomeFollower(state, term, null);
}
