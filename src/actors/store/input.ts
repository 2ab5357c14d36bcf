/**
 * @module
 * All that can happen to the store, and all that it wants done.
 */

import type { AppliedBatch } from "../../kv/machine/machine.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import type { WantedRows } from "../../kv/rows/read-ahead.ts";
import type { Row, RowChanges, RowReader } from "../../kv/rows/row.ts";
import type { WriteSessionCounters } from "../../kv/rows/write-session-row.ts";
import type { ClusterTime, Configuration, LogIndex, SnapshotMetadata } from "../../raft/types.ts";
import type { RedoBatch } from "../../storage/state/redo-file.ts";
import type {
  RaftToStore,
  ReadSnapshotChunk,
  SnapshotChunk,
  SnapshotChunkStored,
  StoreSnapshotChunk,
  StoreToRaft,
} from "../protocol/raft-store.ts";
import type { BatchApplied, IngressToStore, StoreToIngress } from "../protocol/store-ingress.ts";

/** A generation of the state as the actor works on it. */
export interface Generation {
  readonly generation: number;
  readonly path: string;
  readonly reader: RowReader;
  readonly meta: StateMeta;
  readonly configuration: Configuration;
}

/** Rows of one scan that was asked for. */
export interface ReadPiece {
  readonly wanted: WantedRows;
  readonly rows: readonly Row[];
  /** Whether the scan has no more. */
  readonly complete: boolean;
}

export type StoreInput =
  | { readonly kind: "raft"; readonly message: RaftToStore }
  | { readonly kind: "ingress"; readonly message: IngressToStore }
  /** The write under way is done, and readable by all threads. */
  | { readonly kind: "written" }
  /** Answers `readHistory`. */
  | { readonly kind: "historyRead"; readonly chunks: readonly Row[] }
  /** Answers `readRows`. */
  | { readonly kind: "rowsRead"; readonly pieces: readonly ReadPiece[] }
  /** Answers `rest`. */
  | { readonly kind: "rested" }
  /** Answers `readDue`. */
  | { readonly kind: "dueRead"; readonly rows: readonly Row[]; readonly leases: readonly Row[] }
  | { readonly kind: "snapshotMade"; readonly snapshot: SnapshotMetadata | null; readonly bytes: number }
  | { readonly kind: "chunkRead"; readonly chunk: SnapshotChunk }
  | { readonly kind: "chunkStored"; readonly verdict: SnapshotChunkStored }
  /** The generation that `build` asked for is the valid one on disk, and open. */
  | { readonly kind: "built"; readonly generation: Generation };

/** Work for the disk; each is answered by an input, and none is asked for again before that. */
export type StoreTask =
  | { readonly kind: "readHistory"; readonly fromRevision: number }
  /** The batch that is being made goes on in a later turn, after whatever else waits. */
  | { readonly kind: "rest" }
  /** Rows that the next batch needs; nothing is written before they are read. */
  | { readonly kind: "readRows"; readonly wanted: readonly WantedRows[] }
  /** The next in order of time, from this row on (null: the first), and the leases of those up to `time`. */
  | {
      readonly kind: "readDue";
      readonly from: Uint8Array | null;
      readonly rowsMax: number;
      readonly time: ClusterTime;
    }
  /** The history up to there is dropped, and with it what is left of deleted keys: their space is to come back when the disk has time. Not answered. */
  | { readonly kind: "reclaim"; readonly historyFrom: number; readonly deletedBytes: number }
  | { readonly kind: "makeSnapshot" }
  | { readonly kind: "readChunk"; readonly message: ReadSnapshotChunk }
  | { readonly kind: "storeChunk"; readonly message: StoreSnapshotChunk }
  | { readonly kind: "build"; readonly snapshot: SnapshotMetadata }
  /** Not answered. */
  | { readonly kind: "keepSnapshot"; readonly snapshot: SnapshotMetadata | null }
  /** Ingress has left it: close and remove every generation but `kept`. Not answered. */
  | { readonly kind: "retire"; readonly kept: number };

export interface StoreEffects {
  /** LevelDB has the batch that was pending: to be shown on the board first. */
  readonly pendingWritten: boolean;
  /** The rows of `write`, if they count as applied already: to be saved, and shown as pending, before `applied`. */
  readonly pending: RedoBatch<RowChanges> | null;
  /** Readable: to be shown on the board before any message leaves. */
  readonly applied: StateMeta | null;
  /** To be shown with `applied`; null when they are as before. */
  readonly writeSessions: Readonly<WriteSessionCounters> | null;
  /** The last entry that may have changed settings: to be shown before `applied`; null when it is as before. */
  readonly settingsIndex: LogIndex | null;
  readonly toRaft: readonly StoreToRaft[];
  readonly toIngress: readonly StoreToIngress[];
  /** To be sent only if the board, once it shows `applied`, says that ingress waits for the state. */
  readonly progress: BatchApplied | null;
  /** One atomic batch, answered by `written`; never two at a time. */
  readonly write: AppliedBatch | null;
  /** A large batch was worked on and is not done yet: shown on the board, so that a busy store is not taken for a hung one. */
  readonly working: boolean;
  readonly tasks: readonly StoreTask[];
  /** Lines for the node's log. */
  readonly warnings: readonly string[];
}
