/**
 * @module
 * The roles of a server and the changes between them (§5.1, Figure 4).
 */

import { assert } from "./assert.ts";
import { lastEntryId } from "./log/log.ts";
import { incarnationOf, isVoter, memberIds } from "./members/configuration.ts";
import { drawBelow, drawElectionTimeout } from "./random.ts";
import { dropLease } from "./reads/lease.ts";
import { dropConfirming, resendReadRequests, takeOverReads } from "./reads/read-index.ts";
import { noneAcknowledged } from "./replication/acknowledge.ts";
import { appendNoop } from "./replication/append-own.ts";
import { createProgress } from "./replication/progress.ts";
import { noLeadership, type RaftState } from "./state.ts";
import type { NodeId, Term } from "./types.ts";

/** An early election timeout lasts from 1 to this many ticks. */
const earlyTimeoutTicksMax = 3;

/** After a split vote, a candidate waits between this fraction of an election timeout and twice that. */
const splitVoteFraction = 0.3;
/**
 * Two timestamps of one term can be this much further apart than their entries: an entry may precede a late tick, which
 * the next tick follows at once. A new leader skips these ticks, so that no series of elections makes the time run fast.
 */
const gainedTicksMax = 2;

/** Becomes a follower of `leaderId`, or of no leader yet. The only way to enter a term that another node started. */
export function becomeFollower(state: RaftState, term: Term, leaderId: NodeId | null): void {
  const wasLeader = state.role === "leader";
  enterTerm(state, term);
  state.role = "follower";
  if (wasLeader) dropConfirming(state);
  if (leaderId !== null) followLeader(state, leaderId);
}

/** Records the leader of the current term. */
export function followLeader(state: RaftState, leaderId: NodeId): void {
  assert(state.role === "follower", "only a follower has another node as its leader");
  state.leaderId = leaderId;
  state.timers.earlyTimeoutsLeft = 0;
  state.timers.randomizedTimeoutTicks = drawTimeout(state);
  resendReadRequests(state);
}

/** Starts a pre-vote, which changes neither term nor vote (dissertation §9.6). */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== "leader", "a leader does not campaign");
  state.role = "preCandidate";
  state.leaderId = null;
  state.votes.clear();
  state.timers.randomizedTimeoutTicks = drawTimeout(state);
}

/** Starts a term and votes for itself (§5.2). The vote counts once it is durable. */
export function becomeCandidate(state: RaftState): void {
  assert(state.role !== "leader", "a leader does not campaign");
  enterTerm(state, state.currentTerm + 1);
  state.role = "candidate";
  state.votedFor = state.id;
}

/**
 * Shortens the campaign when a voter rejects a candidate that won the pre-vote, which indicates a split vote. The
 * remaining voters may never respond; the old leader may be one of them. The candidate still waits for votes in flight,
 * for as long again as this response took. Random ticks are added so that the candidates do not all retry at once.
 *
 * Each term without a new entry in this log lengthens the wait, up to a full timeout. So terms do not grow rapidly if
 * votes are lost for another reason.
 */
export function expectSplitVote(state: RaftState): void {
  const { options, currentTerm, log } = state;
  const { electionElapsedTicks } = state.timers;
  const ticksMin = Math.ceil(options.electionTimeoutTicks * splitVoteFraction) * (currentTerm - lastEntryId(log).term);
  const endTicks = 2 * electionElapsedTicks + ticksMin + drawBelow(state.random, ticksMin);
  state.timers.randomizedTimeoutTicks = Math.min(state.timers.randomizedTimeoutTicks, endTicks);
}

/** Ends a campaign without a leader. The next one starts when the current election timeout expires. */
export function abandonCampaign(state: RaftState): void {
  assert(state.role === "preCandidate" || state.role === "candidate", "only a campaign can be abandoned");
  state.role = "follower";
}

/** Becomes leader: every follower's log is unknown, and the first entry of the term is a noop (§8). */
export function becomeLeader(state: RaftState): void {
  const { log, options } = state;
  assert(state.role === "candidate", "only a candidate is elected");
  enterTerm(state, state.currentTerm);
  state.role = "leader";
  state.leaderId = state.id;
  state.timers.earlyTimeoutsLeft = 0;
  const window = { messagesMax: options.inflightMessagesMax, bytesMax: options.inflightBytesMax };
  state.progress = memberIds(state.configuration).map((id) => {
    return createProgress({ id, incarnation: incarnationOf(state.configuration, id) }, log.lastIndex + 1, window);
  });
  for (const progress of state.progress) {
    if (progress.id !== state.id) continue;
    progress.kind = "replicate";
    progress.matchIndex = log.persistedIndex;
    progress.recentActive = true;
  }
  // Any existing entry may be a membership change, so no new change is appended until all are applied.
  state.leadership.pendingConfigurationIndex = log.lastIndex;
  state.timers.electedAt = log.lastTime;
  state.timers.ticksSinceElected = log.lastTime === 0 ? 0 : -gainedTicksMax;
  appendNoop(state);
  state.receivedForwards.term = state.currentTerm;
  state.receivedForwards.lastIds.clear();
  // A removed leader was re-elected only to finish leaving.
  if (!isVoter(state.configuration, state.id)) state.leadership.leavingIndex = log.lastIndex;
  takeOverReads(state);
}

function enterTerm(state: RaftState, term: Term): void {
  assert(term >= state.currentTerm, "terms only grow (§5.1)");
  if (term !== state.currentTerm) {
    state.currentTerm = term;
    state.votedFor = null;
  }
  state.leaderId = null;
  state.timers.electionElapsedTicks = 0;
  state.timers.heartbeatElapsedTicks = 0;
  state.timers.randomizedTimeoutTicks = drawTimeout(state);
  state.votes.clear();
  state.progress = [];
  state.acknowledged = noneAcknowledged();
  state.leadership = noLeadership();
  dropLease(state);
}

function drawTimeout(state: RaftState): number {
  if (state.timers.earlyTimeoutsLeft > 0) {
    state.timers.earlyTimeoutsLeft -= 1;
    return 1 + drawBelow(state.random, earlyTimeoutTicksMax);
  }
  return drawElectionTimeout(state.random, state.options.electionTimeoutTicks);
}

/** Clears a follower's leader, so that it grants votes again. Its election timeout keeps running. */
export function forgetLeader(state: RaftState): void {
  if (state.role === "follower") state.leaderId = null;
}

/**
 * Clears the leader, which is probably dead, and shortens the next few election timeouts. If the leader is alive, its
 * next heartbeat restores it, and until then its other followers reject the pre-votes.
 */
export function expectNewLeader(state: RaftState): void {
  forgetLeader(state);
  state.timers.earlyTimeoutsLeft = 4;
  state.timers.electionElapsedTicks = 0;
  state.timers.randomizedTimeoutTicks = drawTimeout(state);
}
