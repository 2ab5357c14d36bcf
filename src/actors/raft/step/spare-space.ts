/**
 * @module
 * Finds the member with the least spare disk space. All members keep the same history, so the leader's store limits it
 * to what fits there. Followers repeat their reports, and silence means plenty of space. Each node limits its own
 * log (docs/architecture/storage.md, "Small disks").
 *
 * On a small disk, the bound for the log falls, a log that is large for the disk retains no entries for followers, and
 * LevelDB merges dropped and overwritten rows sooner.
 */

import { statusOf } from "../../../raft/status.ts";
import type { NodeId } from "../../../raft/types.ts";
import type { SpareReport } from "../../transport/wire/space-notice.ts";
import type { RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";

const repeatTicks = 5;
const expiryTicks = 30;
const logBytesMin = 4 * 1024 * 1024;

/** The log size at which a snapshot is due at the latest. `takeSnapshotWhenDue` raises it to half the last snapshot. */
export function logBytesWithin(spareBytes: number): number {
  return Math.max(logBytesMin, spareBytes / 8);
}

/** Whether a snapshot should drop the entire log that it covers, also what followers may need. */
export function isLogTooLarge(logBytes: number, spareBytes: number): boolean {
  return logBytes > spareBytes / 4;
}

export function onOwnSpare(state: RaftActorState, spareBytes: number, effects: RaftActorEffects): void {
  state.spare.ownBytes = spareBytes;
  state.spare.ticksSinceSent = repeatTicks;
  notifyStore(state, effects);
}

export function onSpareReport(
  state: RaftActorState,
  from: NodeId,
  { spareBytes }: SpareReport,
  effects: RaftActorEffects,
): void {
  if (!Object.hasOwn(state.core?.configuration.members ?? {}, from)) return;
  state.spare.received.set(from, { spareBytes, ticksLeft: expiryTicks });
  notifyStore(state, effects);
}

export function tickSpare(state: RaftActorState, effects: RaftActorEffects): void {
  const { spare } = state;
  for (const [id, report] of spare.received) {
    report.ticksLeft -= 1;
    if (report.ticksLeft > 0) continue;
    spare.received.delete(id);
    notifyStore(state, effects);
  }
  spare.ticksSinceSent += 1;
  if (spare.ticksSinceSent >= repeatTicks) notifyLeader(state, effects);
}

/** A follower that accepts no more entries could not apply a compaction, so it requests none. */
function notifyLeader({ spare, space, core, config }: RaftActorState, effects: RaftActorEffects): void {
  if (core === null || spare.ownBytes === Number.POSITIVE_INFINITY || space.own === "none") return;
  const { leaderId } = statusOf(core);
  const id = config.identity.nodeId;
  if (leaderId === null || leaderId === id) return;
  spare.ticksSinceSent = 0;
  effects.serviceToPeers.push({ to: leaderId, message: { kind: "spareReport", id, spareBytes: spare.ownBytes } });
}

function notifyStore({ spare, config }: RaftActorState, effects: RaftActorEffects): void {
  let least = { id: config.identity.nodeId, spareBytes: spare.ownBytes };
  for (const [id, { spareBytes }] of spare.received) if (spareBytes < least.spareBytes) least = { id, spareBytes };
  if (least.spareBytes === spare.leastBytes) return;
  spare.leastBytes = least.spareBytes;
  effects.toStore.push({ kind: "leastSpare", ...least });
}
