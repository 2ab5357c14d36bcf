/**
 * @module
 * Writes the rows of a snapshot file into a state, to install the snapshot or to rebuild from it.
 */

import { type FileHandle, open } from "node:fs/promises";
import { crc32 } from "node:zlib";
import { DamageError, StorageError } from "../../base/errors/balsa-error.ts";
import { metaKey } from "../../kv/rows/keys.ts";
import { addNumberedRow, encodeMeta, type StateMeta } from "../../kv/rows/meta.ts";
import type { RowChange } from "../../kv/rows/row.ts";
import { orStorageError } from "../disk/files.ts";
import {
  type BlockHead,
  decodeBlockHead,
  decodeHeader,
  fixedHeadBytes,
  readHeaderLength,
  type SnapshotHeader,
  snapshotBlockHeadBytes,
  unpackRows,
} from "./format.ts";
import { jobsForSnapshot, type SnapshotJobs } from "./jobs.ts";

/** Writes the rows of one block atomically and durably. */
export type WriteRestored = (rows: readonly RowChange[]) => Promise<void>;

/**
 * Writes the snapshot's rows into an empty state, and the meta row last. Each block is a batch with a numbered row:
 * LevelDB silently drops damaged writes, and only a gap in the numbers reveals that.
 *
 * The file must have been inspected. Returns the state's meta and the snapshot's header.
 */
export async function restoreSnapshot(
  path: string,
  write: WriteRestored,
  pool: SnapshotJobs,
): Promise<{ readonly meta: StateMeta; readonly header: SnapshotHeader }> {
  const jobs = await jobsForSnapshot(path, pool);
  const file = await reading(path, () => open(path, "r"));
  // The next block is inflated while this thread prepares a write, and during that write.
  let writing = Promise.resolve();
  try {
    const source = new Source(path, file);
    const header = decodeHeader(await source.take(readHeaderLength(await source.take(fixedHeadBytes))));
    const { appliedIndex } = header.meta;
    let blocks = 0;
    let inflating = inflate(await readBlock(source), jobs);
    while (inflating !== null) {
      const next = await readBlock(source);
      const packed = await inflating;
      inflating = inflate(next, jobs);
      const rows: RowChange[] = unpackRows(packed);
      blocks += 1;
      addNumberedRow(rows, blocks, appliedIndex, crc32);
      await writing;
      writing = write(rows);
      writing.catch(() => undefined); // An unhandled rejection before it is awaited would stop the thread.
    }
    await writing;
    const meta: StateMeta = { ...header.meta, batch: Math.max(blocks, 1) };
    const last: RowChange[] = [{ key: metaKey, value: encodeMeta(meta, crc32) }];
    // Do not write the last block's number again: that would hide the loss of that block.
    if (blocks === 0) addNumberedRow(last, 1, appliedIndex, crc32);
    await write(last);
    return { meta, header };
  } catch (cause) {
    if (cause instanceof StorageError) throw cause;
    throw new StorageError(`cannot restore the snapshot ${path}`, { cause });
  } finally {
    await Promise.allSettled([writing]);
    await file.close();
  }
}

interface Block {
  readonly head: BlockHead;
  readonly deflated: Uint8Array;
}

/** Null after the last block. */
async function readBlock(source: Source): Promise<Block | null> {
  const length = await source.take(4);
  if (length.every((byte) => byte === 0)) return null;
  const headBytes = new Uint8Array(snapshotBlockHeadBytes);
  headBytes.set(length);
  headBytes.set(await source.take(snapshotBlockHeadBytes - 4), 4);
  const head = decodeBlockHead(headBytes);
  return { head, deflated: await source.take(head.deflatedBytes) };
}

function inflate(block: Block | null, jobs: SnapshotJobs): Promise<Uint8Array> | null {
  const inflating = block === null ? null : jobs.inflateBlock(block.head, block.deflated);
  inflating?.catch(() => undefined); // An unhandled rejection before it is awaited would stop the thread.
  return inflating;
}

class Source {
  readonly #path: string;
  readonly #file: FileHandle;
  #offset = 0;

  constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  async take(bytes: number): Promise<Uint8Array> {
    const taken = new Uint8Array(bytes);
    for (let filled = 0; filled < bytes;) {
      const { bytesRead } = await reading(this.#path, () =>
        this.#file.read(taken, filled, bytes - filled, this.#offset + filled),
      );
      if (bytesRead === 0) throw new DamageError(`the snapshot ${this.#path} is cut off`);
      filled += bytesRead;
    }
    this.#offset += bytes;
    return taken;
  }
}

function reading<Result>(path: string, call: () => Promise<Result>): Promise<Result> {
  return orStorageError(`cannot read the snapshot ${path}`, call);
}
