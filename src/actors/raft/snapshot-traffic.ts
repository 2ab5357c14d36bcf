/**
 * @module
 * Moves snapshot chunks between the store's disk and a peer's connection, one at a time in each direction. They pass
 * through the raft thread, which owns the sockets, but never through the core.
 */

import type { LogIndex, NodeId, SnapshotMetadata } from "../../raft/types.ts";
import type {
  ReadSnapshotChunk,
  SnapshotChunk,
  SnapshotChunkStored,
  StoreSnapshotChunk,
} from "../protocol/raft-store.ts";
import type { SnapshotAck } from "../transport/snapshot-frame.ts";
import type { ReadSnapshotPart, SnapshotPart } from "../transport/snapshot-sender.ts";

const chunkBytesMax = 1024 * 1024;

/** A pending request to the store, with the fields that distinguish its response from one for an earlier transfer. */
interface PendingChunk<T> {
  readonly lastIncludedIndex: LogIndex;
  readonly offset: number;
  resolve(value: T): void;
  reject(cause: Error): void;
}

interface PendingStore extends PendingChunk<SnapshotAck> {
  readonly last: boolean;
}

export class SnapshotTraffic {
  readonly #toStore: (message: ReadSnapshotChunk | StoreSnapshotChunk) => void;
  /** Pending requests, by the peer that receives or sends the snapshot. */
  readonly #reading = new Map<NodeId, PendingChunk<SnapshotPart>>();
  readonly #storing = new Map<NodeId, PendingStore>();

  constructor(toStore: (message: ReadSnapshotChunk | StoreSnapshotChunk) => void) {
    this.#toStore = toStore;
  }

  /**
   * Returns a reader of one snapshot's chunks for one peer. It rejects if the snapshot is gone or damaged, or another
   * transfer started.
   */
  reader(to: NodeId, { lastIncludedIndex, lastIncludedTerm }: SnapshotMetadata): ReadSnapshotPart {
    return (offset) =>
      new Promise((resolve, reject) => {
        this.#reading.get(to)?.reject(new Error("another snapshot goes to the same peer"));
        this.#reading.set(to, { lastIncludedIndex, offset, resolve, reject });
        const bytesMax = chunkBytesMax;
        this.#toStore({ kind: "readSnapshotChunk", to, lastIncludedIndex, lastIncludedTerm, offset, bytesMax });
      });
  }

  /**
   * Sends a chunk to the store, and resolves when it is stored. For the last chunk, the whole snapshot is then verified
   * and durable.
   */
  store(chunk: Omit<StoreSnapshotChunk, "kind">): Promise<SnapshotAck> {
    return new Promise((resolve, reject) => {
      this.#storing.get(chunk.from)?.reject(new Error("another snapshot comes from the same peer"));
      const { snapshot, last } = chunk;
      const offset = chunk.offset + chunk.bytes.length;
      this.#storing.set(chunk.from, { lastIncludedIndex: snapshot.lastIncludedIndex, offset, last, resolve, reject });
      this.#toStore({ kind: "storeSnapshotChunk", ...chunk });
    });
  }

  settle(message: SnapshotChunk | SnapshotChunkStored): void {
    if (message.kind === "snapshotChunk") this.#settleRead(message);
    else this.#settleStored(message);
  }

  #settleRead({ to, lastIncludedIndex, offset, bytes, last, found }: SnapshotChunk): void {
    const pending = this.#reading.get(to);
    if (pending?.lastIncludedIndex !== lastIncludedIndex || pending.offset !== offset) return;
    this.#reading.delete(to);
    if (found) pending.resolve({ bytes, last });
    else pending.reject(new Error("the snapshot is gone or damaged; the next one will be sent"));
  }

  #settleStored({ from, lastIncludedIndex, offset, last, accepted }: SnapshotChunkStored): void {
    const pending = this.#storing.get(from);
    if (pending?.lastIncludedIndex !== lastIncludedIndex || pending.last !== last) return;
    // A rejection's offset is where to restart, so it does not identify the chunk. An accepted chunk may have been
    // stored already, with others after it.
    if (accepted && offset < pending.offset) return;
    this.#storing.delete(from);
    pending.resolve({ offset, accepted });
  }
}
