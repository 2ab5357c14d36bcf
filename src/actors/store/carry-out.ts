/**
 * @module
 * Executes the effects of a store step in the order that other threads rely on: the shared counters before the messages
 * that refer to them.
 */

import type { AppliedBatch } from "../../kv/machine/machine.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import type { RowChanges } from "../../kv/rows/row.ts";
import type { WriteSessionCounters } from "../../kv/rows/write-session-row.ts";
import type { RedoBatch } from "../../storage/state/redo-file.ts";
import type { StoreToRaft } from "../protocol/raft-store.ts";
import type { StoreToIngress } from "../protocol/store-ingress.ts";
import type { Board } from "../runtime/shared-counters.ts";
import type { StoreEffects, StoreTask } from "./input.ts";

/** The services of the store's owner. Writes and tasks are asynchronous, and complete through inputs of later steps. */
export interface StoreHands {
  readonly board: Board;
  /** Monotonic, the same for all threads of the process. */
  readonly nowMs: () => number;
  /** Synchronous. */
  readonly saveRedo: (batch: RedoBatch<RowChanges>) => void;
  readonly write: (batch: AppliedBatch) => void;
  readonly toRaft: (messages: readonly StoreToRaft[]) => void;
  readonly toIngress: (messages: readonly StoreToIngress[]) => void;
  readonly begin: (task: StoreTask) => void;
}

export function carryOut(effects: StoreEffects, hands: StoreHands): void {
  const { board } = hands;
  if (effects.pendingWritten) board.set("pendingBatch", 0);
  if (effects.pending !== null) {
    hands.saveRedo(effects.pending);
    board.set("pendingBatch", effects.pending.number);
  }
  if (effects.writeSessions !== null) showWriteSessions(board, effects.writeSessions);
  if (effects.settingsIndex !== null) board.set("settingsIndex", effects.settingsIndex);
  if (effects.applied !== null) showApplied(board, effects.applied, hands.nowMs());
  if (effects.working) board.add("applySteps", 1);
  hands.toRaft(effects.toRaft);
  hands.toIngress(effects.toIngress);
  // The store writes `appliedIndex`, then reads `stateAwaited`. Ingress does the reverse. So one always notices the
  // other.
  if (effects.progress !== null && board.get("stateAwaited") === 1) hands.toIngress([effects.progress]);
  if (effects.write !== null) hands.write(effects.write);
  for (const task of effects.tasks) hands.begin(task);
}

function showWriteSessions(board: Board, { queueFrom, queueEnd, bytes }: WriteSessionCounters): void {
  board.set("writeSessions", queueEnd - queueFrom);
  board.set("writeSessionBytes", bytes);
}

/**
 * Called once the batch is readable. Readers treat `compactedRevision` as a revision that they can see. Rows of deleted
 * keys are removed only by later batches, up to the value published by then (`RowStateView`).
 */
function showApplied(board: Board, meta: StateMeta, nowMs: number): void {
  board.set("revisionApplied", meta.revision);
  board.set("compactedRevision", meta.compactedRevision);
  board.set("stateHash", meta.stateHash);
  board.set("historyBytes", meta.historyBytes);
  board.set("leases", meta.leases);
  board.set("sessions", meta.sessionsEnd - meta.sessionsFrom);
  board.set("sessionBytes", meta.sessionBytes);
  board.set("appliedAtUs", Math.round(nowMs * 1000));
  board.set("appliedIndex", meta.appliedIndex);
}
