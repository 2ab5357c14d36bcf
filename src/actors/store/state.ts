/**
 * @module
 * The store actor's state between steps.
 */

import { crc32 } from "node:zlib";
import type { DueLease, Operation } from "../../kv/command.ts";
import type { StateWrite } from "../../kv/machine/history-ahead.ts";
import type { AppliedBatch, MachineEntry } from "../../kv/machine/machine.ts";
import type { HistoryLimits, OldestChunk, Trim } from "../../kv/machine/trim.ts";
import { readCounters } from "../../kv/machine/write-session.ts";
import { type ChangedMetadataItem, readMetadata } from "../../kv/metadata.ts";
import { QueueHeads } from "../../kv/queue/heads.ts";
import { KnownSpans } from "../../kv/rows/known-spans.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import { ReadAhead } from "../../kv/rows/read-ahead.ts";
import type { Steps } from "../../kv/rows/steps.ts";
import { clusterVersionOf } from "../../raft/members/configuration.ts";
import type { LogIndex, SnapshotMetadata, Term } from "../../raft/types.ts";
import { encodeCommand } from "../../storage/format/command.ts";
import type { HistoryTail } from "../../storage/snapshot/short-history.ts";
import type { LeastSpare } from "../protocol/raft-store.ts";
import type { MetadataChanged } from "../protocol/store-ingress.ts";
import type { Generation, StoreEffects } from "./input.ts";
import type { LeaseRead, LeaseSearch } from "./lease-search.ts";

export interface StoreOptions {
  /** Identifies the commands that this process proposed. */
  readonly origin: number;
  readonly limits: HistoryLimits;
  /** Whether the history is kept below `limits` where a member's disk is too small for them. */
  readonly historyYields?: boolean | undefined;
  /** The limit of entries per batch, which bounds the duration of a step. */
  readonly batchEntriesMax: number;
  /** The number of items of a large command that one step processes. */
  readonly itemsPerStep: number;
  /** The number of due leases read at a time. */
  readonly dueRowsMax: number;
  /** The size limit for a batch whose results are published before LevelDB has it. */
  readonly redoBytesMax: number;
  /** Ingress gets a batch's changes up to this size. Read for each batch. Default: 0. */
  readonly reportedBytesMax?: number;
  /** As in `BatchBounds`. */
  readonly heldBytesMax?: number | undefined;
}

/** The phase of a snapshot installation. Nothing is applied from `building` until its end. */
export type Installation =
  /** Waits for the write in flight. */
  | { readonly kind: "asked"; readonly snapshot: SnapshotMetadata }
  | { readonly kind: "building"; readonly snapshot: SnapshotMetadata }
  /** Waits for ingress to switch to the generation. */
  | { readonly kind: "entering"; readonly snapshot: SnapshotMetadata; readonly generation: Generation };

/** A batch that is being executed. */
export interface BatchRun {
  readonly steps: Steps<AppliedBatch>;
  readonly entries: readonly MachineEntry[];
  readonly trim: Trim | null;
  /** The history to write before it continues. */
  readonly writesAhead: StateWrite[];
  /** Whether it waits for rows, or for the next step. */
  isWaiting: boolean;
}

/** The progress of the leader's search for expired leases. */
export interface Expiry {
  /** The term in which this node leads; null if it does not. */
  term: number | null;
  /** The cluster time, as last sent by the leader's raft actor. */
  now: number;
  /** Set by a rejected proposal, until the next time update. */
  isPaused: boolean;
  /** Null until this term has a lease. */
  search: LeaseSearch | null;
  /** The read in flight. `stale`: the term has changed since it started. */
  reading: LeaseRead | "stale" | null;
  /** The proposal on which raft has yet to report. */
  proposing: readonly DueLease[] | null;
  /** The accepted proposals that are not applied yet, oldest first. */
  readonly proposed: { readonly lastIndex: LogIndex; readonly leases: readonly DueLease[] }[];
}

export function createExpiry(): Expiry {
  return { term: null, now: 0, isPaused: false, search: null, reading: null, proposing: null, proposed: [] };
}

/** The progress of the leader's search for expired keys. Times are of the wall clock. */
export interface KeyExpiry {
  /** Every key that is not proposed yet comes at or after `nextScanTime` and `nextKey` in the index, or `earliestPut`. */
  nextScanTime: number;
  nextKey: Uint8Array;
  /** The earliest time that was put since the last read started. */
  earliestPut: number;
  /** The `nextScanTime` that raft knows; null if it must be sent. */
  published: number | null;
  /** The time up to which keys are being expired; null between two scans. */
  now: number | null;
  /** `stale`: a read is in flight, but the term has changed. */
  waitsFor: "read" | "stale" | "proposal" | null;
  /** The entry of the last accepted proposal. */
  proposedTo: LogIndex;
}

/** A search from the start of the index. */
export function createKeyExpiry(): KeyExpiry {
  const start = { nextScanTime: 0, nextKey: new Uint8Array(0), earliestPut: Number.POSITIVE_INFINITY };
  return { ...start, published: null, now: null, waitsFor: null, proposedTo: 0 };
}

/** An unfinished `ShortenHistory`. */
export interface Shortening {
  readonly keptRevision: number;
  readonly keptBytes: number;
  /** Whether the search for `tail`, the part that stays, has started. */
  isReading: boolean;
  tail: HistoryTail | null;
  /** The cluster time at which the compaction was last proposed. */
  proposedAt: number | null;
}

