/**
 * @module
 * What a tick brings beside the core's own: asks that grew old, and a read index of the actor's own so that
 * this node knows how fresh it is.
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
 * Asks for a read index if that is due. A follower does so with its answer to a heartbeat, if one was heard in this turn: that
 * wakes the leader anyway. It asks at a tick only if none comes.
 */
export function confirmFreshness(state: RaftActorState, nowMs: number, isHeard: boolean): void {
  const { core, freshness, config } = state;
  if (core === null) return;
  const waitsForHeartbeat = !isHeard && core.role === "follower" && core.leaderId !== null && freshness.freshAtMs > 0;
  const dueTicks = waitsForHeartbeat ? 2 * ownReadTicks : ownReadTicks;
  const askedLately = nowMs - freshness.newestAskMs < (ownReadTicks - 0.5) * config.options.tickMs;
  if ((!isHeard && state.ticksSinceOwnRead < dueTicks) || askedLately) return;
  // One ask of ours at a time: without a leader the core would gather them.
  if (freshness.asked.has(state.ownReadId)) return;
  state.ticksSinceOwnRead = 0;
  state.ownReadId += 1;
  onReadAsked(freshness, state.ownReadId, nowMs);
  step(core, { kind: "readIndex", readId: state.ownReadId });
}
