/**
 * @module
 * The actor's work on a tick besides the core's: it expires old queries, and requests a read index to track its
 * freshness.
 */

import { clusterTime } from "../../../raft/replication/append-own.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import { step } from "../../../raft/step.ts";
import type { ClusterTime } from "../../../raft/types.ts";
import { onReadRequested } from "../freshness.ts";
import type { RaftActorEffects, StepSample } from "../input.ts";
import { ownReadTicks, type RaftActorState } from "../state.ts";
import { takeSnapshotWhenDue } from "./from-log.ts";
import { tickHealth } from "./health.ts";
import { expireInspections } from "./inspection.ts";
import { tickSpace } from "./space.ts";
import { tickSpare } from "./spare-space.ts";

export function onActorTick(
  state: RaftActorState,
  effects: RaftActorEffects,
  { nowMs, leases, hasHeartbeat }: Pick<StepSample, "nowMs" | "leases"> & { readonly hasHeartbeat: boolean },
): void {
  expireInspections(state, effects);
  if (state.core === null) return;
  state.ticksSinceOwnRead += 1;
  // Before the core's tick, so that a leader's heartbeats confirm the read, too.
  confirmFreshness(state, nowMs, hasHeartbeat);
  step(state.core, { kind: "tick" });
  tickSpace(state, effects);
  tickSpare(state, effects);
  // A snapshot that was too large may fit by now, and a log that gets no writes does not report its size.
  if (state.space.own !== "ample") takeSnapshotWhenDue(state, effects);
  tickHealth(state, state.core, effects, nowMs);
  sendTime(state, state.core, effects, { nowMs, leases });
}

/**
 * Requests a read index if one is due. A follower sends the request with its response to a heartbeat from this step,
 * which wakes the leader anyway. It requests one on a tick only if no heartbeat arrives.
 */
export function confirmFreshness(state: RaftActorState, nowMs: number, hasHeartbeat: boolean): void {
  const { core, freshness, config } = state;
  if (core === null) return;
  const waitsForHeartbeat =
    !hasHeartbeat && core.role === "follower" && core.leaderId !== null && freshness.freshAtMs > 0;
  const dueTicks = waitsForHeartbeat ? 2 * ownReadTicks : ownReadTicks;
  const requestedRecently = nowMs - freshness.lastRequestMs < (ownReadTicks - 0.5) * config.options.tickMs;
  if ((!hasHeartbeat && state.ticksSinceOwnRead < dueTicks) || requestedRecently) return;
  // One request at a time: without a leader they would pile up in the core.
  if (freshness.pending.has(state.ownReadId)) return;
  state.ticksSinceOwnRead = 0;
  state.ownReadId += 1;
  onReadRequested(freshness, state.ownReadId, nowMs);
  step(core, { kind: "readIndex", readId: state.ownReadId });
}

/** Without leases, only history compaction depends on the time, and that is not urgent. */
const idleTicks = 10;

/**
 * Sends the cluster time to the leader's store, which uses it to expire leases and compact the history.
 * Called after each tick. An entry is stamped with the preceding tick, but may be created just before the next one,
 * however late that is. A lease that was renewed then must still get its full TTL. So the time sent to the store is
 * extrapolated from the most delayed tick, not from the newest.
 */
export function sendTime(
  state: RaftActorState,
  core: RaftState,
  effects: RaftActorEffects,
  { nowMs, leases }: Pick<StepSample, "nowMs" | "leases">,
): void {
  const { role, term } = statusOf(core);
  if (role !== "leader") return;
  const ended: ClusterTime = Math.max(0, clusterTime(core) - state.config.options.tickMs);
  const before = state.leaderClock?.term === term ? state.leaderClock : null;
  const leastOffsetMs = Math.min(before?.leastOffsetMs ?? Number.POSITIVE_INFINITY, ended - nowMs);
  const ticksSinceSent = (before?.ticksSinceSent ?? idleTicks) + 1;
  const isDue = leases > 0 || ticksSinceSent >= idleTicks;
  state.leaderClock = { term, leastOffsetMs, ticksSinceSent: isDue ? 0 : ticksSinceSent };
  if (!isDue) return;
  effects.toStore.push({ kind: "time", term, time: Math.max(0, Math.floor(nowMs + leastOffsetMs)) });
}
