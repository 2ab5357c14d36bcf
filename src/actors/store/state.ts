/**
 * @module
 * What the store knows between two turns.
 */

import { crc32 } from "node:zlib";
import type { Operation } from "../../kv/command.ts";
import type { AppliedBatch, MachineEntry } from "../../kv/machine/machine.ts";
import type { HistoryLimits, OldestChunk, Trim } from "../../kv/machine/trim.ts";
import { readCounters } from "../../kv/machine/write-session.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import { ReadAhead } from "../../kv/rows/read-ahead.ts";
import type { RowChanges } from "../../kv/rows/row.ts";
import type { Steps } from "../../kv/rows/steps.ts";
import type { WriteSessionCounters } from "../../kv/rows/write-session-row.ts";
import { type ChangedSetting, readSettings } from "../../kv/setting.ts";
import { levelOf } from "../../raft/members/configuration.ts";
import type { LogIndex, SnapshotMetadata, Term } from "../../raft/types.ts";
import { encodeCommand } from "../../storage/format/command.ts";
import type { RedoBatch } from "../../storage/state/redo-file.ts";
import type { StoreToRaft } from "../protocol/raft-store.ts";
import type { BatchApplied, SettingsChanged, StoreToIngress } from "../protocol/store-ingress.ts";
import type { Generation, StoreEffects, StoreTask } from "./input.ts";

export interface StoreOptions {
  /** Tells the commands of this process. */
  readonly origin: number;
  readonly limits: HistoryLimits;
  /** Entries of one batch: bounds the time of one turn. */
  readonly batchEntriesMax: number;
  /** What of a large command is done in one turn. */
  readonly itemsPerStep: number;
  /** Leases that are due, looked at together. */
  readonly dueRowsMax: number;
  /** Of the rows of a batch whose results are told before LevelDB has it. */
  readonly redoBytesMax: number;
}

/** Where an installation stands. Nothing is applied between `building` and its end. */
export type Installation =
  /** Waits for the write under way. */
  | { readonly kind: "asked"; readonly snapshot: SnapshotMetadata }
  | { readonly kind: "building"; readonly snapshot: SnapshotMetadata }
  /** Waits for ingress. */
  | { readonly kind: "entering"; readonly snapshot: SnapshotMetadata; readonly generation: Generation };

export interface Making {
  readonly steps: Steps<AppliedBatch>;
  readonly entries: readonly MachineEntry[];
  readonly trim: Trim | null;
  /** For rows, or for the next turn. */
  isWaiting: boolean;
}

/** The progress of the leader's search for expired leases. */
export interface Expiry {
  /** The term that this node leads; null when it does not. */
  term: number | null;
  /** Cluster time as the leader's core has it. */
  now: number;
  /** A word of the time has come for which nothing was read yet. */
  isTold: boolean;
  /** Up to which time, while leases are being read; null while none are. */
  readingTo: number | null;
  /** Raft has not said what became of the last proposal. */
  isProposing: boolean;
  /** The last entries of proposals that are not applied yet, ascending. */
  proposedTo: number[];
  /** Where the pass under way goes on; null when there is none. */
  from: Uint8Array | null;
  /** The earliest time at which a lease that this pass has seen is due. */
  earliest: number;
  /** No lease is due before. */
  nextLook: number;
}

function createExpiry(): Expiry {
  return {
    term: null,
    now: 0,
    isTold: false,
    readingTo: null,
    isProposing: false,
    proposedTo: [],
    from: null,
    earliest: Number.POSITIVE_INFINITY,
    nextLook: 0,
  };
}

