/**
 * @module
 * Receives a snapshot from a leader, chunk by chunk, in order (Figure 13, InstallSnapshot RPC).
 */

import { type FileHandle, open } from "node:fs/promises";
import type { EntryId, NodeId, SnapshotMetadata } from "../../raft/types.ts";
import { isDiskFull } from "../disk/disk-space.ts";
import { orStorageError, privateFileMode, removeDurably } from "../disk/files.ts";
import { jobsForSnapshot, type SnapshotJobs } from "./jobs.ts";
import type { SnapshotDirectory } from "./snapshot-directory.ts";

export interface IncomingChunk {
  readonly from: NodeId;
  readonly snapshot: SnapshotMetadata;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly last: boolean;
}

/** `offset` is where the next chunk starts. After a rejection, the sender starts again from 0. */
export interface ChunkResult {
  readonly offset: number;
  readonly accepted: boolean;
}

interface Transfer {
  readonly from: NodeId;
  readonly id: EntryId;
  readonly path: string;
  readonly file: FileHandle;
  offset: number;
}

/**
 * Holds at most one transfer. A first chunk that matches the current transfer resumes it, so that nothing is sent twice
 * after a broken connection. Any other first chunk replaces the transfer. Chunks are stored one at a time.
 */
export class IncomingSnapshot {
  readonly #directory: SnapshotDirectory;
  readonly #jobs: SnapshotJobs;
  #transfer: Transfer | null = null;

  constructor(directory: SnapshotDirectory, jobs: SnapshotJobs) {
    this.#directory = directory;
    this.#jobs = jobs;
  }

  /** Once the last chunk is accepted, the file is verified, durable, and named `.received`. */
  async store(chunk: IncomingChunk): Promise<ChunkResult> {
    if (chunk.offset === 0) {
      const resumeOffset = await this.#resumeOffsetOf(chunk);
      if (resumeOffset > 0) return { offset: resumeOffset, accepted: true };
      await this.#startTransfer(chunk);
    }
    const transfer = this.#transfer;
    if (transfer === null || !isNext(transfer, chunk)) return { offset: 0, accepted: false };
    try {
      await orStorageError(`cannot write ${transfer.path}`, () => transfer.file.writeFile(chunk.bytes));
    } catch (cause) {
      if (!isDiskFull(cause)) throw cause;
      await this.close();
      return { offset: 0, accepted: false };
    }
    transfer.offset += chunk.bytes.length;
    if (!chunk.last) return { offset: transfer.offset, accepted: true };
    return this.#finish(transfer);
  }

  /** Discards the current transfer. */
  async close(): Promise<void> {
    const transfer = this.#transfer;
    this.#transfer = null;
    if (transfer === null) return;
    await transfer.file.close();
    await removeDurably(transfer.path);
  }

  /**
   * How many bytes of this same snapshot are already stored; 0 if it must start again. The complete file is verified at
   * the end.
   */
  async #resumeOffsetOf({ from, snapshot, bytes, last }: IncomingChunk): Promise<number> {
    const transfer = this.#transfer;
    if (transfer === null || last || bytes.length === 0) return 0;
    if (!isNext(transfer, { from, snapshot, offset: transfer.offset })) return 0;
    if (transfer.offset < bytes.length) return 0;
    const stored = Buffer.alloc(bytes.length);
    await orStorageError(`cannot write ${transfer.path}`, () => transfer.file.read(stored, 0, stored.length, 0));
    return stored.equals(bytes) ? transfer.offset : 0;
  }

  async #startTransfer({ from, snapshot }: IncomingChunk): Promise<void> {
    await this.close();
    const id = { index: snapshot.lastIncludedIndex, term: snapshot.lastIncludedTerm };
    const path = this.#directory.incomingPath(id);
    this.#transfer = {
      from,
      id,
      path,
      file: await orStorageError(`cannot write ${path}`, () => open(path, "w+", privateFileMode)),
      offset: 0,
    };
  }

  async #finish(transfer: Transfer): Promise<ChunkResult> {
    this.#transfer = null;
    const { file, path, id } = transfer;
    await orStorageError(`cannot write ${path}`, () => file.sync());
    await file.close();
    const { header } = await (await jobsForSnapshot(path, this.#jobs)).inspectSnapshot(path);
    const isExpected = header?.metadata.lastIncludedIndex === id.index && header.metadata.lastIncludedTerm === id.term;
    if (!isExpected) {
      await removeDurably(path);
      return { offset: 0, accepted: false };
    }
    await this.#directory.receive(path, id);
    return { offset: transfer.offset, accepted: true };
  }
}

function isNext(transfer: Transfer, chunk: Pick<IncomingChunk, "from" | "snapshot" | "offset">): boolean {
  return (
    transfer.from === chunk.from &&
    transfer.id.index === chunk.snapshot.lastIncludedIndex &&
    transfer.id.term === chunk.snapshot.lastIncludedTerm &&
    transfer.offset === chunk.offset
  );
}
