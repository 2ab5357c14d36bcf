/**
 * @module
 * A leader's heartbeats: they prevent elections, carry the commit index, and confirm reads (§5.2).
 */

import { send } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { Progress } from "./progress.ts";
import { lacksRound, mayDeferRound } from "./thrift.ts";

/**
 * Whether the next heartbeat is due. Followers that are up to date need heartbeats less often. A follower that has not
 * responded recently may have missed the last one, so the short interval applies.
 */
export function isHeartbeatDue(state: RaftState): boolean {
  const { options } = state;
  const { heartbeatElapsedTicks } = state.timers;
  const dueTicks = isIdle(state) ? options.idleHeartbeatTicks : options.heartbeatTicks;
  return heartbeatElapsedTicks >= dueTicks;
}

/**
 * Makes the next tick send a heartbeat. A follower that lost a message, or whose connection was reset, soon campaigns
 * unless it hears from this leader.
 */
export function expediteHeartbeat(state: RaftState): void {
  state.timers.heartbeatElapsedTicks = state.options.idleHeartbeatTicks;
}

/**
 * Whether no read is waiting, and every member has the entire log, knows that it is committed, and responded recently.
 */
function isIdle({ id, progress, log, reads, options }: RaftState): boolean {
  if (reads.confirming.length > 0 || log.commitIndex < log.lastIndex) return false;
  return progress.every((member) => {
    if (member.id === id) return true;
    const hasAll = member.matchIndex === log.lastIndex && member.sentCommit === log.commitIndex;
    return hasAll && member.silentTicks <= options.idleHeartbeatTicks;
  });
}

export function broadcastHeartbeat(state: RaftState): void {
  for (const progress of state.progress) if (progress.id !== state.id) sendHeartbeat(state, progress);
}

/** Sends the current read round to the followers that lack it. If `thrifty`, spares may be skipped. */
export function sendDueRound(state: RaftState, thrifty: boolean): void {
  if (state.reads.confirming.length === 0) return;
  for (const progress of state.progress) {
    if (lacksRound(state, progress) && !(thrifty && mayDeferRound(state, progress))) sendHeartbeat(state, progress);
  }
}

/** Sends a heartbeat with the newest round, which confirms reads or renews the lease. */
function sendHeartbeat(state: RaftState, progress: Progress): void {
  const { id, currentTerm: term, reads, log } = state;
  const needsRound = reads.confirming.length > 0 || state.lease !== null;
  const readRound = needsRound ? reads.round : 0;
  const leaderCommit = Math.min(progress.matchIndex, log.commitIndex);
  progress.sentCommit = Math.max(progress.sentCommit, leaderCommit);
  progress.sentRound = Math.max(progress.sentRound, readRound);
  send(state, { kind: "heartbeatRequest", from: id, to: progress.id, term, leaderCommit, readRound });
}