export interface StoreState {
  readonly options: StoreOptions;
  generation: Generation;
  /** As of the last batch written. */
  meta: StateMeta;
  /** Committed, not in a batch yet; the first has index `meta.appliedIndex + 1` once nothing is being written. Bounded by the core (`applyingBytesMax`). */
  waiting: MachineEntry[];
  /** The last entry that raft has handed over. */
  receivedIndex: LogIndex;
  /** The cluster's, as of that entry. */
  level: number;
  /** Raft is to be told when these are applied, ascending. */
  awaited: LogIndex[];
  /** The term of the last entry that ingress was told of. */
  toldTerm: Term;
  writing: AppliedBatch | null;
  /** Whether that batch is pending: it was told as applied when its write began. */
  isPending: boolean;
  /** Rows in order that the next batch needs; good until it is written. */
  readonly readAhead: ReadAhead;
  /** The batch that is being made: nothing is written before it is done. */
  making: Making | null;
  trim: Trim | null;
  readingHistory: boolean;
  /** Of the history; null when it is not known. */
  oldest: OldestChunk | null;
  /** What this store has proposed last as leader, and at which cluster time; null when nothing in this term. */
  compaction: { readonly revision: number; readonly time: number } | null;
  readonly expiry: Expiry;
  /** Raft asks for one at a time. */
  isSnapshotAsked: boolean;
  makingSnapshot: boolean;
  /** Index of the newest snapshot that this process knows of. */
  snapshotIndex: LogIndex;
  installation: Installation | null;
  /** What this turn wants done. */
  outbox: Outbox;
}

export interface Outbox {
  pendingWritten: boolean;
  pending: RedoBatch<RowChanges> | null;
  applied: StateMeta | null;
  writeSessions: Readonly<WriteSessionCounters> | null;
  settingsIndex: LogIndex | null;
  toRaft: StoreToRaft[];
  toIngress: StoreToIngress[];
  progress: BatchApplied | null;
  write: AppliedBatch | null;
  working: boolean;
  tasks: StoreTask[];
  warnings: string[];
}

/** The store as its state was found on disk; the first turn sends what must be said first. */
export function createStore(options: StoreOptions, generation: Generation, snapshotIndex: LogIndex): StoreState {
  const { meta, configuration, path } = generation;
  const { appliedIndex, appliedTerm } = meta;
  const outbox = emptyOutbox();
  outbox.applied = meta;
  outbox.writeSessions = readCounters(generation.reader, crc32);
  outbox.toIngress.push({ kind: "generationReady", generation: generation.generation, path, overtakenTerm: 0 });
  outbox.toIngress.push(wholeSettings(generation));
  outbox.settingsIndex = appliedIndex;
  outbox.toRaft.push({ kind: "opened", appliedIndex, appliedTerm, configuration });
  return {
    options,
    generation,
    meta,
    waiting: [],
    receivedIndex: meta.appliedIndex,
    level: levelOf(configuration),
    awaited: [],
    toldTerm: 0,
    writing: null,
    isPending: false,
    readAhead: new ReadAhead(),
    making: null,
    trim: null,
    readingHistory: false,
    oldest: null,
    compaction: null,
    expiry: createExpiry(),
    isSnapshotAsked: false,
    makingSnapshot: false,
    snapshotIndex,
    installation: null,
    outbox,
  };
}

/** One that only waits for the disk to finish with the old generation has not begun. */
export function isInstalling(state: StoreState): boolean {
  return state.installation !== null && state.installation.kind !== "asked";
}

/** Takes what is to be done out of the state. */
export function collectEffects(state: StoreState): StoreEffects {
  const effects = state.outbox;
  state.outbox = emptyOutbox();
  return effects;
}

function emptyOutbox(): Outbox {
  return {
    pendingWritten: false,
    pending: null,
    applied: null,
    writeSessions: null,
    settingsIndex: null,
    toRaft: [],
    toIngress: [],
    progress: null,
    write: null,
    working: false,
    tasks: [],
    warnings: [],
  };
}

// The leader's store proposes commands of its own. No request waits for their results, and each is harmless if it is
// applied late, twice or never.

/** `awaited`: whether raft is to say what became of the proposal. */
export function propose(state: StoreState, operations: readonly Operation[], awaited: boolean): void {
  const commands = operations.map((operation) => encodeCommand({ origin: 0, sequence: 1, operation }));
  state.outbox.toRaft.push({ kind: "storeProposal", commands, awaited });
}

// Ingress holds all cluster metadata in memory. These messages keep it current.

/** All of a generation. */
export function wholeSettings({ reader, meta }: Generation): SettingsChanged {
  return { ...changedSettings(readSettings(reader, crc32), meta.appliedIndex), whole: true };
}

export function changedSettings(changes: readonly ChangedSetting[], appliedIndex: number): SettingsChanged {
  const settings = changes.map(({ space, name, value, index }) => [space, name, value, index] as const);
  return { kind: "settingsChanged", whole: false, settings, appliedIndex };
}
