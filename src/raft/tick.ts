/**
 * @module
 * Ticks: election timeouts, heartbeats and the quorum check (§5.2, dissertation §6.2).
 */

import { campaign, campaignBlocker } from "./election/election.ts";
import { isOnlyVoter } from "./members/configuration.ts";
import { appendAutomaticChange } from "./members/membership.ts";
import { quorumVote } from "./members/quorum.ts";
import { note } from "./outbox.ts";
import { beginLeaseRound, isVoteHeld } from "./reads/lease.ts";
import { beginReadRound, tickReads } from "./reads/read-index.ts";
import { tickCatchUp } from "./replication/catch-up.ts";
import { advanceCommit, progressOfMember } from "./replication/commit.ts";
import { tickPace } from "./replication/commit-notice.ts";
import { broadcastHeartbeat, expediteHeartbeat, isHeartbeatDue } from "./replication/heartbeat-request.ts";
import { tickStall } from "./replication/stall.ts";
import { clearSpares } from "./replication/thrift.ts";
import { tickThrottle } from "./replication/throttle.ts";
import { recordTimeAfter, unrecordedMsMax } from "./replication/time-record.ts";
import { becomeFollower, expectNewLeader, forgetLeader } from "./role.ts";
import { tickPeerRecords } from "./rollback/peer-records.ts";
import { continueRollbackCheck, tickRollbackCheck } from "./rollback/rollback-check.ts";
import type { RaftState } from "./state.ts";
import type { NodeId } from "./types.ts";

export function onTick(state: RaftState): void {
  if (state.role === "leader") tickLeader(state);
  else tickFollower(state);
  tickReads(state);
  tickPeerRecords(state);
  tickRollbackCheck(state);
}

/** If the leader's connection was reset, the leader is probably dead, so its followers campaign early. */
export function onPeerDisconnected(state: RaftState, peer: NodeId): void {
  expediteHeartbeat(state);
  clearSpares(state);
  const progress = progressOfMember(state, peer);
  if (progress !== undefined) progress.isDisconnected = true;
  // With leases, the other followers hold their votes and would ignore an early campaign.
  if (state.role !== "follower" || peer !== state.leaderId || state.lease !== null) return;
  if (state.configuration.voters.includes(state.id)) expectNewLeader(state);
}

/** The only voter does not wait for an election timeout. */
export function campaignIfOnlyVoter(state: RaftState): void {
  if (state.role !== "follower" || state.leaderId !== null) return;
  continueRollbackCheck(state);
  if (isOnlyVoter(state.configuration, state.id)) campaign(state);
}

function tickFollower(state: RaftState): void {
  state.timers.electionElapsedTicks += 1;
  campaignIfOnlyVoter(state);
  if (state.timers.electionElapsedTicks < state.timers.randomizedTimeoutTicks) return;
  // Divergence: in etcd-io/raft, a node that cannot campaign, such as a learner, keeps a silent leader forever.
  // An installation ends by itself, and is then acknowledged to the leader.
  if (state.installing === null) forgetLeader(state);
  const reason = campaignBlocker(state) ?? (isVoteHeld(state) ? "it holds its vote for a leader's lease" : null);
  // A node that must not campaign keeps counting, so that it campaigns as soon as it may.
  if (reason === null) {
    state.timers.electionElapsedTicks = 0;
    campaign(state);
  } else if (state.timers.electionElapsedTicks === state.timers.randomizedTimeoutTicks) {
    note(state, `has no leader, and does not campaign: ${reason}`);
  }
}

function tickLeader(state: RaftState): void {
  const { options } = state;
  state.timers.ticksSinceElected += 1;
  state.membership.transferDelayTicks = Math.max(0, state.membership.transferDelayTicks - 1);
  state.timers.heartbeatElapsedTicks += 1;
  state.timers.electionElapsedTicks += 1;
  tickPace(state);
  state.reads.roundAtTick = state.reads.round;
  for (const progress of state.progress) if (progress.id !== state.id) progress.silentTicks += 1;
  const isTimeout = state.timers.electionElapsedTicks >= options.electionTimeoutTicks;
  if (options.checkQuorum === "eachTick" || isTimeout) {
    const mayStay = options.checkQuorum === false || isQuorumActive(state);
    if (!mayStay) {
      note(state, `steps down: no quorum has responded for ${options.electionTimeoutTicks} ticks`);
      return becomeFollower(state, state.currentTerm, null);
    }
    markSilentInactive(state);
  }
  if (isTimeout) {
    state.timers.electionElapsedTicks = 0;
    // A leadership transfer times out (dissertation §3.10).
    state.leadership.transferee = null;
  }
  if (tickThrottle(state)) advanceCommit(state);
  tickCatchUp(state);
  tickStall(state);
  appendAutomaticChange(state);
  recordTimeAfter(state, unrecordedMsMax.crash);
  if (state.progress.length === 0 || !isHeartbeatDue(state)) return;
  state.timers.heartbeatElapsedTicks = 0;
  for (const progress of state.progress) progress.mayRetry = true;
  beginLeaseRound(state);
  beginReadRound(state);
  broadcastHeartbeat(state);
}

/** Whether a quorum has responded since the last check or, with `eachTick`, within an election timeout. */
function isQuorumActive({ progress, configuration, options }: RaftState): boolean {
  const isEachTick = options.checkQuorum === "eachTick";
  const received = new Map<NodeId, boolean>();
  for (const { id, recentActive, silentTicks } of progress) {
    received.set(id, isEachTick ? silentTicks < options.electionTimeoutTicks : recentActive);
  }
  return quorumVote(configuration, received) === "won";
}

/** A response counts until the next check or, with `eachTick`, for an election timeout. */
function markSilentInactive({ id, progress, options }: RaftState): void {
  const silentTicksMax = options.checkQuorum === "eachTick" ? options.electionTimeoutTicks : 0;
  for (const member of progress) {
    if (member.id !== id && member.silentTicks >= silentTicksMax) member.recentActive = false;
  }
}
