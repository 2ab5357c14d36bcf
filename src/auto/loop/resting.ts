/**
 * @module
 * When an instance rests, and how long it pauses (docs/architecture/auto.md, "The loop").
 *
 * A *quiet* instance has nothing that a peer must learn soon, and says so in its polls. Any other poll wakes the
 * instance that it reaches, and so does a change at its node. A quiet instance that nothing has woken lately is *resting*.
 */

import { pollPauseMs } from "../decide/polling.ts";
import type { LoopState, LoopStep } from "./state.ts";

/** After this long without a change, an instance that waits polls as slowly as a ready one. */
export const eagerMs = 5_000;
/** Exceeds the time between two reports of a peer that keeps polling. */
export const restingAfterMs = 6_000;
/** The time between the polls of a resting instance. Otherwise a ready member polls twice a second. */
export const restingPollMs = 5_000;
/** The node reports its changes, so this is only a precaution. */
const restingObservationMs = 60_000;

/**
 * A ready member with a leader, no due backup and no recent change is quiet, and sends the header `Balsa-Quiet` with
 * its polls.
 */
export function isQuiet(state: LoopState, nowMs: number): boolean {
  const { node, backups } = state;
  if (nowMs - state.atMs.changed < restingAfterMs || state.phase !== "running" || state.waitsFor !== null) return false;
  if (state.process.mode !== "staying" || state.isStopRequested || state.twinSeenAtMs !== null) return false;
  // No link shows the end of an instance without a node, so its peers have to keep polling it.
  if (node?.isRunning !== true || node.isLeaving || !node.observation.hasLeader || !node.observation.isCaughtUp)
    return false;
  return backups === null || (backups.saving.dueAtMs === null && backups.saving.savingSinceMs === null);
}

/** Call it at the end of each step. An instance that is no longer resting observes, polls and decides at once. */
export function updateResting({ state, effects, nowMs }: LoopStep): void {
  const wasResting = state.isResting;
  state.isResting = nowMs - state.atMs.woken >= restingAfterMs && isQuiet(state, nowMs);
  if (!wasResting || state.isResting) return;
  state.dueAtMs = nowMs;
  state.atMs.polled = Number.NEGATIVE_INFINITY;
  effects.push({ kind: "observe" });
}

/** A node that joins needs the processor for its copy. So it is observed when it reports a change, not eagerly. */
export function isJoining({ node }: LoopState): boolean {
  return node?.isRunning === true && node.isNew && node.observation.state === "joining";
}

/** The time between two decisions, two rounds of polls, and two observations of the node, unless the instance is resting. */
export function pauseMsOf(state: LoopState, nowMs: number): number {
  const usualMs = Math.min(5 * state.config.tickMs, 500);
  if (isJoining(state)) return pollPauseMs(state.list.addresses.length, false, 2 * usualMs);
  const isEager = state.waitsFor !== null && nowMs - state.atMs.changed < eagerMs;
  return pollPauseMs(state.list.addresses.length, isEager, usualMs);
}

/** Backups and the reads of the list keep their pace while the instance is resting. */
export function decisionPauseMsOf(state: LoopState, nowMs: number): number {
  const pauseMs = pauseMsOf(state, nowMs);
  if (!state.isResting || state.backups !== null) return pauseMs;
  return state.list.source === "fixed" ? restingPollMs : Math.min(2 * pauseMs, restingPollMs);
}

export function observationPauseMsOf(state: LoopState, nowMs: number): number {
  // The wait for the removal observes the node itself.
  if (state.phase === "leaving") return restingPollMs;
  return state.isResting ? restingObservationMs : pauseMsOf(state, nowMs);
}
