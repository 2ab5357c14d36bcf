/**
 * @module
 * When a server campaigns, and when it has won (§5.2; pre-votes: dissertation §9.6).
 *
 * Divergence: these rules affect only the time at which a node campaigns or steps down. They never change which votes
 * it grants. E is the election timeout, ten ticks by default.
 *
 * - Randomized timeouts exclude their minimum of E ticks (§5.2). Other nodes ignore candidates for E of their own ticks
 *   (§6), so a node that campaigns at tick E could be ignored by all.
 * - A pre-candidate yields to another with a more up-to-date log, or with an equal log and a lower id (`hasPriority`).
 *   Otherwise, both could get the pre-votes and split the vote. Cost: if the preferred node is not elected, the node
 *   that yielded waits for its next timeout.
 * - A candidate that is denied a vote after winning the pre-vote expects a split vote, and campaigns again early.
 * - A follower campaigns early if its connection to the leader is reset, after one to three ticks. PreVote keeps it
 *   from disturbing a leader that still reaches the others. With lease reads, there is no early campaign, because the
 *   other followers would ignore it.
 * - A node that cannot campaign forgets a silent leader after its election timeout too. In etcd, a learner names its
 *   last leader forever.
 * - CheckQuorum runs each tick, not once per timeout. A leader that can send but not receive blocks an election until
 *   it steps down, which could otherwise take two timeouts.
 */

import { assert } from "../assert.ts";
import { hasUnappliedChange } from "../log/boot-scan.ts";
import { committedEntryId, lastEntryId } from "../log/log.ts";
import { incarnationOf } from "../members/configuration.ts";
import { isSelfVoter } from "../members/incarnation.ts";
import { quorumVote } from "../members/quorum.ts";
import { hasRemovalNotice, mayBeNeeded } from "../members/removal.ts";
import type { Message, PreVoteResponse, RequestVoteResponse, TimeoutNowRequest } from "../message.ts";
import { formatEntryId, note, send } from "../outbox.ts";
import { isVoteHeld } from "../reads/lease.ts";
import { abandonCampaign, becomeCandidate, becomeLeader, becomePreCandidate, expectSplitVote } from "../role.ts";
import { recordPosition } from "../rollback/peer-records.ts";
import type { RaftState } from "../state.ts";
import { meetsVoteFloor } from "./vote.ts";

/**
 * Starts a campaign after an election timeout or on request. Does nothing if the node must not lead or holds its vote.
 */
export function campaign(state: RaftState): void {
  if (state.role === "leader" || !mayCampaign(state) || isVoteHeld(state)) return;
  if (state.options.preVote) beginPreElection(state);
  else beginElection(state, { leadershipTransfer: false });
}

/** Leadership transfer: campaigns at once, without a pre-vote, which followers of the live leader would reject. */
export function onTimeoutNowRequest(state: RaftState, { from }: TimeoutNowRequest): void {
  const busy = state.role === "leader" ? "it leads" : "it campaigns already";
  const reason = state.role === "follower" ? campaignBlocker(state) : busy;
  if (reason === null) beginElection(state, { leadershipTransfer: true });
  else note(state, `does not take over from ${from}: ${reason}`);
}

export function onPreVoteResponse(state: RaftState, response: PreVoteResponse): void {
  if (state.role !== "preCandidate") return;
  // A grant repeats the requested term. One from an older campaign proves nothing.
  if (response.voteGranted && response.term !== state.currentTerm + 1) return;
  countVote(state, response.from, response.voteGranted);
}

export function onRequestVoteResponse(state: RaftState, response: RequestVoteResponse): void {
  if (state.role !== "candidate") return;
  const { from, voteGranted, term } = response;
  if (voteGranted) recordPosition(state, from, incarnationOf(state.configuration, from), { term, index: 0 });
  // Without a pre-vote, the candidate's log may simply be behind, and it would lose every retry.
  if (!voteGranted && state.options.preVote && !hasRejection(state)) expectSplitVote(state);
  countVote(state, from, voteGranted);
}

