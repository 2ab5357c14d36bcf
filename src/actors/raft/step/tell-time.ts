/**
 * @module
 * The time that the leader's own store is told: it ends leases and cuts the history when their time has come.
 */

import { clusterTime } from "../../../raft/replication/append-own.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import type { ClusterTime } from "../../../raft/types.ts";
import type { RaftActorEffects, Seen } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/** Without leases, only what is old in the history goes with time, and that is in no hurry. */
const idleTicks = 10;

/**
 * Called when a tick has been counted. An entry is stamped with the tick that it follows, and may be made just before the
 * next one is counted, however late that is. A lease that was renewed then has had its time only when that much has passed
 * since. So what the store is told goes on from the latest tick, not from the newest.
 */
export function tellTime(
  state: RaftActorState,
  core: RaftState,
  effects: RaftActorEffects,
  { nowMs, leases }: Pick<Seen, "nowMs" | "leases">,
): void {
  const { role, term } = statusOf(core);
  if (role !== "leader") return;
  const ended: ClusterTime = Math.max(0, clusterTime(core) - state.config.options.tickMs);
  const before = state.stampEnds?.term === term ? state.stampEnds : null;
  const leastOffsetMs = Math.min(before?.leastOffsetMs ?? Number.POSITIVE_INFINITY, ended - nowMs);
  const untoldTicks = (before?.untoldTicks ?? idleTicks) + 1;
  const isDue = leases > 0 || untoldTicks >= idleTicks;
  state.stampEnds = { term, leastOffsetMs, untoldTicks: isDue ? 0 : untoldTicks };
  if (!isDue) return;
  effects.toStore.push({ kind: "time", term, time: Math.max(0, Math.floor(nowMs + leastOffsetMs)) });
}
