/**
 * @module
 * Logs what a slow start is doing, until the node has caught up with a leader. With a large state, that takes minutes.
 */

import type { SharedCounters } from "../../actors/runtime/shared-counters.ts";
import { realClock } from "../../base/async/clock.ts";
import type { Logger } from "../../base/logger.ts";

const firstLineMs = 5_000;
const repeatMs = 30_000;

type Counters = Pick<SharedCounters, "get">;

export interface StartingNode {
  readonly counters: Counters;
  readonly isLogOpen: () => boolean;
}

/** Logs a new activity within 5 s, and an unchanged one every 30 s. Returns a function that ends the logging. */
export function logSlowStart(node: StartingNode, log: Pick<Logger, "info">): () => void {
  const startedAtMs = realClock.monotonic();
  let last: { readonly activity: string; readonly atMs: number } | null = null;
  const timer = setInterval(() => {
    if (node.counters.get("freshAtMs") > 0) return clearInterval(timer);
    const activity = activityOf(node);
    const atMs = realClock.monotonic();
    if (activity === null || (activity === last?.activity && atMs - last.atMs < repeatMs)) return;
    last = { activity, atMs };
    log.info(`still starting after ${Math.round((atMs - startedAtMs) / 1_000)} s: ${activity}`);
  }, firstLineMs).unref();
  return () => clearInterval(timer);
}

function activityOf({ counters, isLogOpen }: StartingNode): string | null {
  if (counters.get("raftStarted") === 1) return catchUpOf(counters);
  return isLogOpen() ? "checking the state, or building it from a snapshot" : "verifying the log";
}

/** How a node that is not ready catches up. Null while it has no leader to catch up with. */
export function catchUpOf(counters: Counters): string | null {
  if (counters.get("installingSnapshot") === 1) return "installing the leader's snapshot";
  if (counters.get("receivingSnapshot") === 1) return "receiving the leader's snapshot";
  if (counters.get("appliedIndex") < counters.get("commitIndex")) return "applying the log";
  return counters.get("leaderKnown") === 1 ? "waiting for the leader's log or snapshot" : null;
}
