/**
 * @module
 * A leader's heartbeats: they keep followers loyal, tell them the commit index, and confirm reads (§5.2).
 */

import { send } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { Progress } from "./progress.ts";
import { lacksRound, mayDeferRound } from "./thrift.ts";

/**
 * Is it time for the next heartbeat? A follower that needs none to learn anything still needs signs of life, but fewer. Whoever
 * has not answered lately may have missed the last one, and gets the next as soon as can be.
 */
export function isHeartbeatDue(state: RaftState): boolean {
  const { heartbeatElapsedTicks, options } = state;
  const dueTicks = isIdle(state) ? options.idleHeartbeatTicks : options.heartbeatTicks;
  return heartbeatElapsedTicks >= dueTicks;
}

/**
 * A message to a follower may be lost, or its connection was reset. It then soon campaigns unless it hears this leader: the next
 * tick has a heartbeat.
 */
export function hastenHeartbeat(state: RaftState): void {
  state.heartbeatElapsedTicks = state.options.idleHeartbeatTicks;
}

/** No read waits for an answer; every member has the whole log, knows that it is committed, and was heard of late. */
function isIdle({ id, progress, log, reads, options }: RaftState): boolean {
  if (reads.confirming.length > 0 || log.commitIndex < log.lastIndex) return false;
  return progress.every((member) => {
    if (member.id === id) return true;
    const hasAll = member.matchIndex === log.lastIndex && member.sentCommit === log.commitIndex;
    return hasAll && member.quietTicks <= options.idleHeartbeatTicks;
  });
}

export function broadcastHeartbeat(state: RaftState): void {
  for (const progress of state.progress) if (progress.id !== state.id) sendHeartbeat(state, progress);
}

/** Sends the round that reads wait for to those who lack it. If `thrifty`, spares go on lacking it. */
export function sendDueRound(state: RaftState, thrifty: boolean): void {
  for (const progress of state.progress) {
    if (lacksRound(state, progress) && !(thrifty && mayDeferRound(state, progress))) sendHeartbeat(state, progress);
  }
}

/** With the newest round that confirms reads or carries a lease. */
function sendHeartbeat(state: RaftState, progress: Progress): void {
  const { id, currentTerm: term, reads, log } = state;
  const isAnswerOfUse = reads.confirming.length > 0 || state.lease !== null;
  const readRound = isAnswerOfUse ? reads.round : 0;
  const leaderCommit = Math.min(progress.matchIndex, log.commitIndex);
  progress.sentCommit = Math.max(progress.sentCommit, leaderCommit);
  progress.sentRound = Math.max(progress.sentRound, readRound);
  send(state, { kind: "heartbeatRequest", from: id, to: progress.id, term, leaderCommit, readRound });
}
