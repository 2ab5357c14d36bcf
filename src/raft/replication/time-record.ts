/**
 * @module
 * An extension: records the cluster time on an idle cluster.
 *
 * A new leader continues from the time of the last entry, so the time after that entry is lost. While the state machine
 * has use for the time, the leader therefore appends noops. They change no revision, and fit on a full disk.
 */

import type { RaftState } from "../state.ts";
import { appendNoop, clusterTime } from "./append-own.ts";

/**
 * The time without an entry after which a leader appends one: the most that is lost. `transfer` applies just before the
 * leader transfers leadership.
 */
export const unrecordedMsMax = { crash: 10_000, transfer: 1_000 } as const;

export function recordTimeAfter(state: RaftState, unrecordedMs: number): void {
  if (!state.timers.recordsTime || state.leadership.transferee !== null) return;
  if (clusterTime(state) - state.log.lastTime >= unrecordedMs) appendNoop(state);
}
