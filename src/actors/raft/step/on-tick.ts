/**
 * @module
 * The actor's work on a tick besides the core's: it expires old queries, and requests a read index to track its
 * freshness.
 */

import { step } from "../../../raft/step.ts";
import { onReadAsked } from "../freshness.ts";
import type { RaftActorEffects, Seen } from "../input.ts";
import { ownReadTicks, type RaftActorState } from "../state.ts";
import { tickHealth } from "./health.ts";
import { expireInspections } from "./inspection.ts";
import { tickSpace } from "./space.ts";
import { tellTime } from "./tell-time.ts";

export function onTick(
  state: RaftActorState,
  effects: RaftActorEffects,
  { nowMs, leases, isHeard }: Pick<Seen, "nowMs" | "leases"> & { readonly isHeard: boolean },
): void {
  expireInspections(state, effects);
  if (state.core === null) return;
  state.ticksSinceOwnRead += 1;
  // Before the core's tick, so that a leader's heartbeats confirm the read, too.
  confirmFreshness(state, nowMs, isHeard);
  step(state.core, { kind: "tick" });
  tickSpace(state, effects);
  tickHealth(state, state.core, effects, nowMs);
  tellTime(state, state.core, effects, { nowMs, leases });
}

/**
 * Requests a read index if one is due. A follower sends the request with its response to a heartbeat from this step,
 * which wakes the leader anyway. It requests one on a tick only if no heartbeat arrives.
 */
export function confirmFreshness(state: RaftActorState, nowMs: number, isHeard: boolean): void {
  const { core, freshness, config } = state;
  if (core === null) return;
  const waitsForHeartbeat = !isHeard && core.role === "follower" && core.leaderId !== null && freshness.freshAtMs > 0;
  const dueTicks = waitsForHeartbeat ? 2 * ownReadTicks : ownReadTicks;
  const askedLately = nowMs - freshness.newestAskMs < (ownReadTicks - 0.5) * config.options.tickMs;
  if ((!isHeard && state.ticksSinceOwnRead < dueTicks) || askedLately) return;
  // One request at a time: without a leader they would pile up in the core.
  if (freshness.asked.has(state.ownReadId)) return;
  state.ticksSinceOwnRead = 0;
  state.ownReadId += 1;
  onReadAsked(freshness, state.ownReadId, nowMs);
  step(core, { kind: "readIndex", readId: state.ownReadId });
}
