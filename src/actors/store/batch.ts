/**
 * @module
 * Applies committed entries in order, one batch at a time, and publishes each batch once it is readable (Figure 2,
 * lastApplied). A large command takes many steps, but is still one batch.
 *
 * A small batch that local clients wait for is readable from the redo file, so it is published before LevelDB has it.
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../base/cbor/codec.ts";
import { assert } from "../../base/errors/assert.ts";
import { machineLimits } from "../../kv/limits.ts";
import { authorizationScans } from "../../kv/machine/authorize.ts";
import { scansOf } from "../../kv/machine/execute.ts";
import type { StateWrite } from "../../kv/machine/history-ahead.ts";
import { type AppliedBatch, applyBatch, type MachineEntry, type OwnResult } from "../../kv/machine/machine.ts";
import type { Trim } from "../../kv/machine/trim.ts";
import { resultToWire } from "../../kv/result.ts";
import type { KnownSpans } from "../../kv/rows/known-spans.ts";
import type { WantedRows } from "../../kv/rows/read-ahead.ts";
import type { RowReader, Scan } from "../../kv/rows/row.ts";
import { fitsRedo } from "../../storage/state/redo-file.ts";
import type { WireResult } from "../protocol/store-ingress.ts";
import { onLeasesChanged } from "./expiry.ts";
import type { ReadPiece } from "./input.ts";
import { onExpiringKeysPut } from "./key-expiry.ts";
import { type BatchRun, changedMetadataMessage, isInstalling, type StoreState } from "./state.ts";

/** A batch takes no more commands after this many key changes. An entry limit alone would not bound a step. */
export const batchChangesMax = 4096;

export function startBatch(state: StoreState, stateAwaited: boolean): void {
  if (state.writing !== null || isInstalling(state)) return;
  if (state.batchRun === null) {
    if (state.waiting.length === 0 && state.trim === null) return;
    state.batchRun = createBatchRun(state, stateAwaited);
  }
  const { batchRun } = state;
  if (batchRun.isWaiting) return;
  const ahead = batchRun.writesAhead.shift();
  if (ahead !== undefined) return startWriteAhead(state, ahead);
  const step = batchRun.steps.next();
  if (step.done === true) return startWrite(state, step.value, batchRun.trim, stateAwaited);
  batchRun.isWaiting = true;
  state.outbox.working = true;
  if (step.value === null) state.outbox.tasks.push({ kind: "rest" });
  else state.outbox.tasks.push({ kind: "readRows", wanted: wantedRows(state, batchRun, step.value) });
}

function createBatchRun(state: StoreState, stateAwaited: boolean): BatchRun {
  const { options, generation, readAhead, queueHeads, spans, trim } = state;
  const { origin, batchEntriesMax, itemsPerStep, heldBytesMax, reportedBytesMax } = options;
  const writesAhead: StateWrite[] = [];
  const entries = state.waiting.slice(0, batchEntriesMax);
  const isOwn = (entry: MachineEntry): boolean => entry.kind === "command" && entry.command.origin === origin;
  // The redo file takes only complete rows.
  const mayUseRedo = trim === null && (stateAwaited || entries.some(isOwn));
  const steps = applyBatch(state.meta, generation.reader, entries, {
    origin,
    crc32,
    codec: { encode, decode },
    limits: machineLimits,
    readAhead,
    queueHeads,
    spans,
    changesMax: batchChangesMax,
    heldBytesMax,
    writesAhead,
    completeBytesMax: mayUseRedo ? options.redoBytesMax : 0,
    reportedBytesMax,
    itemsPerStep,
    trim,
  });
  return { steps, entries, trim, writesAhead, isWaiting: false };
}

/** Writes history of the executing batch, as a batch without entries. */
function startWriteAhead(state: StoreState, write: StateWrite): void {
  const never = { earliestDue: Number.POSITIVE_INFINITY, earliestExpiry: Number.POSITIVE_INFINITY };
  const nothing = { results: [], changes: 0, reported: null, checkpoints: [], writeSessions: null, metadata: [] };
  state.writing = { ...write, ...never, ...nothing };
  state.outbox.write = state.writing;
  state.outbox.working = true;
}

