/**
 * @module
 * Writes a snapshot file from a consistent view of the state, while the state keeps changing (§7).
 */

import { createHash } from "node:crypto";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { isAhead } from "../../kv/machine/history-ahead.ts";
import { errorCode, withFile } from "../disk/files.ts";
import type { StateSnapshot } from "../state/state-storage.ts";
import {
  BlockRows,
  blockBytesTarget,
  encodeBlockHead,
  encodeHead,
  encodeTotals,
  isSnapshotRow,
  type SnapshotHeader,
} from "./format.ts";
import type { DeflatedBlock } from "./job.ts";
import { blocksInFlightMax, type SnapshotJobs } from "./jobs.ts";

/** The source of the rows, in any order. */
export type SnapshotRows = Pick<StateSnapshot, "next">;

/** A block that is being deflated. */
interface PendingBlock {
  readonly rows: BlockRows;
  readonly deflating: Promise<DeflatedBlock>;
}

/** Includes extra capacity for the row that completes a block. */
const blockMemoryBytes = blockBytesTarget + 64 * 1024;

/**
 * Writes and syncs the file, and returns its size. The caller must make its name durable.
 *
 * Batch rows are left out, because they count this node's own writes. So is the history of an unfinished batch.
 * `isStopped` is checked between reads.
 */
export async function writeSnapshot(
  path: string,
  header: SnapshotHeader,
  rows: SnapshotRows,
  jobs: SnapshotJobs,
  isStopped: () => boolean,
): Promise<number> {
  try {
    return await withFile(path, "w", async (file) => {
      const writer = new SnapshotWriter((bytes) => file.writeFile(bytes));
      await writer.writeHead(header);
      await writeBlocks(writer, header, rows, jobs, isStopped);
      const bytes = await writer.writeTrailer();
      await file.sync();
      return bytes;
    });
  } catch (cause) {
    if (cause instanceof StorageError || cause instanceof SnapshotStoppedError) throw cause;
    throw new StorageError(`cannot write the snapshot ${path}: ${errorCode(cause)}`, { cause });
  }
}

/** Whether the file of `writeSnapshot` would have at most `bytesMax`. Writes nothing, and stops reading at that size. */
export async function snapshotFitsIn(
  bytesMax: number,
  header: SnapshotHeader,
  rows: SnapshotRows,
  jobs: SnapshotJobs,
  isStopped: () => boolean,
): Promise<boolean> {
  let leftBytes = bytesMax;
  const writer = new SnapshotWriter(async ({ byteLength }) => {
    leftBytes -= byteLength;
  });
  await writer.writeHead(header);
  await writeBlocks(writer, header, { next: async () => (leftBytes < 0 ? [] : await rows.next()) }, jobs, isStopped);
  await writer.writeTrailer();
  return leftBytes >= 0;
}

/** Thrown when the store stops or abandons a snapshot. The partial file is useless. */
export class SnapshotStoppedError extends Error {
  constructor() {
    super("the snapshot was aborted");
    this.name = "SnapshotStoppedError";
  }
}

async function writeBlocks(
  writer: SnapshotWriter,
  { meta }: SnapshotHeader,
  rows: SnapshotRows,
  jobs: SnapshotJobs,
  isStopped: () => boolean,
): Promise<void> {
  const pending: PendingBlock[] = [];
  let block = new BlockRows(blockMemoryBytes);
  const deflate = (): void => {
    const deflating = jobs.deflateBlock(block.bytes);
    // It is awaited only after later blocks have been read. An unhandled rejection before then would stop the thread.
    deflating.catch(() => undefined);
    pending.push({ rows: block, deflating });
  };
  try {
    for (;;) {
      if (isStopped()) throw new SnapshotStoppedError();
      const read = await rows.next();
      if (read.length === 0) break;
      for (const row of read) {
        if (!isSnapshotRow(row.key) || isAhead(row, meta.revision)) continue;
        block.add(row);
        if (block.byteLength < blockBytesTarget) continue;
        deflate();
        const written = pending.length < blocksInFlightMax ? undefined : await writer.writeBlock(pending.shift());
        block = written ?? new BlockRows(blockMemoryBytes);
      }
    }
    if (block.count > 0) deflate();
    while (pending.length > 0) await writer.writeBlock(pending.shift());
  } finally {
    // After a failure, wait for the remaining blocks and ignore their results.
    await Promise.allSettled(pending.map(({ deflating }) => deflating));
  }
}

class SnapshotWriter {
  readonly #append: (bytes: Uint8Array) => Promise<void>;
  readonly #fileHash = createHash("sha256");
  #bytes = 0;
  #blocks = 0;
  #rows = 0;

  constructor(append: (bytes: Uint8Array) => Promise<void>) {
    this.#append = append;
  }

  async writeHead(header: SnapshotHeader): Promise<void> {
    const head = encodeHead(header);
    this.#fileHash.update(head);
    await this.#write(head);
  }

  /** Returns the block's cleared buffer for reuse. */
  async writeBlock(block: PendingBlock | undefined): Promise<BlockRows | undefined> {
    if (block === undefined) return undefined;
    const { rows } = block;
    const { deflated, digest } = await block.deflating;
    const sizes = { deflatedBytes: deflated.byteLength, inflatedBytes: rows.byteLength, rows: rows.count };
    const head = encodeBlockHead({ ...sizes, digest });
    this.#fileHash.update(head);
    this.#blocks++;
    this.#rows += rows.count;
    await this.#write(head);
    await this.#write(deflated);
    rows.clear();
    return rows;
  }

  async writeTrailer(): Promise<number> {
    const totals = encodeTotals({ blocks: this.#blocks, rows: this.#rows });
    await this.#write(totals);
    await this.#write(this.#fileHash.update(totals).digest());
    return this.#bytes;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    await this.#append(bytes);
    this.#bytes += bytes.byteLength;
  }
}
