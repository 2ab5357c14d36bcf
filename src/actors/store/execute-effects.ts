/**
 * @module
 * Executes the effects of a store step in the order that other threads rely on: the shared counters before the messages
 * that refer to them.
 */

import type { AppliedBatch } from "../../kv/machine/machine.ts";
import { keyOfCurrent, rowPrefixes } from "../../kv/rows/keys.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import { modRevisionOfRow } from "../../kv/rows/record.ts";
import type { RowChanges } from "../../kv/rows/row.ts";
import type { WriteSessionCounters } from "../../kv/rows/write-session-row.ts";
import { hashOfKey } from "../../storage/state/cache/key-hash.ts";
import { KeyRevisions } from "../../storage/state/cache/key-revisions.ts";
import type { RedoBatch } from "../../storage/state/redo-file.ts";
import type { StoreToRaft } from "../protocol/raft-store.ts";
import type { StoreToIngress } from "../protocol/store-ingress.ts";
import type { SharedCounters } from "../runtime/shared-counters.ts";
import type { StoreEffects, StoreTask } from "./input.ts";

/** The services of the store's owner. Writes and tasks are asynchronous, and complete through inputs of later steps. */
export interface StoreDependencies {
  readonly counters: SharedCounters;
  /** Monotonic, the same for all threads of the process. */
  readonly nowMs: () => number;
  /** Synchronous. */
  readonly saveRedo: (batch: RedoBatch<RowChanges>) => void;
  readonly write: (batch: AppliedBatch) => void;
  readonly toRaft: (messages: readonly StoreToRaft[]) => void;
  readonly toIngress: (messages: readonly StoreToIngress[]) => void;
  readonly startTask: (task: StoreTask) => void;
}

const changesBytesMax = 16 * 1024;
const unreadFramesMax = 16;

/** The size limit of `BatchApplied.changes`. It is 0 without a watch, and while messages pile up for a busy ingress. */
export function reportedBytesMaxOf(counters: SharedCounters): number {
  if (counters.get("stateWatched") === 0) return 0;
  const unreadFrames = counters.get("store>ingress:sent") - counters.get("store>ingress:received");
  return unreadFrames < unreadFramesMax ? changesBytesMax : 0;
}

export function executeEffects(effects: StoreEffects, dependencies: StoreDependencies): void {
  const { counters } = dependencies;
  if (effects.write !== null && counters.get("aloneFromIndex") !== 0) publishChangedKeys(counters, effects.write);
  if (effects.pendingWritten) counters.set("pendingBatch", 0);
  if (effects.pending !== null) {
    dependencies.saveRedo(effects.pending);
    counters.set("pendingBatch", effects.pending.number);
  }
  if (effects.writeSessions !== null) publishWriteSessions(counters, effects.writeSessions);
  if (effects.metadataIndex !== null) counters.set("metadataIndex", effects.metadataIndex);
  if (effects.applied !== null) publishApplied(counters, effects.applied, dependencies.nowMs());
  if (effects.write !== null) counters.add("keyChanges", effects.write.changes);
  if (effects.working) counters.add("applySteps", 1);
  dependencies.toRaft(effects.toRaft);
  dependencies.toIngress(effects.toIngress);
  // The store writes `appliedIndex`, then reads `stateAwaited`. Ingress does the reverse. So one always notices the
  // other.
  if (effects.progress !== null && counters.get("stateAwaited") === 1) dependencies.toIngress([effects.progress]);
  if (effects.write !== null) dependencies.write(effects.write);
  for (const task of effects.tasks) dependencies.startTask(task);
}

/** Must precede the redo file and LevelDB, where readers find a batch before it is published as applied. */
function publishChangedKeys(counters: SharedCounters, { rows, meta }: AppliedBatch): void {
  const keyRevisions = new KeyRevisions(counters.keyRevisions);
  for (const { key, value } of rows) {
    // A deletion writes a tombstone. Only tombstones are ever removed, which changes no key.
    if (key[0] === rowPrefixes.current && value !== null)
      keyRevisions.enter(hashOfKey(keyOfCurrent(key)), modRevisionOfRow(value));
  }
  counters.set("revisionEntered", meta.revision);
}

function publishWriteSessions(counters: SharedCounters, { queueFrom, queueEnd, bytes }: WriteSessionCounters): void {
  counters.set("writeSessions", queueEnd - queueFrom);
  counters.set("writeSessionBytes", bytes);
}

/**
 * Called once the batch is readable. Readers treat `compactedRevision` as a revision that they can see. Rows of deleted
 * keys are removed only by later batches, up to the value published by then (`RowStateView`).
 */
function publishApplied(counters: SharedCounters, meta: StateMeta, nowMs: number): void {
  counters.set("revisionApplied", meta.revision);
  counters.set("compactedRevision", meta.compactedRevision);
  counters.set("stateHash", meta.stateHash);
  counters.set("historyBytes", meta.historyBytes);
  counters.set("leases", meta.leases);
  counters.set("sessions", meta.idempotencyEnd - meta.idempotencyFrom);
  counters.set("idempotencyBytes", meta.idempotencyBytes);
  counters.set("appliedAtUs", Math.round(nowMs * 1000));
  counters.set("appliedIndex", meta.appliedIndex);
}
