/**
 * @module
 * Handles messages from the log actor: its initial contents, durable writes, and entries read back.
 */

import { unreachable } from "../../../base/errors/assert.ts";
import { isRoutineWrite } from "../../../raft/replication/routine.ts";
import { step } from "../../../raft/step.ts";
import { decodeEntries } from "../../../storage/format/entries.ts";
import type { LogToRaft } from "../../protocol/raft-log.ts";
import type { RaftActorEffects } from "../input.ts";
import { type RaftActorState, startedCore } from "../state.ts";
import { requestSnapshot } from "./snapshot-files.ts";
import { logBytesWithin } from "./spare-space.ts";
import { bootWhenOpened } from "./start-core.ts";

/** Whether the message may wait for the next step, because it has no immediate consequence. */
export function mayDeferLogMessage({ core }: RaftActorState, message: LogToRaft): boolean {
  return message.kind === "persisted" && core !== null && isRoutineWrite(core, message.lastIndex);
}

export function onLog(state: RaftActorState, message: LogToRaft, effects: RaftActorEffects): void {
  switch (message.kind) {
    case "opened": {
      const { snapshot, logStart, termRuns, lastIndex } = message;
      state.logOpened = message;
      if (state.storeOpened === null)
        effects.toStore.push({ kind: "logVerified", log: { snapshot, logStart, termRuns, lastIndex } });
      return bootWhenOpened(state, effects);
    }
    case "persisted":
    case "peerRecordsSaved":
      return step(startedCore(state), message);
    case "entriesRead": {
      const entries = decodeEntries(message.entries, message.from);
      state.packed.adopt(entries, message.entries);
      return step(startedCore(state), { kind: "entriesRead", from: message.from, entries });
    }
    case "resetDone":
      effects.toStore.push({ kind: "installSnapshot", snapshot: message.snapshot });
      return;
    case "compacted":
      state.obsoleteBelow = message.index;
      return;
    case "size":
      state.logBytes = message.bytes;
      state.logBytesLeast = Math.min(state.logBytesLeast, message.bytes);
      return takeSnapshotWhenDue(state, effects);
    default:
      unreachable(message);
  }
}

/** The allowance can fall while the log does not grow: when history is dropped or the disk fills. */
export function onLogAllowance(state: RaftActorState, bytes: number, effects: RaftActorEffects): void {
  const hasFallen = bytes < state.logAllowanceBytes;
  state.logAllowanceBytes = bytes;
  if (hasFallen) takeSnapshotWhenDue(state, effects);
}

/** Once the free space is below the reserve, the log is compacted when it exceeds this size. */
const scarceLogBytes = 1024 * 1024;

/**
 * A snapshot is due when the log exceeds `bound` and has grown by half of it since the last one. `bound` is at least
 * half the last snapshot's size. Entries retained for followers may exceed `bound` alone. The store declines a snapshot
 * that does not fit on the disk.
 */
export function takeSnapshotWhenDue(state: RaftActorState, effects: RaftActorEffects): void {
  if (state.snapshotInFlight || state.core === null) return;
  const { logBytes, logBytesLeast, snapshotBytes } = state;
  const { own: freeSpace } = state.space;
  const { snapshotLogBytes, usesLogAllowance } = state.config;
  const fittingBytes = freeSpace === "ample" ? logBytesWithin(state.spare.ownBytes) : scarceLogBytes;
  const bound = Math.max(Math.min(snapshotLogBytes, fittingBytes), snapshotBytes / 2);
  if (logBytes <= bound || logBytes - logBytesLeast <= bound / 2) return;
  if (usesLogAllowance && logBytes <= state.logAllowanceBytes) return;
  requestSnapshot(state, effects);
}
