/**
 * @module
 * Sends the cluster time to the leader's store, which uses it to expire leases and compact the history.
 */

import { clusterTime } from "../../../raft/replication/append-own.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import type { ClusterTime } from "../../../raft/types.ts";
import type { RaftActorEffects, StepSample } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/** Without leases, only history compaction depends on the time, and that is not urgent. */
const idleTicks = 10;

/**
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
