/**
 * @module
 * The actor's work on a tick besides the core's: it expires old queries, and requests a read index to track its
 * freshness.
 */

import { step } from "../../../raft/step.ts";
import { onReadRequested } from "../freshness.ts";
import type { RaftActorEffects, StepSample } from "../input.ts";
import { ownReadTicks, type RaftActorState } from "../state.ts";
import { tickHealth } from "./health.ts";
import { expireInspections } from "./inspection.ts";
import { sendTime } from "./send-time.ts";
import { tickSpace } from "./space.ts";
import { tickSpare } from "./spare-space.ts";

export function onTick(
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