/** Whether any voter has rejected this campaign. */
function hasRejection({ votes }: RaftState): boolean {
  for (const voteGranted of votes.values()) if (!voteGranted) return true;
  return false;
}

/** A candidate's vote for itself counts once it is durable. */
export function countOwnVote(state: RaftState): void {
  if (state.role !== "candidate" || state.writes.durableTerm !== state.currentTerm) return;
  if (!state.votes.has(state.id)) countVote(state, state.id, true);
}

/**
 * Only voters campaign, and a removed leader that has not finished leaving. No node campaigns while its configuration
 * may be outdated: a committed change is not applied yet, or the boot scan has not finished. Nor does a node that may
 * have lost entries that it acknowledged (`rollback-check.ts`).
 */
export function mayCampaign(state: RaftState): boolean {
  return campaignBlocker(state) === null;
}

/** The reason why this node must not campaign, for the log; null if it may. */
export function campaignBlocker(state: RaftState): string | null {
  if (hasRemovalNotice(state)) return "it was told that it is removed";
  if (!isSelfVoter(state) && !mayBeNeeded(state)) return "it is not a voter";
  if (state.rollback.check !== null) return "its rollback check is not complete";
  if (!meetsVoteFloor(state, lastEntryId(state.log))) return "its log lacks entries that it may have acknowledged";
  if (state.installing !== null) return "it is installing a snapshot";
  if (state.membership.bootScan !== null) return "its log is not scanned for membership changes yet";
  return hasUnappliedChange(state) ? "a committed membership change is not applied yet" : null;
}

function beginPreElection(state: RaftState): void {
  becomePreCandidate(state);
  countVote(state, state.id, true);
  // The only voter has won by now.
  if (state.role !== "preCandidate") return;
  const lastLog = lastEntryId(state.log);
  note(state, `has no leader, and requests pre-votes for term ${state.currentTerm + 1}`);
  requestVotes(state, {
    kind: "preVoteRequest",
    from: state.id,
    to: state.id,
    term: state.currentTerm + 1,
    lastLogIndex: lastLog.index,
    lastLogTerm: lastLog.term,
    committed: committedEntryId(state.log),
  });
}

function beginElection(state: RaftState, { leadershipTransfer }: { readonly leadershipTransfer: boolean }): void {
  becomeCandidate(state);
  const lastLog = lastEntryId(state.log);
  const reason = leadershipTransfer ? ", for a leadership transfer" : "";
  note(state, `campaigns for term ${state.currentTerm}${reason}: its log ends at ${formatEntryId(lastLog)}`);
  requestVotes(state, {
    kind: "requestVoteRequest",
    from: state.id,
    to: state.id,
    term: state.currentTerm,
    lastLogIndex: lastLog.index,
    lastLogTerm: lastLog.term,
    committed: committedEntryId(state.log),
    leadershipTransfer,
  });
}

function requestVotes(state: RaftState, request: Message): void {
  const { voters, votersOutgoing } = state.configuration;
  for (const to of new Set([...voters, ...votersOutgoing].sort())) {
    if (to !== state.id) send(state, { ...request, to });
  }
}

function countVote(state: RaftState, from: string, voteGranted: boolean): void {
  if (!state.votes.has(from)) state.votes.set(from, voteGranted);
  switch (quorumVote(state.configuration, state.votes)) {
    case "won":
      if (state.role === "preCandidate") return beginElection(state, { leadershipTransfer: false });
      assert(state.writes.durableTerm === state.currentTerm, "an elected leader's term is durable");
      return becomeLeader(state);
    case "lost":
      note(state, `was rejected by a quorum as leader of term ${state.currentTerm}, or of the next one`);
      // The node waits for another candidate, or for its next timeout.
      return abandonCampaign(state);
    case "pending":
  }
}
