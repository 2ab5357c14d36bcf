/**
 * @module
 * Messages between raft and log: writes and their acknowledgements.
 *
 * Limit: the core's limits on uncommitted bytes and on appends in flight from a leader. The log acknowledges appends in
 * order, many with one sync.
 */

import type { LogExtent } from "../../raft/log/log-extent.ts";
import type { BootPeerRecords } from "../../raft/options.ts";
import type { PeerRecords } from "../../raft/rollback/record.ts";
import type { HardState, LogIndex, SnapshotMetadata, Term, WriteId } from "../../raft/types.ts";

/**
 * Replaces everything from `firstIndex` on by `entries` (when there are any), and term and vote by
 * `hardState` (unless null), in one synced batch.
 */
export interface AppendToLog {
  readonly kind: "append";
  readonly writeId: WriteId;
  /** The term and index of the log's last entry after this write. */
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly hardState: HardState | null;
  readonly firstIndex: LogIndex;
  /** Encoded by `encodeEntries`; empty if there are none. */
  readonly entries: Uint8Array;
}

export interface ReadLog {
  readonly kind: "read";
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
}

/** Removes the entries up to and including `index`, which a durable snapshot covers. The log may do so later. */
export interface CompactLog {
  readonly kind: "compact";
  readonly index: LogIndex;
  /** The snapshot that covers them; becomes the log's record of its newest snapshot. */
  readonly snapshot: SnapshotMetadata;
}

/** Drops every entry and restarts the log after the snapshot, in one synced batch. */
export interface ResetLog {
  readonly kind: "reset";
  readonly snapshot: SnapshotMetadata;
}

/** Records the newest snapshot of the node's own state, without removing anything yet. */
export interface RecordSnapshot {
  readonly kind: "recordSnapshot";
  readonly snapshot: SnapshotMetadata;
}

/** Durably replaces the stored peer records. Does not wait for log writes. */
export interface SavePeerRecords {
  readonly kind: "savePeerRecords";
  /** Increases with each write. */
  readonly id: number;
  readonly record: PeerRecords;
}

export type RaftToLog = AppendToLog | ReadLog | CompactLog | ResetLog | RecordSnapshot | SavePeerRecords;

/** The log's contents, verified from the first record to the last. Sent once, as the first message. */
export interface LogOpened extends LogExtent {
  readonly kind: "opened";
  readonly hardState: HardState;
  readonly lastTime: number;
  /** The size of the entries on disk. */
  readonly bytes?: number;
  readonly peerRecords?: BootPeerRecords;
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
  /** Encoded by `encodeEntries`; empty if `from` is compacted. */
  readonly entries: Uint8Array;
}

export interface LogReset {
  readonly kind: "resetDone";
  readonly snapshot: SnapshotMetadata;
}

/** A `compact` is durable, and so is its record of the snapshot. */
export interface LogCompacted {
  readonly kind: "compacted";
  readonly index: LogIndex;
}

/** The log's approximate size in bytes, which decides when a snapshot is due. */
export interface LogSize {
  readonly kind: "size";
  readonly bytes: number;
}

/** The `savePeerRecords` with that id, and all before it, are durable. */
export interface PeerRecordsSaved {
  readonly kind: "peerRecordsSaved";
  readonly id: number;
}

export type LogToRaft = LogOpened | Persisted | LogRead | LogReset | LogCompacted | LogSize | PeerRecordsSaved;
