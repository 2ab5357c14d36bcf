/**
 * @module
 * The state machine: applies committed entries to the state (Figure 2, "apply log[lastApplied] to state machine").
 *
 * It is deterministic: it reads no clock and no randomness, and uses the entry's timestamp as the time. The same
 * entries produce the same current records, revisions and hash, however they are batched. (History chunks end at batch
 * boundaries, so their rows differ between nodes, but the changes in them do not.)
 */

import type { ClusterTime, LogIndex, Term } from "../../raft/types.ts";
import type { Command, Idempotency } from "../command.ts";
import type { MachineLimits } from "../limits.ts";
import type { Result } from "../result.ts";
import { configurationKey } from "../rows/keys.ts";
import type { StateMeta } from "../rows/meta.ts";
import type { ReadAhead } from "../rows/read-ahead.ts";
import { type Crc32, RecordFormatError } from "../rows/record.ts";
import type { RowChange, RowChanges, RowReader } from "../rows/row.ts";
import type { Steps } from "../rows/steps.ts";
import type { WriteSessionCounters } from "../rows/write-session-row.ts";
import { type ChangedSetting, SettingTable } from "../setting.ts";
import { judge } from "./authorize.ts";
import { executeSmall, isSmall, prepare } from "./execute.ts";
import { type Execution, type ExecutionOutcome, staged } from "./execution.ts";
import { type Memory, type Remembered, type ResultCodec, SessionTable } from "./idempotency.ts";
import { leaseOwnerLevel } from "./lease-owner.ts";
import { StagedBatch } from "./staged-batch.ts";
import type { Trim } from "./trim.ts";
import { WriteSessions } from "./write-session.ts";

interface EntryStamp {
  readonly term: Term;
  readonly time: ClusterTime;
}

/** A committed entry as input to the machine. Its position in the batch implies its index. */
export type MachineEntry = EntryStamp &
  /** `clusterVersion` is the one in effect at this entry; default 1. */
  (
    | { readonly kind: "command"; readonly command: Command; readonly level?: number }
    | { readonly kind: "noop" }
    /** `configuration` is the complete configuration after the change, as opaque bytes. */
    | { readonly kind: "configuration"; readonly configuration: Uint8Array }
  );

/** The result of a command that this process proposed. `revision` is the store's revision after its first execution. */
export interface OwnResult {
  readonly sequence: number;
  readonly revision: number;
  readonly result: Result;
}

// Every node records its state hash after the same entries, so that nodes can compare their states.

/** The same on every node that has applied the log up to `index`. */
export interface StateMark {
  readonly index: LogIndex;
  readonly revision: number;
  readonly stateHash: number;
}

/** The cluster time between two checkpoints while entries keep arriving. */
export const markPeriodMs = 10_000;

/** Whether a checkpoint follows an entry with the timestamp `time`, given the previous entry's timestamp. */
export function isMarked(previous: ClusterTime, time: ClusterTime): boolean {
  return Math.floor(time / markPeriodMs) > Math.floor(previous / markPeriodMs);
}

export interface AppliedBatch {
  /** Must be written atomically. No key appears twice. */
  readonly rows: RowChanges;
  readonly meta: StateMeta;
  readonly results: readonly OwnResult[];
  /** The earliest cluster time at which a lease granted or renewed in the batch can expire; Infinity if none. */
  readonly earliestDue: number;
  /** The state hash checkpoints within the batch, in order. */
  readonly marks: readonly StateMark[];
  /** Null if the batch did not touch them. */
  readonly writeSessions: Readonly<WriteSessionCounters> | null;
  /** The metadata changes, in order. */
  readonly settings: readonly ChangedSetting[];
}

export interface BatchOptions {
  /** Results are returned only for this process's commands. */
  readonly origin: number;
  readonly crc32: Crc32;
  readonly codec: ResultCodec;
  readonly limits: MachineLimits;
  /** The scans loaded since the last batch was written. */
  readonly readAhead: ReadAhead;
  /** A batch ends after the entry that brings it to this many key changes. */
  readonly changesMax: number;
  /** The number of keys that a large command processes between two yields. */
  readonly itemsPerStep: number;
  /** The history to delete with this batch. */
  readonly trim: Trim | null;
}

/**
 * Executes `entries`, the first of which has index `before.appliedIndex + 1`. It always executes the first, and
 * continues while the batch has capacity and the needed rows are loaded. `meta.appliedIndex` is the last entry
 * executed.
 *
 * It requests rows only for the first entry. Nothing else may be written until it finishes. Throws `RecordFormatError`
 * on a damaged row.
 */
