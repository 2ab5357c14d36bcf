/**
 * @module
 * Requests snapshot files, and frees their disk space: replaces those of a state that has shrunk, and removes those
 * that the log no longer continues (docs/architecture/storage.md, "When one is made").
 *
 * The previous snapshot stays while the log continues it, because a rebuild can use it if the newest is damaged. It is
 * removed once the log durably starts after it, and no snapshot is being sent. The same write of the log records a
 * newer snapshot, so a crash always leaves one.
 */

import type { RaftState } from "../../../raft/state.ts";
import { freedBytesMin } from "../../protocol/raft-store.ts";
import type { RaftActorEffects, StepSample } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/**
 * How long the state must stay small. A queue that fills again sooner causes no snapshot. A slower queue causes another
 * only after the log's growth has caused a large one.
 */
const shrunkMsMin = 20_000;

/**
 * Call it only while no snapshot is in flight. A snapshot has one of four causes:
 *
 * - the log has outgrown its bound (`takeSnapshotWhenDue`);
 * - a member waits for a newer one (`prepareCatchUp`);
 * - the state has shrunk (`takeSnapshotWhenShrunk`);
 * - the newest one is unusable (`onSnapshotUnusable`), which needs `replace`.
 */
export function requestSnapshot(state: RaftActorState, effects: RaftActorEffects, options?: { replace: true }): void {
  state.snapshotInFlight = true;
  effects.toStore.push({ kind: "takeSnapshot", ...options });
}

/**
 * Called once per tick. The wait doubles with each snapshot that leaves the files oversized, because the state's size
 * is only an estimate, mostly before compression. The snapshot waits while another is sent or installed, and needs an
 * entry after the last snapshot.
 */
export function takeSnapshotWhenShrunk(
  state: RaftActorState,
  core: RaftState,
  { snapshotCost = 0, largestSnapshotBytes = 0 }: StepSample,
  effects: RaftActorEffects,
): void {
  const { shrink } = state;
  shrink.largestBytes = largestSnapshotBytes;
  if (snapshotCost === 0 || !isOversized(largestSnapshotBytes, snapshotCost)) {
    shrink.elapsedMs = 0;
    shrink.snapshots = 0;
    return;
  }
  shrink.elapsedMs += state.config.options.tickMs;
  if (shrink.elapsedMs < shrunkMsMin * 2 ** shrink.snapshots) return;
  // A new snapshot could displace the file of a transfer, and would slow a newcomer's copy.
  if (state.snapshotInFlight || state.transfers.size > 0 || state.catchUp.isTrimDeferred) return;
  if (core.installing !== null || core.log.appliedIndex <= core.snapshot.lastIncludedIndex) return;
  shrink.isInFlight = true;
  requestSnapshot(state, effects);
}

/** Whether a snapshot file is worth replacing by one of this cost. */
function isOversized(fileBytes: number, cost: number): boolean {
  return cost < fileBytes / 2 && fileBytes - cost >= freedBytesMin;
}

/**
 * Called when any attempt at a snapshot has ended, with the new file's size or null. Returns whether the older files
 * should go. That includes a small snapshot that the log has caused: on an idle node, no other would follow.
 */
export function endShrinkAttempt({ shrink }: RaftActorState, bytes: number | null): boolean {
  const { isInFlight } = shrink;
  shrink.isInFlight = false;
  shrink.elapsedMs = 0;
  if (bytes === null) return false;
  if (isInFlight) shrink.snapshots += 1;
  return isInFlight || isOversized(shrink.largestBytes, bytes);
}

/** Called once per tick. A running transfer may read an older snapshot. Any later one reads the newest. */
export function removeOldSnapshots(state: RaftActorState, effects: RaftActorEffects): void {
  if (state.obsoleteBelow === null || state.transfers.size > 0) return;
  effects.toStore.push({ kind: "removeSnapshots", belowIndex: state.obsoleteBelow });
  state.obsoleteBelow = null;
}
