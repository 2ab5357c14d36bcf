/**
 * @module
 * Leader leases (dissertation §6.4.1). A node that responds to a leader's heartbeat withholds its vote for
 * `voteHoldMs`. While a quorum does so, the leader serves reads without confirmation, for a fraction of that time.
 *
 * All times are milliseconds on the node's own monotonic clock, from `clock` inputs. Ticks are unsuitable: none arrives
 * while a process is paused, and several delayed ones may arrive at once.
 */

import { assert } from "../assert.ts";
import { quorumReached } from "../members/quorum.ts";
import type { RaftOptions } from "../options.ts";
import { hasCommittedInTerm, progressOfMember } from "../replication/commit.ts";
import type { RaftState, ReadLease } from "../state.ts";
import type { Term } from "../types.ts";

/** The lease as a fraction of the vote hold. The rest allows for clock drift. */
const leaseFraction = 0.9;

/** Null without leases. A node that has been in any term may have started a vote hold just before it stopped. */
export function createLease(options: RaftOptions, currentTerm: Term): ReadLease | null {
  if (options.voteHoldMs === 0) return null;
  const voteHeldUntilMs = currentTerm === 0 ? 0 : Number.POSITIVE_INFINITY;
  return { nowMs: null, voteHeldUntilMs, rounds: [], isRevoked: false };
}

export function onClock({ lease, options }: RaftState, nowMs: number): void {
  if (lease === null) return;
  assert(nowMs >= (lease.nowMs ?? 0), "a monotonic clock does not go back");
  lease.nowMs = nowMs;
  if (lease.voteHeldUntilMs === Number.POSITIVE_INFINITY) lease.voteHeldUntilMs = nowMs + options.voteHoldMs;
}

/** Starts a vote hold after a message from the leader, whose lease may depend on this node. */
export function holdVote({ lease, options }: RaftState): void {
  if (lease === null) return;
  lease.voteHeldUntilMs = lease.nowMs === null ? Number.POSITIVE_INFINITY : lease.nowMs + options.voteHoldMs;
}

/** Whether this node must currently withhold its vote, even from itself. */
export function isVoteHeld({ lease }: RaftState): boolean {
  return lease !== null && (lease.nowMs ?? 0) < lease.voteHeldUntilMs;
}

/** Called before a tick's heartbeats. A lease that their responses grant counts from now, the time of sending. */
export function beginLeaseRound(state: RaftState): void {
  const { lease, reads, options } = state;
  if (lease === null || lease.nowMs === null) return;
  reads.round += 1;
  const own = progressOfMember(state, state.id);
  if (own !== undefined) own.ackedRound = reads.round;
  const oldestMs = lease.nowMs - leaseMs(options);
  lease.rounds = lease.rounds.filter(({ sentAtMs }) => sentAtMs > oldestMs);
  lease.rounds.push({ round: reads.round, sentAtMs: lease.nowMs });
}

/** Whether this leader may serve a read at its commit index without contacting other nodes. */
export function holdsLease(state: RaftState): boolean {
  const { lease, configuration, options } = state;
  if (lease === null || lease.nowMs === null || lease.isRevoked || !hasCommittedInTerm(state)) return false;
  // Uses the current configuration: its quorum overlaps every quorum that could elect a leader.
  const ackedRound = quorumReached(configuration, (nodeId) => progressOfMember(state, nodeId)?.ackedRound);
  const newest = lease.rounds.findLast(({ round }) => round <= ackedRound);
  return newest !== undefined && lease.nowMs < newest.sentAtMs + leaseMs(options);
}

/**
 * Called before a voter is told to campaign. That message may arrive at any later time, so the lease ends for this
 * term.
 */
export function revokeReadLease({ lease }: RaftState): void {
  if (lease !== null) lease.isRevoked = true;
}

/** Called when a term starts or leadership is lost. */
export function dropLease({ lease }: RaftState): void {
  if (lease === null) return;
  lease.rounds = [];
  lease.isRevoked = false;
}

function leaseMs(options: RaftOptions): number {
  return options.voteHoldMs * leaseFraction;
}
