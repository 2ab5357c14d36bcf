/**
 * @module
 * Handles messages from the store: the applied index, and the results of snapshot work. Snapshot chunks for or from a
 * peer bypass the step function.
 */

import { unreachable } from "../../../base/errors/assert.ts";
import { statusOf } from "../../../raft/status.ts";
import { step } from "../../../raft/step.ts";
import type { LogIndex } from "../../../raft/types.ts";
import type { StoreToRaft } from "../../protocol/raft-store.ts";
import { onAppliedTo } from "../freshness.ts";
import type { RaftActorEffects } from "../input.ts";
import { ownProposalId, type RaftActorState, startedCore } from "../state.ts";
import { onHistoryShortened } from "./catch-up.ts";
import { onOwnStateHash } from "./comparison.ts";
import { takeSnapshotWhenDue } from "./from-log.ts";
import { endShrinkAttempt, requestSnapshot } from "./snapshot-files.ts";
import { onLastSpace, onOwnFreeSpace } from "./space.ts";
import { isLogTooLarge, onOwnSpare } from "./spare-space.ts";
import { bootWhenOpened } from "./start-core.ts";

export function onStore(state: RaftActorState, message: StoreToRaft, effects: RaftActorEffects): void {
  switch (message.kind) {
    case "opened":
      state.storeOpened = message;
      return bootWhenOpened(state, effects);
    case "applied":
      // The shared counters already have this index; the message serves to wake the actor.
      return onAppliedIndex(state, message.index);
    case "snapshotTaken":
      onSnapshotTaken(state, message, effects);
      return step(startedCore(state), { kind: "snapshotAttempted" });
    case "snapshotUnusable":
      return onSnapshotUnusable(state, message.lastIncludedIndex, effects);
    case "snapshotInstalled":
      return onSnapshotInstalled(state, message, effects);
    case "storeProposal": {
      const core = startedCore(state);
      // Only a leader proposes these. A former leader drops them: the next leader's store will propose the same.
      if (statusOf(core).role !== "leader") return;
      const { lastIndex } = core.log;
      const proposal = { kind: "commands", commands: message.commands } as const;
      step(core, { kind: "propose", proposalId: ownProposalId, proposal });
      if (!message.awaited) return;
      const acceptedIndex = core.log.lastIndex > lastIndex ? core.log.lastIndex : null;
      const response = { kind: "storeProposalResponse", term: core.currentTerm, lastIndex: acceptedIndex } as const;
      effects.toStore.push(message.topic === undefined ? response : { ...response, topic: message.topic });
      return;
    }
    case "nextKeyExpiry":
      state.wallClocks.nextKeyExpiry = message.time;
      return;
    case "stateHashed":
      return onOwnStateHash(state, startedCore(state), message.checkpoint, effects);
    case "freeSpaceChanged":
      onOwnFreeSpace(state, message.freeSpace, effects);
      return takeSnapshotWhenDue(state, effects);
    case "lastSpaceMeasured":
      return onLastSpace(state, message);
    case "spareChanged":
      onOwnSpare(state, message.spareBytes, effects);
      return takeSnapshotWhenDue(state, effects);
    case "historyShortened":
      return onHistoryShortened(state, message.historyBytes, effects);
    case "snapshotChunk":
    case "snapshotChunkStored":
      return;
    default:
      unreachable(message);
  }
}

/**
 * Records the store's applied index.
 *
 * A delay is safe: the index only bounds what is in flight and what may be compacted, and a configuration takes effect
 * when it is recorded. Entries that must not wait for the next step are marked as awaited (`Apply`). During a snapshot
 * installation the store may publish an index that the core does not know yet; then only `snapshotInstalled` counts.
 */
export function onAppliedIndex(state: RaftActorState, index: LogIndex, keyChanges: number = state.keyChanges): void {
  const { core } = state;
  if (core === null || core.installing !== null || index <= state.appliedIndex) return;
  state.appliedIndex = index;
  onAppliedTo(state.freshness, index);
  step(core, { kind: "applied", index, changes: keyChanges - state.keyChanges });
  state.keyChanges = keyChanges;
}

function onSnapshotTaken(
  state: RaftActorState,
  message: Extract<StoreToRaft, { kind: "snapshotTaken" }>,
  effects: RaftActorEffects,
): void {
  state.snapshotInFlight = false;
  const dropsPrevious = endShrinkAttempt(state, message.snapshot === null ? null : message.bytes);
  if (message.snapshot === null) return;
  // A snapshot that was installed meanwhile covers more, and this one's file may already be deleted.
  if (message.snapshot.lastIncludedIndex <= (state.newestSnapshot?.lastIncludedIndex ?? 0)) return;
  state.snapshotBytes = message.bytes;
  state.logBytesLeast = state.logBytes;
  state.newestSnapshot = message.snapshot;
  effects.toLog.push({ kind: "recordSnapshot", snapshot: message.snapshot });
  const isTooLarge = isLogTooLarge(state.logBytes, state.spare.ownBytes);
  step(startedCore(state), {
    kind: "snapshotTaken",
    snapshot: message.snapshot,
    isLogTooLarge: isTooLarge,
    dropsPrevious,
  });
}

/** Replaces the newest snapshot. If that is not possible now, the follower's next transfer fails and reports it again. */
function onSnapshotUnusable(state: RaftActorState, index: LogIndex, effects: RaftActorEffects): void {
  const isNewest = index === startedCore(state).snapshot.lastIncludedIndex;
  if (!isNewest || state.snapshotInFlight || state.space.own === "none") return;
  requestSnapshot(state, effects, { replace: true });
}

function onSnapshotInstalled(
  state: RaftActorState,
  message: Extract<StoreToRaft, { kind: "snapshotInstalled" }>,
  effects: RaftActorEffects,
): void {
  const { snapshot } = message;
  state.appliedIndex = snapshot.lastIncludedIndex;
  state.newestSnapshot = snapshot;
  state.logBytesLeast = 0;
  state.obsoleteBelow = snapshot.lastIncludedIndex;
  state.emittedConfiguration = snapshot.configuration;
  if (state.core !== null) {
    step(state.core, { kind: "snapshotInstalled", snapshot });
    onAppliedTo(state.freshness, snapshot.lastIncludedIndex);
    return;
  }
  // At startup: the state had to catch up to the start of the log.
  const { lastIncludedIndex: appliedIndex, lastIncludedTerm: appliedTerm, configuration } = snapshot;
  state.storeOpened = { kind: "opened", appliedIndex, appliedTerm, configuration };
  bootWhenOpened(state, effects);
}
