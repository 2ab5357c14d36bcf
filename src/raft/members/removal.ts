/**
 * @module
 * How a node learns that it was removed (§6, dissertation §4.2.3). Nobody sends to it any more, and it may never have
 * heard that its removal was committed: those who know answer it when it asks for something.
 */

import type { Message, RemovalNotice } from "../message.ts";
import { asksAsMember } from "../message-traits.ts";
import { note, send } from "../outbox.ts";
import { becomeFollower, forgetLeader } from "../role.ts";
import type { RaftState } from "../state.ts";
import { isVoter } from "./configuration.ts";

/** Is this node no member any more, as far as it knows? One that has yet to join was not removed. */
export function isRemoved(state: RaftState): boolean {
  const isMember = state.configuration.members[state.id] !== undefined;
  return isToldRemoved(state) || (state.wasMember && !isMember);
}

/**
 * Has another node said that this one was removed, and had it applied no less than this one has by now? A node that has
 * applied more knows by itself.
 *
 * The notice may be late, from before this node was added again, and there may be no leader to correct it. If the node still
 * believed it, it would not campaign, although the others may need its log.
 */
export function isToldRemoved({ removalNoticeIndex, log }: RaftState): boolean {
  return removalNoticeIndex > 0 && removalNoticeIndex >= log.appliedIndex;
}

/** Tells who asks for a vote or a read, and is no member here, that it is none. */
export function answerRemoved(state: RaftState, message: Message): void {
  const { id, currentTerm: term, configuration, log } = state;
  if (!asksAsMember(message) || configuration.members[message.from] !== undefined) return;
  // A node without members has applied nothing that could hold anybody.
  if (configuration.voters.length === 0) return;
  send(state, { kind: "removalNotice", from: id, to: message.from, term, appliedIndex: log.appliedIndex });
}

/**
 * It counts when it is of a later configuration than the own one; an earlier one may be of before this node joined.
 * What a later leader sends to this node as a member takes it back.
 */
export function onRemovalNotice(state: RaftState, notice: RemovalNotice): void {
  // Who leads does not say so to its followers: it is another process of that id, and the one that led is gone.
  if (state.role === "follower" && state.leaderId === notice.from) forgetLeader(state);
  const knowsItselfIn = state.configuration.members[state.id] !== undefined || mayBeNeeded(state);
  if (state.role === "leader" || !knowsItselfIn || notice.appliedIndex < state.log.appliedIndex) return;
  state.removalNoticeIndex = Math.max(state.removalNoticeIndex, notice.appliedIndex);
  if (state.role === "follower") return;
  note(state, `campaigns no more: ${notice.from} says that it was removed`);
  becomeFollower(state, state.currentTerm, null);
}

/**
 * Must this node campaign although it is no voter? A removed leader may have fallen before the remaining members knew of
 * the removal. If its log is longer than theirs, they still need its vote, and would not get it. So it campaigns without a
 * vote of its own until what it holds is committed (dissertation §4.2.2).
 *
 * A learner may hold such entries at any time, and does not campaign for them. The exception is a leader that was made a
 * learner: a farewell is among its entries.
 */
export function mayBeNeeded({ id, configuration, farewellIndex, log }: RaftState): boolean {
  if (isVoter(configuration, id) || configuration.voters.length === 0) return false;
  const isMember = configuration.members[id] !== undefined;
  return (isMember ? farewellIndex : log.lastIndex) > log.commitIndex;
}
