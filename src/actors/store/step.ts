/**
 * @module
 * One step of the store actor: inputs in, effects out.
 *
 * No threads, disk or clock: rows are read through `RowReader`, and all other I/O is an effect that completes with an
 * input.
 */

import { assert, unreachable } from "../../base/errors/assert.ts";
import { clusterVersionOf } from "../../raft/members/configuration.ts";
import type { RaftToStore, SnapshotChunk } from "../protocol/raft-store.ts";
import { onResumed, onRowsRead, onWritten, startBatch } from "./batch.ts";
import { onDueRead, onLeading, onProposalResult, onTime, startExpiry } from "./expiry.ts";
import { onHistoryRead, onLeastSpare, startTrim } from "./history.ts";
import type { StoreEffects, StoreInput } from "./input.ts";
import { onBuilt, onGenerationEntered, startBuild } from "./installation.ts";
import { onExpiringRead, onKeysProposed, onWallTime, restartKeyExpiry, startKeyExpiry } from "./key-expiry.ts";
import { machineEntries } from "./machine-entries.ts";
import { collectEffects, type StoreState } from "./state.ts";

/**
 * Processes `inputs`, then starts the next batch if none is being written. `stateAwaited`: a watch or a request of this
 * node waits for the state.
 */
export function stepStore(state: StoreState, inputs: readonly StoreInput[], stateAwaited = false): StoreEffects {
  for (const input of inputs) onInput(state, input);
  startSnapshot(state);
  startBuild(state);
  startTrim(state);
  startExpiry(state);
  startKeyExpiry(state);
  startBatch(state, stateAwaited);
  return collectEffects(state);
}

function onInput(state: StoreState, input: StoreInput): void {
  switch (input.kind) {
    case "raft":
      return onRaftMessage(state, input.message);
    case "ingress":
      return onGenerationEntered(state, input.message.generation);
    case "written":
      return onWritten(state);
    case "rowsRead":
      return onRowsRead(state, input.pieces);
    case "rested":
      return onResumed(state);
    case "historyRead":
      return onHistoryRead(state, input.chunks);
    case "dueRead":
      return onDueRead(state, input.rows, input.leases);
    case "expiringRead":
      return onExpiringRead(state, input.rows);
    case "snapshotMade":
      state.isTakingSnapshot = false;
      if (input.snapshot !== null)
        state.snapshotIndex = Math.max(state.snapshotIndex, input.snapshot.lastIncludedIndex);
      state.outbox.toRaft.push({ kind: "snapshotTaken", snapshot: input.snapshot, bytes: input.bytes });
      return;
    case "chunkRead":
      return onChunkRead(state, input.chunk);
    case "chunkStored":
      state.outbox.toRaft.push(input.verdict);
      return;
    case "built":
      return onBuilt(state, input.generation);
    default:
      return unreachable(input);
  }
}

function onRaftMessage(state: StoreState, message: RaftToStore): void {
  switch (message.kind) {
    case "apply": {
      assert(message.firstIndex === state.receivedIndex + 1, "raft sends committed entries in order, each once");
      const entries = machineEntries(message, state.clusterVersion, (warning) => state.outbox.warnings.push(warning));
      state.receivedIndex += entries.length;
      const configuration = message.configurations.at(-1);
      if (configuration !== undefined) state.clusterVersion = clusterVersionOf(configuration);
      if (message.awaited) state.awaited.push(state.receivedIndex);
      for (const entry of entries) state.waiting.push(entry);
      return;
    }
    case "leading":
      restartKeyExpiry(state);
      return onLeading(state, message);
    case "time":
      return onTime(state, message);
    case "wallTime":
      return onWallTime(state, message);
    case "storeProposalResponse":
      return message.topic === "keys" ? onKeysProposed(state, message) : onProposalResult(state, message);
    case "leastSpare":
      return onLeastSpare(state, message);
    case "takeSnapshot":
      state.isSnapshotRequested = true;
      if (message.replace === true) state.snapshotIndex = 0;
      return;
    case "readSnapshotChunk":
      state.outbox.tasks.push({ kind: "readChunk", message });
      return;
    case "storeSnapshotChunk":
      state.outbox.tasks.push({ kind: "storeChunk", message });
      return;
    case "keepSnapshot":
      state.outbox.tasks.push({ kind: "keepSnapshot", snapshot: message.snapshot });
      return;
    case "installSnapshot":
      assert(state.installation === null, "raft installs one snapshot at a time");
      state.installation = { kind: "asked", snapshot: message.snapshot };
      return;
    default:
      return unreachable(message);
  }
}

function onChunkRead({ outbox }: StoreState, chunk: SnapshotChunk): void {
  outbox.toRaft.push(chunk);
  if (!chunk.found) outbox.toRaft.push({ kind: "snapshotUnusable", lastIncludedIndex: chunk.lastIncludedIndex });
}

/**
 * A snapshot must contain everything published as applied. It is read from LevelDB, so it waits for a pending batch.
 */
function startSnapshot(state: StoreState): void {
  if (!state.isSnapshotRequested || state.isPending) return;
  state.isSnapshotRequested = false;
  const hasNothingNew = state.meta.appliedIndex <= state.snapshotIndex;
  if (state.isTakingSnapshot || state.installation !== null || hasNothingNew) {
    state.outbox.toRaft.push({ kind: "snapshotTaken", snapshot: null, bytes: 0 });
    return;
  }
  state.isTakingSnapshot = true;
  state.outbox.tasks.push({ kind: "makeSnapshot" });
}
