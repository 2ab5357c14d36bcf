/**
 * @module
 * Between raft and log: what must be durable, and that it is.
 *
 * Bound: the core's own limits on uncommitted bytes and on what is in flight from a leader; log answers
 * appends in order, many with one sync.
 */

import type { BootWitness } from "../../raft/options.ts";
import type { WitnessRecord } from "../../raft/rollback/record.ts";
import type { HardState, LogIndex, SnapshotMetadata, Term, TermRun, WriteId } from "../../raft/types.ts";

/**
 * Replaces everything from `firstIndex` on by `entries` (when there are any), and term and vote by
 * `hardState` (unless null), in one synced batch.
 */
export interface AppendToLog {
  readonly kind: "append";
  readonly writeId: WriteId;
  /** Term and index of the last entry of the whole log after this write. */
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly hardState: HardState | null;
  readonly firstIndex: LogIndex;
  /** Entries as `encodeEntries` (src/storage/format/entries.ts) packs them; empty bytes when there are none. */
  readonly entries: Uint8Array;
}

export interface ReadLog {
  readonly kind: "read";
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
}

/** Removes entries up to and with `index`, whenever it is convenient: a durable snapshot covers them. */
export interface CompactLog {
  readonly kind: "compact";
  readonly index: LogIndex;
  /** The snapshot that covers them; becomes the log's record of its newest snapshot. */
  readonly snapshot: SnapshotMetadata;
}

/** Drops every entry and starts anew after the snapshot, in one synced batch. */
export interface ResetLog {
  readonly kind: "reset";
  readonly snapshot: SnapshotMetadata;
}

/** Records the newest snapshot of the node's own state, without removing anything yet. */
export interface RecordSnapshot {
  readonly kind: "recordSnapshot";
  readonly snapshot: SnapshotMetadata;
}

/** Keeps this beside the log, durably, in place of what was kept before. Waits for no write of the log. */
export interface RememberThis {
  readonly kind: "remember";
  /** Rises. */
  readonly id: number;
  readonly record: WitnessRecord;
}

export type RaftToLog = AppendToLog | ReadLog | CompactLog | ResetLog | RecordSnapshot | RememberThis;

/** What the disk held, verified from the first record to the last. The first message, once. */
export interface LogOpened {
  readonly kind: "opened";
  readonly hardState: HardState;
  /** Null when there has never been one. */
  readonly snapshot: SnapshotMetadata | null;
  readonly logStart: { readonly index: LogIndex; readonly term: Term };
  readonly termRuns: readonly TermRun[];
  readonly lastIndex: LogIndex;
  readonly lastTime: number;
  /** What the entries take on disk. */
  readonly bytes?: number;
  readonly witness?: BootWitness;
}

export interface Persisted {
  readonly kind: "persisted";
  readonly writeId: WriteId;
  readonly term: Term;
  readonly lastIndex: LogIndex;
}

export interface LogRead {
  readonly kind: "entriesRead";
  readonly from: LogIndex;
  /** As `encodeEntries` packs them; empty bytes when `from` is compacted. */
  readonly entries: Uint8Array;
}

export interface LogReset {
  readonly kind: "resetDone";
  readonly snapshot: SnapshotMetadata;
}

/** The bytes the log takes now, roughly; decides when a snapshot is due. */
export interface LogSize {
  readonly kind: "size";
  readonly bytes: number;
}

/** `remember` of that id is durable, and so all before it. */
export interface Remembered {
  readonly kind: "remembered";
  readonly id: number;
}

export type LogToRaft = LogOpened | Persisted | LogRead | LogReset | LogSize | Remembered;
