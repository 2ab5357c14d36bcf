/**
 * @module
 * The inputs of the core, its only source of information.
 */

import type { Message, Proposal } from "./message.ts";
import type { Entry, FreeSpace, LogIndex, NodeId, SnapshotMetadata, Term, WriteId } from "./types.ts";

/** A large message to or from that peer is in transit, and both directions work (`election/contact.ts`). */
export interface PeerContact {
  readonly kind: "peerContact";
  readonly peer: NodeId;
  readonly incarnation: string;
  /** The peer's `contactTerm` for this node. */
  readonly term: Term;
  /** The time since bytes of the peer's messages or pings last arrived. */
  readonly ageMs: number;
}

export type Input =
  /** One tick of the caller's monotonic clock has passed. */
  | { readonly kind: "tick" }
  /** `incarnation` and `clusterVersionMax` describe the sending process (`learnServer`). Omitted if unknown. */
  | {
      readonly kind: "receive";
      readonly message: Message;
      readonly incarnation?: string;
      readonly clusterVersionMax?: number;
    }
  /** Results in `proposalAccepted` or `proposalRejected` with the same id, at once or after forwarding. */
  | { readonly kind: "propose"; readonly proposalId: number; readonly proposal: Proposal }
  /** Results in `readGranted` or `readRejected` with the same id. Ids are never reused. */
  | { readonly kind: "readIndex"; readonly readId: number }
  /** Like `readIndex`, but a leader may grant it under its lease, which relies on clocks. */
  | { readonly kind: "leaseRead"; readonly readId: number }
  /**
   * The monotonic clock, read after all other inputs of the batch have arrived. With leases, it is stepped before them.
   */
  | { readonly kind: "clock"; readonly nowMs: number }
  | { readonly kind: "transferLeadership"; readonly transferee: NodeId }
  /** The append with that id is durable; `term` and `lastIndex` repeat its values. Arrives in id order. */
  | { readonly kind: "persisted"; readonly writeId: WriteId; readonly term: Term; readonly lastIndex: LogIndex }
  /** The state machine has executed everything up to `index`, with `changes` changes of keys since the last such input. */
  | { readonly kind: "applied"; readonly index: LogIndex; readonly changes?: number }
  /** The state machine is working on a large command, and is not stalled. */
  | { readonly kind: "applying" }
  /** The response to `readEntries`: contiguous from `from`, and at least one entry. Empty if they are compacted. */
  | { readonly kind: "entriesRead"; readonly from: LogIndex; readonly entries: readonly Entry[] }
  /** A snapshot of this node's state is durable: it can be sent, and the entries that it covers can be removed. */
  | {
      readonly kind: "snapshotTaken";
      readonly snapshot: SnapshotMetadata;
      readonly isLogTooLarge?: boolean;
      /** Compact the log beyond the previous snapshot, unless a lagging member needs those entries. */
      readonly dropsPrevious?: boolean;
    }
  /** An attempt to take a snapshot has ended. If it succeeded, `snapshotTaken` came before. */
  | { readonly kind: "snapshotAttempted" }
  /** Sets `snapshotCost`, `newestSnapshotCost` (default: the same), `newcomersWait` and `changesPerEntry` of `RaftState`. */
  | {
      readonly kind: "snapshotCost";
      readonly cost: number;
      readonly newestCost?: number;
      readonly newcomersWait?: boolean;
      readonly changesPerEntry?: number;
    }
  /** `installSnapshot` is complete: log and state are both durably at the snapshot. */
  | { readonly kind: "snapshotInstalled"; readonly snapshot: SnapshotMetadata }
  /** The snapshot in flight to `to` has arrived (including `installSnapshotRequest`) or was abandoned. */
  | { readonly kind: "snapshotSent"; readonly to: NodeId; readonly delivered: boolean }
  /** The `savePeerRecords` with that id, or a later one, is durable. */
  | { readonly kind: "peerRecordsSaved"; readonly id: number }
  | PeerContact
  /** Messages to that peer are being lost. */
  | { readonly kind: "peerUnreachable"; readonly peer: NodeId }
  /** That peer's connection was reset. If it is the leader, it is probably dead, so campaign early. */
  | { readonly kind: "peerDisconnected"; readonly peer: NodeId }
  /** Clients of that peer wait for every commit. */
  | { readonly kind: "peerAwaitsCommits"; readonly peer: NodeId }
  /** The free space on this node's disk has changed. */
  | { readonly kind: "freeSpace"; readonly freeSpace: FreeSpace }
  /** Sets `Disk.allowedBytes`. */
  | { readonly kind: "diskAllowance"; readonly bytes: number }
  /** Sets `Membership.clusterVersionLimit`. */
  | { readonly kind: "clusterVersionLimit"; readonly version: number }
  /** Sets `Timers.recordsTime`. */
  | { readonly kind: "recordsTime"; readonly isOn: boolean }
  /** Campaign now, as if the election timeout had passed. */
  | { readonly kind: "campaign" };
