/**
 * @module
 * The actor's part in a member's catch-up (`src/raft/replication/catch-up.ts`): it reports what a snapshot costs, and
 * requests the snapshot that members wait for.
 */

import { isSnapshotAwaited } from "../../../raft/replication/catch-up.ts";
import type { RaftState } from "../../../raft/state.ts";
import { step } from "../../../raft/step.ts";
import type { RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/** A member that installs a snapshot needs space for the file, and for a second state. */
const spareBytesPerCost = 2;

/** Reports no cost while a disk is too small, so that snapshots are sent only where the log cannot be. */
export function onSnapshotCost({ core, space, spare }: RaftActorState, estimate: number): void {
  const cost = space.own === "ample" && spare.leastBytes >= spareBytesPerCost * estimate ? estimate : 0;
  if (core !== null && cost !== core.snapshotCost) step(core, { kind: "snapshotCost", cost });
}

/** All members that wait share one snapshot, also one that is already being made. */
export function takeAwaitedSnapshot(state: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
  if (state.snapshotInFlight || !isSnapshotAwaited(core)) return;
  state.snapshotInFlight = true;
  effects.toStore.push({ kind: "takeSnapshot" });
}
