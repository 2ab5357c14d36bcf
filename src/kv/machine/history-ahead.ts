/**
 * @module
 * Writes the history of a large command ahead of its batch, so that no node holds all the replaced records in memory
 * (docs/architecture/storage.md, "History that is written ahead").
 *
 * These chunks lie above the state's revision until the batch is written. Readers and snapshots ignore such chunks, and a
 * start deletes them.
 *
 * Watches and backups are such readers: they read no chunk above their view's revision. A snapshot and a start also
 * drop the index rows of these chunks.
 *
 * A chunk that is written ahead needs its own copy of each large value. If the copies could take more than half of the
 * free space, the batch holds its history in memory instead.
 *
 * Once a batch has removed 4 MiB of records, a command with many changes writes the further chunks in pieces of 1 MiB.
 * The tombstones, the revision and the applied index follow in one atomic write. After a crash, the log replays the
 * command.
 */

import type { EncodedChange, EncodedChunk } from "../rows/history.ts";
import { metaKey, positionOfHistory, rowPrefixes } from "../rows/keys.ts";
import { addNumberedRow, encodeMeta, type StateMeta } from "../rows/meta.ts";
import type { Crc32 } from "../rows/record.ts";
import type { Row, RowChange, RowChanges } from "../rows/row.ts";

/** The first cluster version in which the state may have chunks above its revision. */
export const historyAheadClusterVersion = 14;

/** The rows of one atomic write, and the state's meta after it. */
export interface StateWrite {
  readonly rows: RowChanges;
  readonly meta: StateMeta;
}

/** A write that applies no entry. It is numbered like a batch, so that its loss is detected. */
export function numberedWrite(before: StateMeta, changes: readonly RowChange[], crc32: Crc32): StateWrite {
  const meta = { ...before, batch: before.batch + 1 };
  const rows = [...changes, { key: metaKey, value: encodeMeta(meta, crc32) }];
  addNumberedRow(rows, meta.batch, meta.appliedIndex, crc32);
  return { rows, meta };
}

/** Whether the row is a chunk above the revision, or an index row that points into one. */
export function isAhead({ key, value }: Row, revision: number): boolean {
  if (key[0] === rowPrefixes.history) return positionOfHistory(key).revision > revision;
  return key[0] === rowPrefixes.historyIndex && positionOfHistory(value.subarray(8)).revision > revision;
}

export class HistoryAhead {
  /** Whether the stored state has the cluster version for it. */
  isAllowed = false;
  /** Whether all further chunks of the batch are written ahead. */
  isStarted = false;
  /** The state's meta after the writes so far. */
  meta: StateMeta;
  readonly #writes: StateWrite[];
  readonly #heldBytesMax: number;
  readonly #crc32: Crc32;
  #removedBytes = 0;
  #chunks: EncodedChunk[] = [];
  #chunkBytes = 0;

  /** Appends to `writes`, once the batch has removed `heldBytesMax` of records. */
  constructor(before: StateMeta, writes: StateWrite[], heldBytesMax: number, crc32: Crc32) {
    this.meta = before;
    this.#writes = writes;
    this.#heldBytesMax = heldBytesMax;
    this.#crc32 = crc32;
  }

  /** A record does not count if its successor is as large: the size of the entries bounds those. */
  onChange({ key, before, after, gap }: EncodedChange): void {
    if (before === null) return;
    this.#removedBytes += key.length + Math.max(0, before.length + (gap?.length ?? 0) - after.length);
  }

  add(chunk: EncodedChunk): void {
    this.#chunks.push(chunk);
    this.#chunkBytes += chunk.value.length;
  }

  /** A command with many changes calls this before each. If it returns true, the command must yield. */
  flushIfFull(): boolean {
    this.isStarted ||= this.isAllowed && this.#removedBytes >= this.#heldBytesMax;
    return this.#chunkBytes >= this.#heldBytesMax / 4 && this.flush();
  }

  /** Returns whether it has appended writes. */
  flush(): boolean {
    const chunks = this.#chunks;
    if (chunks.length === 0) return false;
    // LevelDB's binding frees its copy at once only if a write has mostly large rows. Chunks precede their index rows.
    for (const rows of [chunks, chunks.flatMap(({ indexRows }) => indexRows)]) {
      if (rows.length === 0) continue;
      const write = numberedWrite(this.meta, rows, this.#crc32);
      this.meta = write.meta;
      this.#writes.push(write);
    }
    this.#chunks = [];
    this.#chunkBytes = 0;
    return true;
  }
}
