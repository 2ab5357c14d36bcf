/**
 * @module
 * The store actor's inputs, tasks and effects.
 */

import type { AppliedBatch } from "../../kv/machine/machine.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import type { WantedRows } from "../../kv/rows/read-ahead.ts";
import type { GapReader, Row, RowChanges } from "../../kv/rows/row.ts";
import type { WriteSessionCounters } from "../../kv/rows/write-session-row.ts";
import type { Configuration, LogIndex, SnapshotMetadata } from "../../raft/types.ts";
import type { HistoryTail, WantedTail } from "../../storage/snapshot/short-history.ts";
import type { RedoBatch } from "../../storage/state/redo-file.ts";
import type { RowRange } from "../../storage/state/state-storage.ts";
import type {
  RaftToStore,
  ReadSnapshotChunk,
  SnapshotChunk,
  SnapshotChunkStored,
  StoreSnapshotChunk,
  StoreToRaft,
} from "../protocol/raft-store.ts";
import type { BatchApplied, IngressToStore, StoreToIngress } from "../protocol/store-ingress.ts";
import type { LeaseRead } from "./lease-search.ts";

/** A generation of the state, as the actor uses it. */
export interface Generation {
  readonly generation: number;
  readonly path: string;
  readonly reader: GapReader;
  readonly meta: StateMeta;
  readonly configuration: Configuration;
}

/** The rows that one requested scan returned. */
export interface ReadPiece {
  readonly wanted: WantedRows;
  readonly rows: readonly Row[];
  /** Whether the scan has no more rows. */
  readonly complete: boolean;
}

export type StoreInput =
  | { readonly kind: "raft"; readonly message: RaftToStore }
  | { readonly kind: "ingress"; readonly message: IngressToStore }
  /** The write in flight is done, and readable by all threads. */
  | { readonly kind: "written" }
  /** The result of `readHistory`. */
  | { readonly kind: "historyRead"; readonly chunks: readonly Row[] }
  /** The result of `findHistoryTail`. */
  | { readonly kind: "historyTailFound"; readonly tail: HistoryTail | null }
  /** The result of `readRows`. */
  | { readonly kind: "rowsRead"; readonly pieces: readonly ReadPiece[] }
  /** The result of `rest`. */
  | { readonly kind: "rested" }
  /** The result of `readDue`. */
  | { readonly kind: "dueRead"; readonly rows: readonly Row[]; readonly leases: readonly Row[] }
  /** The result of `readExpiring`. */
  | { readonly kind: "expiringRead"; readonly rows: readonly Row[] }
  | { readonly kind: "snapshotMade"; readonly snapshot: SnapshotMetadata | null; readonly bytes: number }
  | { readonly kind: "chunkRead"; readonly chunk: SnapshotChunk }
  | { readonly kind: "chunkStored"; readonly verdict: SnapshotChunkStored }
  /** The result of `build`: the new generation is open, and is the valid one on disk. */
  | { readonly kind: "built"; readonly generation: Generation };

/** Work for the disk. Unless noted, each task completes with an input, and is not requested again before that. */
export type StoreTask =
  | { readonly kind: "readHistory"; readonly fromRevision: number }
  | ({ readonly kind: "findHistoryTail"; readonly meta: StateMeta } & WantedTail)
  /** Yields: the executing batch continues in a later step, after other waiting inputs. */
  | { readonly kind: "rest" }
  /** Rows that the next batch needs; nothing is written before they are read. */
  | { readonly kind: "readRows"; readonly wanted: readonly WantedRows[] }
  /** Reads rows of the index of leases, if there is a range, and the leases that the read names. */
  | ({ readonly kind: "readDue" } & LeaseRead)
  /** Reads the next rows of the index of expiring keys. */
  | { readonly kind: "readExpiring"; readonly range: RowRange }
  /**
   * Reclaims, when the disk is idle, the space of the history below `historyFrom` and of deleted keys. Has no result.
   */
  | { readonly kind: "reclaim"; readonly historyFrom: number; readonly deletedBytes: number }
  | { readonly kind: "makeSnapshot"; readonly omitsCompacted?: boolean }
  /** Ends a running `makeSnapshot` early. Has no result. */
  | { readonly kind: "abandonSnapshot" }
  | { readonly kind: "readChunk"; readonly message: ReadSnapshotChunk }
  | { readonly kind: "storeChunk"; readonly message: StoreSnapshotChunk }
  | { readonly kind: "build"; readonly snapshot: SnapshotMetadata }
  /** Has no result. */
  | { readonly kind: "keepSnapshot"; readonly snapshot: SnapshotMetadata | null }
  /** Has no result. */
  | { readonly kind: "removeSnapshots"; readonly belowIndex: number }
  /** Closes and removes every generation but `kept`, once ingress has switched to it. Has no result. */
  | { readonly kind: "retire"; readonly kept: number };

export interface StoreEffects {
  /** LevelDB has written the pending batch. Published first. */
  pendingWritten: boolean;
  /** The rows of `write`, if they already count as applied. Saved, and published as pending, before `applied`. */
  pending: RedoBatch<RowChanges> | null;
  /** The newly readable state. Published in the shared counters before any message is sent. */
  applied: StateMeta | null;
  /** Published with `applied`; null if unchanged. */
  writeSessions: Readonly<WriteSessionCounters> | null;
  /** The last entry that may have changed cluster metadata. Published before `applied`; null if unchanged. */
  metadataIndex: LogIndex | null;
  toRaft: StoreToRaft[];
  toIngress: StoreToIngress[];
  /** Sent only if, after `applied` is published, the shared counters show that ingress waits for the state. */
  progress: BatchApplied | null;
  /** One atomic batch, which completes with `written`. Never two at a time. */
  write: AppliedBatch | null;
  /**
   * Whether a large batch made progress but is unfinished. Published, so that a busy store is not mistaken for a hung
   * one.
   */
  working: boolean;
  tasks: StoreTask[];
  /** Lines for the node's log. */
  warnings: string[];
}
