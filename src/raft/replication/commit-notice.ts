/**
 * @module
 * Decides whether a follower learns of a commit from an empty append or with the next entries.
 *
 * An empty append costs the leader a socket write, and wakes the follower. While proposals follow each other closely,
 * the next entries carry the commit index shortly afterwards at no cost. If none come, the next heartbeat does.
 *
 * No append or notice is deferred for a follower at which a watch or a request waits.
 */

import type { RaftState } from "../state.ts";
import type { LogIndex, NodeId } from "../types.ts";
import { inflightMessages } from "./inflights.ts";
import { makeDue, type Progress, wantsCommit } from "./progress.ts";

/** If appends were at most this many milliseconds apart on average, the next is expected soon. */
const gapMsMax = 25;
/** With a longer heartbeat interval, in milliseconds, followers would learn of the last commit too late. */
const heartbeatMsMax = 250;
/** A member that has sent a request will probably send another, so this many appends to it are not deferred. */
const immediateAppends = 4;
/** How long `expectEveryCommit` lasts, in ticks. A member repeats its notice sooner. */
export const awaitingTicks = 15;

export function countAppend({ leadership }: RaftState): void {
  leadership.pace.appends += 1;
}

export function tickPace({ leadership: { pace }, progress: members }: RaftState): void {
  for (const progress of members) progress.awaitingTicks = Math.max(0, progress.awaitingTicks - 1);
  pace.appendsLastTick = pace.appends;
  pace.appends = 0;
}

/** Records that a client of the member waits for the entries up to `index` to commit. */
export function expectCommit(state: RaftState, memberId: NodeId, index: LogIndex): void {
  const progress = state.progress.find(({ id }) => id === memberId);
  if (progress === undefined) return;
  progress.awaitedCommit = Math.max(progress.awaitedCommit, index);
  progress.immediateAppends = immediateAppends;
  makeDue(progress, noticeDue(state, progress));
}

/** Records that clients of the member wait for whatever commits next, so that nothing is deferred for it. */
export function expectEveryCommit(state: RaftState, memberId: NodeId): void {
  const progress = state.progress.find(({ id }) => id === memberId);
  if (progress === undefined) return;
  progress.awaitingTicks = awaitingTicks;
  makeDue(progress, noticeDue(state, progress));
}

/** What to send to a member that may not know the latest commit index. */
export function noticeDue(state: RaftState, progress: Progress): "entries" | "always" {
  const { log, options } = state;
  if (!wantsCommit(progress, log.commitIndex)) return "entries";
  if (options.commitNotice === "eager") return "always";
  const hasAppendInFlight = progress.kind === "replicate" && inflightMessages(progress.inflights) > 0;
  return hasAppendInFlight || mayPiggyback(state, progress) ? "entries" : "always";
}

/**
 * Whether the commit index can wait for the next entries: they are expected soon, and no client of the member needs it.
 */
export function mayPiggyback({ leadership, options }: RaftState, progress: Progress): boolean {
  const { pace, pendingConfigurationIndex, leavingIndex } = leadership;
  const isBusy = pace.appendsLastTick * gapMsMax >= options.tickMs;
  const isHeartbeatNear = options.heartbeatTicks * options.tickMs <= heartbeatMsMax;
  const awaited = Math.max(progress.awaitedCommit, pendingConfigurationIndex, leavingIndex);
  return isBusy && isHeartbeatNear && awaited <= progress.sentCommit && progress.awaitingTicks === 0;
}