export function* applyBatch(
  before: StateMeta,
  reader: RowReader,
  entries: readonly MachineEntry[],
  options: BatchOptions,
): Steps<AppliedBatch> {
  const { crc32, limits, readAhead } = options;
  const batch = new StagedBatch(before, { reader, readAhead, crc32 }, options.changesMax);
  const sessions = new SessionTable(batch.rows, before, options);
  let { appliedIndex, appliedTerm, time, termStartTime } = before;
  const writeSessions = new WriteSessions(batch.rows, options);
  const settings = new SettingTable(batch.rows, options);
  const execution: Execution = {
    batch,
    writeSessions,
    settings,
    codec: options.codec,
    limits,
    itemsPerStep: options.itemsPerStep,
    index: appliedIndex,
    time,
    termStartTime,
    leaseOwner: undefined,
    revision: before.revision + 1,
    compactedRevision: before.compactedRevision,
  };
  const results: OwnResult[] = [];
  const marks: StateMark[] = [];
  let configuration: Uint8Array | null = null;
  for (const entry of entries) {
    if (batch.changes >= options.changesMax) break;
    execution.index = appliedIndex + 1;
    execution.time = entry.time;
    execution.termStartTime = entry.term === appliedTerm ? termStartTime : entry.time;
    if (entry.kind === "configuration") configuration = entry.configuration;
    if (entry.kind === "command") {
      const { origin, sequence, principal } = entry.command;
      execution.leaseOwner = (entry.level ?? 1) >= leaseOwnerLevel ? principal : undefined;
      const isFirst = appliedIndex === before.appliedIndex;
      const executed =
        executedAtOnce(execution, entry.command) ??
        (isFirst
          ? yield* executeCommand(execution, sessions, entry.command)
          : yield* executedUnlessMissing(execution, sessions, entry.command));
      if (executed === null) break;
      if (origin === options.origin) results.push({ sequence, revision: executed.revision, result: executed.result });
    }
    appliedIndex = execution.index;
    appliedTerm = entry.term;
    if (isMarked(time, entry.time)) {
      marks.push({ index: appliedIndex, revision: execution.revision - 1, stateHash: batch.stateHash });
    }
    time = entry.time;
    termStartTime = execution.termStartTime;
  }
  const writeSessionCounters = writeSessions.settle();
  if (configuration !== null) batch.putRow(configurationRow(configuration, crc32));
  if (options.trim !== null) batch.trim(options.trim);
  const revision = execution.revision - 1;
  const { compactedRevision } = execution;
  const after = { appliedIndex, appliedTerm, time, termStartTime, revision, compactedRevision, ...sessions.counters };
  const { rows, meta } = batch.finish(after, before.batch + 1);
  const { earliestDue } = batch.leases;
  return { rows, meta, results, earliestDue, marks, writeSessions: writeSessionCounters, settings: settings.changes };
}

/** Executes a small command, as most are, without creating a generator. Returns null for other commands. */
function executedAtOnce(execution: Execution, { principal, idempotency, operation }: Command): Remembered | null {
  if (principal !== undefined || idempotency !== undefined || !isSmall(operation)) return null;
  return concluded(execution, executeSmall(execution, operation));
}

/** Returns null if rows are missing. The batch then ends before this entry. */
function* executedUnlessMissing(
  execution: Execution,
  sessions: SessionTable,
  command: Command,
): Steps<Remembered | null> {
  const steps = executeCommand(execution, sessions, command);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    if (step.value !== null) return null;
    yield null;
  }
}

/** Returns the result and the store's revision after it. A repeated command gets those of its first execution. */
function* executeCommand(execution: Execution, sessions: SessionTable, command: Command): Steps<Remembered> {
  const { idempotency } = command;
  if (idempotency === undefined) return yield* executeJudged(execution, command);
  const { place } = idempotency;
  if (place === undefined) return yield* executeOnce(execution, sessions, idempotency, command);
  return yield* executeOnce(execution, execution.writeSessions, { ...idempotency, place }, command);
}

function* executeJudged(execution: Execution, { principal, operation }: Command): Steps<Remembered> {
  const refusal = yield* judge(execution, principal, operation);
  if (refusal !== null) return concluded(execution, { result: refusal, changed: false });
  const staging = yield* prepare(execution, operation);
  return concluded(execution, yield* staged(staging));
}

/**
 * A repeated command gets its original result, even if its token or permissions have changed since. A rejection would
 * wrongly report that the command was not applied.
 */
function* executeOnce<Repeatable extends Idempotency>(
  execution: Execution,
  memory: Memory<Repeatable>,
  idempotency: Repeatable,
  { principal, operation }: Command,
): Steps<Remembered> {
  const known = memory.find(idempotency, execution.time);
  if (known === "mismatch") return concluded(execution, { result: { kind: "idempotencyMismatch" }, changed: false });
  if (known === "forgotten") return concluded(execution, { result: { kind: "sessionForgotten" }, changed: false });
  if (known !== undefined) return known;
  const refusal = yield* judge(execution, principal, operation);
  if (refusal !== null) return concluded(execution, { result: refusal, changed: false });
  const staging = yield* prepare(execution, operation);
  const hasRoom = memory.admit(idempotency, execution.time);
  if (!hasRoom) return concluded(execution, { result: { kind: "sessionsFull" }, changed: false });
  const executed = concluded(execution, yield* staged(staging));
  memory.remember(idempotency, executed, execution.time);
  return executed;
}

function concluded(execution: Execution, { result, changed }: ExecutionOutcome): Remembered {
  if (changed) execution.revision++;
  execution.batch.leases.settle();
  return { result, revision: execution.revision - 1 };
}

/** Encodes the configuration's row: a crc-32 of the bytes, then the bytes. */
export function configurationRow(configuration: Uint8Array, crc32: Crc32): RowChange {
  const value = new Uint8Array(4 + configuration.length);
  value.set(configuration, 4);
  new DataView(value.buffer).setUint32(0, crc32(configuration));
  return { key: configurationKey, value };
}

/** The bytes that `configurationRow` was given. Throws `RecordFormatError` when the row does not verify. */
export function configurationOf(row: Uint8Array, crc32: Crc32): Uint8Array {
  const bytes = row.subarray(4);
  const sealed = row.length >= 4 && new DataView(row.buffer, row.byteOffset).getUint32(0) === crc32(bytes);
  if (!sealed) throw new RecordFormatError("the checksum of the configuration's row is wrong");
  return bytes;
}
