/**
 * @module
 * Messages between raft and store: committed entries, their acknowledgement, and snapshots in both directions.
 *
 * Limit: the core emits at most `applyingBytesMax` of unapplied entries. One snapshot chunk is in flight per direction.
 */

import type { StateHashCheckpoint } from "../../kv/machine/machine.ts";
import type { LogExtent } from "../../raft/log/log-extent.ts";
import type {
  ClusterTime,
  Configuration,
  FreeSpace,
  LogIndex,
  NodeId,
  SnapshotMetadata,
  Term,
} from "../../raft/types.ts";

/** A snapshot is made for the sake of disk space only if it frees this much. */
export const freedBytesMin: number = 64 * 1024 * 1024;

/** The first message, unless the store has opened before the log. A store that must replace its state waits for it. */
export interface LogVerified {
  readonly kind: "logVerified";
  /** Null for a store that runs without a log. */
  readonly log: LogExtent | null;
}

/** Committed and persisted here; contiguous from `firstIndex`. */
export interface Apply {
  readonly kind: "apply";
  readonly firstIndex: LogIndex;
  /** Encoded by `encodeEntries`. */
  readonly entries: Uint8Array;
  /** The configuration after each configuration entry among them, in order. */
  readonly configurations: readonly Configuration[];
  /** Whether the store must respond with `applied`. Otherwise raft reads the shared counters in its next step. */
  readonly awaited: boolean;
}

/** Whether this node is the leader, whose store proposes time-based commands such as lease expiry. */
export interface Leading {
  readonly kind: "leading";
  readonly leading: boolean;
  readonly term: Term;
}

/**
 * The cluster time that has fully elapsed on this leader, one tick behind its timestamps. Sent every tick, even when
 * idle. An entry may be almost a tick younger than its timestamp, so without that lag a lease could expire early.
 */
export interface Time {
  readonly kind: "time";
  readonly term: Term;
  readonly time: ClusterTime;
}

/** The leader's wall clock, on each tick from `NextKeyExpiry.time` on. Sent only while a majority's clocks agree. */
export interface WallTime {
  readonly kind: "wallTime";
  readonly term: Term;
  readonly wallMs: number;
}

/** The response to an awaited `storeProposal`. Not sent if this node has lost leadership. */
export interface StoreProposalResponse {
  readonly kind: "storeProposalResponse";
  readonly term: Term;
  /** The index of its last entry; null if it was rejected and can be retried. */
  readonly lastIndex: LogIndex | null;
  /** As in the proposal. */
  readonly topic?: "keys";
}

/** Takes a snapshot of the applied state in the background. The response is `snapshotTaken`. */
export interface TakeSnapshot {
  readonly kind: "takeSnapshot";
  /** The newest snapshot is unusable: make one even if nothing was applied since. */
  readonly replace?: true;
}

/** Stops a snapshot that is being made. Its `snapshotTaken` then has no snapshot. */
export interface AbandonSnapshot {
  readonly kind: "abandonSnapshot";
}

/** The response is `snapshotChunk`. */
export interface ReadSnapshotChunk {
  readonly kind: "readSnapshotChunk";
  readonly to: NodeId;
  readonly lastIncludedIndex: LogIndex;
  readonly lastIncludedTerm: Term;
  readonly offset: number;
  readonly bytesMax: number;
}

/** A chunk from a leader. The response is `snapshotChunkStored`, for the last chunk after the snapshot is verified. */
export interface StoreSnapshotChunk {
  readonly kind: "storeSnapshotChunk";
  readonly from: NodeId;
  readonly snapshot: SnapshotMetadata;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly last: boolean;
}

/** Replaces the state with the received or local snapshot of that index. The response is `snapshotInstalled`. */
export interface InstallSnapshot {
  readonly kind: "installSnapshot";
  readonly snapshot: SnapshotMetadata;
}

/**
 * Sent when the core starts, with the snapshot that the log names (null: none), which must be kept. Snapshots that an
 * earlier process received but never installed are no longer needed.
 */
export interface KeepSnapshot {
  readonly kind: "keepSnapshot";
  readonly snapshot: SnapshotMetadata | null;
}

/** Sent once the log durably starts after `belowIndex`, while no snapshot is being sent. Has no response. */
export interface RemoveSnapshots {
  readonly kind: "removeSnapshots";
  readonly belowIndex: LogIndex;
}

/** Compact the history for a newcomer. Replaces an unfinished request. */
export interface ShortenHistory {
  readonly kind: "shortenHistory";
  /** This revision stays readable, however large the history is then. */
  readonly keptRevision: number;
  /** At least this much of the newest history stays. */
  readonly keptBytes: number;
}

/**
 * While trimming is deferred, a follower drops compacted chunks only to keep the history within its size limit. So does
 * a leader that has shortened the history.
 */