function startWrite(state: StoreState, batch: AppliedBatch, trim: Trim | null, stateAwaited: boolean): void {
  state.batchRun = null;
  state.waiting.splice(0, batch.meta.appliedIndex - state.meta.appliedIndex);
  state.readAhead.clear();
  if (trim !== null) {
    const { historyFrom, deletedBytes } = trim;
    state.outbox.tasks.push({ kind: "reclaim", historyFrom, deletedBytes });
  }
  // A trim that was planned while this batch was executing goes with the next one.
  if (state.trim === trim) state.trim = null;
  state.writing = batch;
  state.outbox.write = batch;
  const isAwaited = stateAwaited || batch.results.length > 0;
  // Rows of deleted keys may be removed only once the compaction is published, which may happen in this same step.
  state.isPending = isAwaited && trim === null && fitsRedo(batch.rows, state.options.redoBytesMax);
  if (!state.isPending) return;
  state.outbox.pending = { number: batch.meta.batch, afterIndex: state.meta.appliedIndex, rows: batch.rows };
  publishApplied(state, batch);
}

/**
 * The missing rows, plus those that later commands of the batch will need. So the keys of leases that expire together
 * are read together, as are those of leases that tokens use, and the ranges of concurrent transactions.
 */
function wantedRows(
  { readAhead, generation, spans }: StoreState,
  { entries }: BatchRun,
  missing: WantedRows,
): readonly WantedRows[] {
  return readAhead.wanted(
    missing,
    entries.flatMap((entry) => scansOfEntry(entry, generation.reader, spans)),
  );
}

function scansOfEntry(entry: MachineEntry, reader: RowReader, spans: KnownSpans): readonly Scan[] {
  if (entry.kind !== "command") return [];
  const { command } = entry;
  return [...scansOf(command.operation, spans), ...authorizationScans(command, reader, { crc32, codec: { decode } })];
}

/** Resumes the executing batch after it has yielded. */
export function onResumed(state: StoreState): void {
  if (state.batchRun !== null) state.batchRun.isWaiting = false;
}

export function onRowsRead(state: StoreState, pieces: readonly ReadPiece[]): void {
  if (state.batchRun !== null) state.batchRun.isWaiting = false;
  for (const { wanted, rows, complete } of pieces) state.readAhead.add(wanted.scan, rows, complete);
}

export function onWritten(state: StoreState): void {
  const { writing, isPending } = state;
  assert(writing !== null, "a write is in flight when one is done");
  if (isPending) state.outbox.pendingWritten = true;
  else publishApplied(state, writing);
  state.writing = null;
  state.isPending = false;
  state.meta = writing.meta;
  onLeasesChanged(state, writing.earliestDue);
  onExpiringKeysPut(state, writing.earliestExpiry);
}

/** Publishes the batch that follows `state.meta`. One step may publish two: a written one, then a pending one. */
function publishApplied(state: StoreState, batch: AppliedBatch): void {
  const { outbox } = state;
  const { meta } = batch;
  outbox.applied = meta;
  outbox.writeSessions = batch.writeSessions ?? outbox.writeSessions;
  if (meta.appliedIndex === state.meta.appliedIndex) return;
  if (batch.metadata.length > 0) {
    outbox.metadataIndex = meta.appliedIndex;
    outbox.toIngress.push(changedMetadataMessage(batch.metadata, meta.appliedIndex));
  }
  for (const hash of batch.checkpoints) outbox.toRaft.push({ kind: "stateHashed", checkpoint: hash });
  notifyIngress(state, batch);
  notifyRaft(state, meta.appliedIndex);
}

function notifyIngress(state: StoreState, batch: AppliedBatch): void {
  const { appliedIndex, appliedTerm, revision } = batch.meta;
  const results = batch.results.map(wireResult);
  const applied = { kind: "batchApplied", appliedIndex, appliedTerm, revision, results } as const;
  const message = batch.reported === null ? applied : { ...applied, changes: batch.reported };
  const mustSend = results.length > 0 || appliedTerm > state.reportedTerm;
  if (mustSend) state.outbox.toIngress.push(message);
  state.outbox.progress = mustSend ? null : message;
  state.reportedTerm = appliedTerm;
}

function notifyRaft({ awaited, outbox }: StoreState, appliedIndex: number): void {
  const reached = awaited.findLastIndex((index) => index <= appliedIndex) + 1;
  if (reached === 0) return;
  awaited.splice(0, reached);
  outbox.toRaft.push({ kind: "applied", index: appliedIndex });
}

function wireResult({ sequence, revision, result }: OwnResult): WireResult {
  return [sequence, revision, resultToWire(result)];
}
