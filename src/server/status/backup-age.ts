/**
 * @module
 * How old the newest backup is that this node has made by its schedule.
 */

import type { Board } from "../../actors/runtime/shared-counters.ts";

/** Milliseconds; null while there is none, undefined without a schedule. */
export function backupAgeMs(board: Board): number | null | undefined {
  if (board.get("backupsScheduled") === 0) return undefined;
  const madeAtMs = board.get("backupAtMs");
  return madeAtMs === 0 ? null : Math.max(0, Date.now() - madeAtMs);
}
