/**
 * @module
 * The outputs of the core, which `collect` returns after any number of steps.
 */

import type { Message, ProposalRejection } from "./message.ts";
import type { PeerRecords } from "./rollback/record.ts";
import type {
  Configuration,
  Entry,
  HardState,
  LogIndex,
  NodeId,
  Role,
  SnapshotMetadata,
  Term,
  WriteId,
} from "./types.ts";

/**
 * One write to the log: atomic, synced, and acknowledged by `persisted` in id order.
 *
 * The entries replace everything from the first one's index on. `hardState` is null when it has not changed.
 */
export interface Append {
  readonly writeId: WriteId;
  /** The term of the log's last entry after this write. */
  readonly term: Term;
  /** The log's last index after this write. */
  readonly lastIndex: LogIndex;
  readonly hardState: HardState | null;
  readonly entries: readonly Entry[];
}

/** A request for entries in [from, to) that are no longer in memory: up to `bytesMax`, but at least one entry. */
export interface ReadEntries {
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
}

/** The node's status, for reporting only. */
export interface Status {
  readonly role: Role;
  readonly term: Term;
  readonly leaderId: NodeId | null;
  readonly commitIndex: LogIndex;
  readonly lastLogIndex: LogIndex;
  /** The configuration applied on this node. */
  readonly configuration: Configuration;
  /** Whether this node has been removed from the cluster. It then no longer campaigns. */
  readonly removed: boolean;
}

export interface ReadGrant {
  readonly readId: number;
  /** The state must be applied up to this index before the read is served. */
  readonly readIndex: LogIndex;
}

export interface PeerRecordsWrite {
  /** Increases with each write. */
  readonly id: number;
  readonly record: PeerRecords;
}

export interface Effects {
  /**
   * Can be sent at once, in this order. The core holds back messages that depend on a write until `persisted` covers
   * it, so a caller cannot send too early.
   */
  readonly messages: readonly Message[];
  readonly append: Append | null;
  /** Committed and persisted here, in order, each once. */
  readonly apply: readonly Entry[];
  readonly readEntries: readonly ReadEntries[];
  /** Stream the snapshot to `to`, then deliver `message`, its `installSnapshotRequest`. */
  readonly sendSnapshots: readonly { readonly to: NodeId; readonly message: Message }[];
  /**
   * Durably reset the log to the snapshot, then the state, then step `snapshotInstalled`. The reset reaches the log
   * after the `append` returned with it and before all later appends, which continue from the snapshot.
   */
  readonly installSnapshot: SnapshotMetadata | null;
  /** Entries up to this index are covered by a durable snapshot and no longer needed. Null: no change. */
  readonly compactTo: LogIndex | null;
  /** Durably replace the stored peer records, then step `peerRecordsSaved`. Null: no change. */
  readonly savePeerRecords: PeerRecordsWrite | null;
  readonly readsGranted: readonly ReadGrant[];
  /** Reads that will never be confirmed. Retry with a new id. */
  readonly readsRejected: readonly number[];
  /**
   * Appended or forwarded in `term`. Such a proposal is certainly lost if an entry of a later term is applied before
   * it.
   */
  readonly proposalsAccepted: readonly { readonly proposalId: number; readonly term: Term }[];
  readonly proposalsRejected: readonly { readonly proposalId: number; readonly reason: ProposalRejection }[];
  /** Debug log lines that explain the core's decisions. */
  readonly notes: readonly string[];
  /** The applied configuration has changed since the last collect. */
  readonly configurationChanged: boolean;
}