export interface DeferTrim {
  readonly kind: "deferTrim";
  readonly isDeferred: boolean;
}

/** The history is as short as `ShortenHistory` allows, or this node no longer leads. */
export interface HistoryShortened {
  readonly kind: "historyShortened";
  /** How much of it the next snapshot holds. */
  readonly historyBytes: number;
}

/** The member with the least disk space beyond its reserve, as far as this node knows. Sent on change. */
export interface LeastSpare {
  readonly kind: "leastSpare";
  readonly id: NodeId;
  /** Infinity if all have plenty, which holds until the first message. */
  readonly spareBytes: number;
}

export type RaftToStore =
  | LogVerified
  | Apply
  | Leading
  | Time
  | WallTime
  | StoreProposalResponse
  | TakeSnapshot
  | AbandonSnapshot
  | ReadSnapshotChunk
  | StoreSnapshotChunk
  | InstallSnapshot
  | KeepSnapshot
  | RemoveSnapshots
  | LeastSpare
  | ShortenHistory
  | DeferTrim;

/** The state's position, verified to be a prefix of the log without gaps. Sent once, as the first message. */
export interface StoreOpened {
  readonly kind: "opened";
  readonly appliedIndex: LogIndex;
  /** Term of that entry, 0 when there is none. */
  readonly appliedTerm: Term;
  readonly configuration: Configuration;
}

/** All entries up to the end of an awaited `apply` have been applied. */
export interface Applied {
  readonly kind: "applied";
  readonly index: LogIndex;
}

/** `snapshot` is null if one is already in progress or nothing has changed. Retry later. */
export interface SnapshotTaken {
  readonly kind: "snapshotTaken";
  readonly snapshot: SnapshotMetadata | null;
  readonly bytes: number;
}

export interface SnapshotChunk {
  readonly kind: "snapshotChunk";
  readonly to: NodeId;
  readonly lastIncludedIndex: LogIndex;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly last: boolean;
  /** False when the snapshot is missing or damaged: start again with the newest. */
  readonly found: boolean;
}

/** A snapshot that was to be sent is missing or damaged. Comes with each `snapshotChunk` that was not found. */
export interface SnapshotUnusable {
  readonly kind: "snapshotUnusable";
  readonly lastIncludedIndex: LogIndex;
}

export interface SnapshotChunkStored {
  readonly kind: "snapshotChunkStored";
  readonly from: NodeId;
  readonly lastIncludedIndex: LogIndex;
  /** Where the next chunk starts. */
  readonly offset: number;
  readonly last: boolean;
  /** False if the chunk was rejected or the snapshot failed verification. The sender then starts again. */
  readonly accepted: boolean;
}

export interface SnapshotInstalled {
  readonly kind: "snapshotInstalled";
  readonly snapshot: SnapshotMetadata;
}

/** Commands that the leader's store proposes itself. They may be lost, and the store then proposes them again. */
export interface StoreProposal {
  readonly kind: "storeProposal";
  readonly commands: readonly Uint8Array[];
  /** Whether raft must respond with `storeProposalResponse`. */
  readonly awaited: boolean;
  /** Distinguishes the expiry of keys from that of leases. */
  readonly topic?: "keys";
}

/** The leader's store needs no `wallTime` before this time. Infinity until the first message. */
export interface NextKeyExpiry {
  readonly kind: "nextKeyExpiry";
  readonly time: number;
}

/** Sent once the checkpoint's entry is applied and readable. */
export interface StateHashed {
  readonly kind: "stateHashed";
  readonly checkpoint: StateHashCheckpoint;
}

/** The free space on this node's disk has changed. It is `ample` until the first message. */
export interface FreeSpaceChanged {
  readonly kind: "freeSpaceChanged";
  readonly freeSpace: FreeSpace;
}

/** Sent after each check that finds the disk full: the space that a follower may still use if the quorum needs it. */
export interface LastSpaceMeasured {
  readonly kind: "lastSpaceMeasured";
  readonly bytes: number;
  /** The decimal ids of the leases whose end would not fit. */
  readonly largeLeases: readonly string[];
}

/** This node's disk space beyond the reserve has changed. It is Infinity, for plenty, until the first message. */
export interface SpareChanged {
  readonly kind: "spareChanged";
  readonly spareBytes: number;
}

export type StoreToRaft =
  | StoreOpened
  | Applied
  | SnapshotTaken
  | SnapshotChunk
  | SnapshotUnusable
  | SnapshotChunkStored
  | SnapshotInstalled
  | StoreProposal
  | NextKeyExpiry
  | StateHashed
  | FreeSpaceChanged
  | LastSpaceMeasured
  | SpareChanged
  | HistoryShortened;
