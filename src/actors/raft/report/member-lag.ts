/**
 * @module
 * Decides whether a member is lagging: it is a whole window of time behind its leader, and has not gained in that window.
 *
 * Each window has a target, which is what the leader had applied when the window started. A member that reaches the
 * target in time is not lagging, however many entries are in flight.
 */

import type { LogIndex } from "../../../raft/types.ts";

/** A member's distance from its leader at one instant. */
export interface LeaderGap {
  /** The last entry that the member has both stored and applied. */
  readonly position: LogIndex;
  /** The leader's applied index. */
  readonly target: LogIndex;
  /** The size of the entries in between, as far as the leader's log still holds them. */
  readonly bytes: number;
  /** Whether the leader's log holds all of them. */
  readonly isInLog: boolean;
}

export interface Lag {
  /** The gap at the start of the current window. */
  start: LeaderGap;
  elapsedMs: number;
  /** Stays true until the member reaches a target, so that the alarm does not flap while it catches up. */
  isLagging: boolean;
}

export function createLag(start: LeaderGap): Lag {
  return { start, elapsedMs: 0, isLagging: false };
}

export function advanceLag(
  lag: Lag,
  gap: LeaderGap,
  time: { readonly passedMs: number; readonly windowMs: number },
): void {
  lag.elapsedMs += time.passedMs;
  if (gap.position >= lag.start.target) lag.isLagging = false;
  else if (lag.elapsedMs < time.windowMs) return;
  else if (!hasGained(lag.start, gap)) lag.isLagging = true;
  lag.start = gap;
  lag.elapsedMs = 0;
}

/** Compares bytes, because entries differ in size. Only their number is known once the log is compacted. */
function hasGained(before: LeaderGap, after: LeaderGap): boolean {
  if (before.isInLog && after.isInLog) return after.bytes < before.bytes;
  return after.target - after.position < before.target - before.position;
}
