/**
 * @module
 * Contact between a leader and a follower while their heartbeats or responses wait behind a large message.
 *
 * It only delays the follower's campaign and the leader's quorum check. It belongs to no heartbeat round, so it never
 * confirms a read, extends a lease, or holds a vote.
 *
 * Two nodes have two connections, and each carries messages one way. The way back carries only *receipts*, which
 * therefore wait behind nothing. While a frame grows, its receiver writes a receipt at least every 100 ms, and pings
 * the sender for one.
 *
 * - Contact needs both connections. So it does not keep a leader that is cut off in either direction.
 * - A receipt names the term in which its writer leads or follows the other node. A leader that has stepped down or is
 *   stalled names none, so its bytes delay no election.
 * - A connection that makes progress stays open, also after the ten seconds for which contact counts. Receipts stand in
 *   for the responses to pings.
 *
 * With TLS, progress is visible only in whole records of up to 16 KiB.
 */

import type { PeerContact } from "../input.ts";
import { isMemberIncarnation } from "../members/incarnation.ts";
import { progressOfMember } from "../replication/commit.ts";
import type { RaftState } from "../state.ts";
import type { NodeId, Term } from "../types.ts";

/**
 * The term in which this node leads or follows `peer`; 0 if it does neither. Also 0 on a leader whose disk or state
 * machine is stalled, because its leadership transfer would wait behind the large message too.
 */
export function contactTerm(state: RaftState, peer: NodeId): Term {
  if (state.rollback.check !== null) return 0;
  if (state.role !== "leader") return state.leaderId === peer ? state.currentTerm : 0;
  const isLeading = progressOfMember(state, peer) !== undefined && state.leadership.stall.stalledTicks === 0;
  return isLeading ? state.currentTerm : 0;
}

/** Whether both nodes agree that one of them leads the other. */
export function acceptsContact(state: RaftState, { peer, incarnation, term }: PeerContact): boolean {
  if (term === 0 || term !== contactTerm(state, peer)) return false;
  return state.role !== "leader" || isMemberIncarnation(state, peer, incarnation);
}

export function onPeerContact(state: RaftState, contact: PeerContact): void {
  if (!acceptsContact(state, contact)) return;
  const { timers, options } = state;
  const ageTicks = Math.ceil(contact.ageMs / options.tickMs);
  const progress = progressOfMember(state, contact.peer);
  if (progress === undefined) {
    timers.electionElapsedTicks = Math.min(timers.electionElapsedTicks, ageTicks);
  } else if (ageTicks < options.electionTimeoutTicks) {
    progress.silentTicks = Math.min(progress.silentTicks, ageTicks);
    progress.recentActive = true;
  }
}