export interface StoreState {
  readonly options: StoreOptions;
  generation: Generation;
  /** The metadata as of the last written batch. */
  meta: StateMeta;
  /**
   * Committed entries that are not in a batch yet. The first has index `meta.appliedIndex + 1` while no write is in
   * flight. Bounded by the core (`applyingBytesMax`).
   */
  waiting: MachineEntry[];
  /** The last entry received from raft. */
  receivedIndex: LogIndex;
  /** The cluster version as of that entry. */
  clusterVersion: number;
  /** The indexes, ascending, at which raft must be notified once they are applied. */
  awaited: LogIndex[];
  /** The term of the last entry that was reported to ingress. */
  reportedTerm: Term;
  writing: AppliedBatch | null;
  /** Whether that batch is pending: it was published as applied when its write started. */
  isPending: boolean;
  /** Ordered rows that the next batch needs; valid until it is written. */
  readonly readAhead: ReadAhead;
  readonly queueHeads: QueueHeads;
  readonly spans: KnownSpans;
  /** The executing batch. Only its history is written before it is done. */
  batchRun: BatchRun | null;
  trim: Trim | null;
  /** The history's size after the last planned trim, or when none was due. Writers have added the rest since. */
  trimmedHistoryBytes: number;
  readingHistory: boolean;
  /** The oldest chunk of the history; null if unknown. */
  oldest: OldestChunk | null;
  /** The last compaction that this store proposed as leader, with its cluster time; null if none in this term. */
  compaction: { readonly revision: number; readonly time: number } | null;
  /** The member whose disk limits the history; null if none does. */
  smallestDisk: LeastSpare | null;
  /** Whether the log has a line about that limit. */
  hasWarnedOfDisk: boolean;
  shortening: Shortening | null;
  /** The revision up to which the history was last shortened for a newcomer; 0 if it never was. */
  shortenedRevision: number;
  /** What to log once the compaction for a newcomer is applied, also if its request has ended by then. */
  dropNotice: { readonly revision: number; readonly text: string } | null;
  /** As last sent by raft (`DeferTrim`). */
  isTrimDeferred: boolean;
  expiry: Expiry;
  keyExpiry: KeyExpiry;
  /** Raft requests one snapshot at a time. */
  isSnapshotRequested: boolean;
  isTakingSnapshot: boolean;
  /** Index of the newest snapshot that this process knows of. */
  snapshotIndex: LogIndex;
  installation: Installation | null;
  /** The effects of the current step. */
  outbox: StoreEffects;
}

/** Creates the store's state from what is on disk. The first step sends the initial messages. */
export function createStore(options: StoreOptions, generation: Generation, snapshotIndex: LogIndex): StoreState {
  const { meta, configuration, path } = generation;
  const { appliedIndex, appliedTerm } = meta;
  const outbox = emptyOutbox();
  outbox.applied = meta;
  outbox.writeSessions = readCounters(generation.reader, crc32);
  outbox.toIngress.push({ kind: "generationReady", generation: generation.generation, path, overtakenTerm: 0 });
  outbox.toIngress.push(fullMetadataMessage(generation));
  outbox.metadataIndex = appliedIndex;
  outbox.toRaft.push({ kind: "opened", appliedIndex, appliedTerm, configuration });
  return {
    options,
    generation,
    meta,
    waiting: [],
    receivedIndex: meta.appliedIndex,
    clusterVersion: clusterVersionOf(configuration),
    awaited: [],
    reportedTerm: 0,
    writing: null,
    isPending: false,
    readAhead: new ReadAhead(),
    queueHeads: new QueueHeads(),
    spans: new KnownSpans(),
    batchRun: null,
    trim: null,
    trimmedHistoryBytes: meta.historyBytes,
    readingHistory: false,
    oldest: null,
    compaction: null,
    smallestDisk: null,
    hasWarnedOfDisk: false,
    shortening: null,
    shortenedRevision: 0,
    dropNotice: null,
    isTrimDeferred: false,
    expiry: createExpiry(),
    keyExpiry: createKeyExpiry(),
    isSnapshotRequested: false,
    isTakingSnapshot: false,
    snapshotIndex,
    installation: null,
    outbox,
  };
}

/** False while an installation still waits for the disk to finish with the old generation. */
export function isInstalling(state: StoreState): boolean {
  return state.installation !== null && state.installation.kind !== "asked";
}

/** Returns the step's effects, and resets the outbox. */
export function collectEffects(state: StoreState): StoreEffects {
  const effects = state.outbox;
  state.outbox = emptyOutbox();
  return effects;
}

function emptyOutbox(): StoreEffects {
  return {
    pendingWritten: false,
    pending: null,
    applied: null,
    writeSessions: null,
    metadataIndex: null,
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

/** `awaited`: whether raft reports if it accepted the proposal. */
export function propose(state: StoreState, operations: readonly Operation[], awaited: boolean): void {
  const commands = operations.map((operation) => encodeCommand({ origin: 0, sequence: 1, operation }));
  state.outbox.toRaft.push({ kind: "storeProposal", commands, awaited });
}

// Ingress holds all cluster metadata in memory. These messages keep it current.

/** A message with all metadata of a generation. */
export function fullMetadataMessage({ reader, meta }: Generation): MetadataChanged {
  return { ...changedMetadataMessage(readMetadata(reader, crc32), meta.appliedIndex), isComplete: true };
}

export function changedMetadataMessage(changes: readonly ChangedMetadataItem[], appliedIndex: number): MetadataChanged {
  const items = changes.map(({ space, name, value, index }) => [space, name, value, index] as const);
  return { kind: "metadataChanged", isComplete: false, items, appliedIndex };
}
