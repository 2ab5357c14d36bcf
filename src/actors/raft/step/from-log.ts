/**
 * @module
 * What the log says: what it held, what is durable now, and entries read back.
 */

import { unreachable } from "../../../base/errors/assert.ts";
import { isRoutineWrite } from "../../../raft/replication/routine.ts";
import { step } from "../../../raft/step.ts";
import { decodeEntries } from "../../../storage/format/entries.ts";
import type { LogToRaft } from "../../protocol/raft-log.ts";
import type { RaftActorEffects } from "../input.ts";
import { type RaftActorState, startedCore } from "../state.ts";
import { bootWhenOpened } from "./start-core.ts";

/** May it wait for the next turn, since nothing follows from it now? */
export function mayWait({ core }: RaftActorState, message: LogToRaft): boolean {
  return message.kind === "persisted" && core !== null && isRoutineWrite(core, message.lastIndex);
}

export function onLog(state: RaftActorState, message: LogToRaft, effects: RaftActorEffects): void {
  switch (message.kind) {
    case "opened":
      state.logOpened = message;
      return bootWhenOpened(state, effects);
    case "persisted":
    case "remembered":
      return step(startedCore(state), message);
    case "entriesRead": {
      const entries = decodeEntries(message.entries, message.from);
      state.packed.adopt(entries, message.entries);
      return step(startedCore(state), { kind: "entriesRead", from: message.from, entries });
    }
    case "resetDone":
      effects.toStore.push({ kind: "installSnapshot", snapshot: message.snapshot });
      return;
    case "size":
      state.logBytes = message.bytes;
      state.logBytesLeast = Math.min(state.logBytesLeast, message.bytes);
      return takeSnapshotWhenDue(state, effects);
    default:
      unreachable(message);
  }
}

/** The allowance falls when history is dropped or the disk fills, also while the log stands still. */
export function onAllowanceSeen(state: RaftActorState, bytes: number, effects: RaftActorEffects): void {
  const hasFallen = bytes < state.logAllowanceBytes;
  state.logAllowanceBytes = bytes;
  if (hasFallen) takeSnapshotWhenDue(state, effects);
}

/** Where room is scarce, a log is cut as soon as that frees so much. */
const scarceLogBytes = 1024 * 1024;

/**
 * A snapshot is due when the log has outgrown the bound and half of what the last snapshot took; and by half as much what
 * that one left of it: the entries that are kept for followers may be larger than the bound by themselves.
 */
export function takeSnapshotWhenDue(state: RaftActorState, effects: RaftActorEffects): void {
  if (state.snapshotUnderWay || state.core === null) return;
  const { logBytes, logBytesLeast, snapshotBytes } = state;
  const { own: room } = state.space;
  if (room === "none") return;
  const { snapshotLogBytes, usesLogAllowance } = state.config;
  const leastBytes = room === "ample" ? snapshotLogBytes : Math.min(snapshotLogBytes, scarceLogBytes);
  const bound = Math.max(leastBytes, snapshotBytes / 2);
  if (logBytes <= bound || logBytes - logBytesLeast <= bound / 2) return;
  if (usesLogAllowance && logBytes <= state.logAllowanceBytes) return;
  state.snapshotUnderWay = true;
  effects.toStore.push({ kind: "takeSnapshot" });
}
