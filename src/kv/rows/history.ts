/**
 * @module
 * The history: all changes in revision order, stored in chunks. Each change has the new record and the one it replaced.
 *
 * Because a change holds both, the current rows and the remaining chunks can serve every read from `historyFrom` on. A
 * key's record at revision q is the one that its first change above q replaced, or else its current record. A watcher
 * from q sees the changes above q. So dropping a chunk only deletes one row, and nothing must be saved from it first.
 *
 * Chunk layout: crc-32 of the row key and of all that follows (4 bytes); format version (1); number of changes (4);
 * number of deletions among them (4); cluster time of the batch (8); revision of the last change (8). Then, per change:
 * the lengths of key, new record and old record (4 each), followed by those three. The row key holds the position of
 * the first change.
 */

import { allocate } from "./bytes.ts";
import {
  type ChangePosition,
  historyKey,
  positionOfHistory,
  putUint32,
  putUint64,
  uint32At,
  uint64At,
} from "./keys.ts";
import {
  type Crc32,
  type CurrentRecord,
  decodeRecord,
  isDeletedRow,
  modRevisionOfRow,
  RecordFormatError,
} from "./record.ts";

/** One key's change, as encoded rows. `before` is null if the key had no row. */
export interface Change {
  readonly key: Uint8Array;
  readonly after: Uint8Array;
  readonly before: Uint8Array | null;
}

/** One key's change, verified. */
export interface DecodedChange extends ChangePosition {
  readonly key: Uint8Array;
  readonly after: CurrentRecord;
  readonly before: CurrentRecord | null;
}

/** The facts needed to drop a chunk. */
export interface ChunkSummary {
  /** Cluster time of the batch that wrote it, in milliseconds. */
  readonly time: number;
  readonly lastRevision: number;
  readonly deletions: readonly { readonly key: Uint8Array; readonly revision: number }[];
  /** Bytes of the records that these deletions have replaced. */
  readonly deletedBytes: number;
}

export interface Chunk {
  /** Cluster time of the batch that wrote it, in milliseconds. */
  readonly time: number;
  readonly changes: readonly DecodedChange[];
}

/** A chunk is closed once it has this many bytes; one change may exceed it. */
export const chunkBytesTarget = 65_536;

const formatVersion = 1;
const chunkHeaderBytes = 29;
const changeHeaderBytes = 12;

export function changeBytes(change: Change): number {
  return changeHeaderBytes + change.key.length + change.after.length + (change.before?.length ?? 0);
}

export interface ChunkRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** `first` is the position of the first of `changes`, which follow each other without a gap. */
export function encodeChunk(first: ChangePosition, changes: readonly Change[], time: number, crc32: Crc32): ChunkRow {
  const bytes = changes.reduce((total, change) => total + changeBytes(change), chunkHeaderBytes);
  const value = allocate(bytes);
  value[4] = formatVersion;
  putUint32(value, 5, changes.length);
  putUint32(value, 9, changes.filter((change) => isDeletedRow(change.after)).length);
  putUint64(value, 13, time);
  const last = changes.at(-1);
  if (last !== undefined) putUint64(value, 21, modRevisionOfRow(last.after));
  let offset = chunkHeaderBytes;
  for (const { key, after, before } of changes) {
    putUint32(value, offset, key.length);
    putUint32(value, offset + 4, after.length);
    putUint32(value, offset + 8, before?.length ?? 0);
    offset += changeHeaderBytes;
    value.set(key, offset);
    offset += key.length;
    value.set(after, offset);
    offset += after.length;
    if (before === null) continue;
    value.set(before, offset);
    offset += before.length;
  }
  const rowKey = historyKey(first);
  putUint32(value, 0, crc32(value.subarray(4), crc32(rowKey)));
  return { key: rowKey, value };
}

/** Verifies the chunk, and every record in it. Bytes in the result are views of `row`. Throws `RecordFormatError`. */
export function decodeChunk(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): Chunk {
  verifyChunk(rowKey, row, crc32);
  const changes: DecodedChange[] = [];
  for (const change of changesOfChunk(rowKey, row)) changes.push(decodeChange(change, crc32));
  return { time: uint64At(row, 13), changes };
}

/** Throws `RecordFormatError` unless the chunk's checksum and format version are valid. */
export function verifyChunk(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): void {
  if (row.length < chunkHeaderBytes || uint32At(row, 0) !== crc32(row.subarray(4), crc32(rowKey)))
    throw new RecordFormatError("the checksum of a chunk of history is wrong");
  if (row[4] !== formatVersion) throw new RecordFormatError(`a chunk of format ${row[4] ?? 0}`);
}

/** A change in a verified chunk, with its records still encoded. */
export interface StoredChange extends Change, ChangePosition {}

/** The changes of a verified chunk, in order. Bytes in them are views of `row`. */
export function* changesOfChunk(rowKey: Uint8Array, row: Uint8Array): Generator<StoredChange> {
  let offset = chunkHeaderBytes;
  let { revision, ordinal } = positionOfHistory(rowKey);
  for (let remaining = uint32At(row, 5), isFirst = true; remaining > 0; remaining--, isFirst = false) {
    const [keyEnd, afterEnd, end] = endsOf(row, offset);
    const after = row.subarray(keyEnd, afterEnd);
    const modRevision = modRevisionOfRow(after);
    if (!isFirst) ordinal = modRevision === revision ? ordinal + 1 : 0;
    revision = modRevision;
    const key = row.subarray(offset + changeHeaderBytes, keyEnd);
    yield { revision, ordinal, key, after, before: end === afterEnd ? null : row.subarray(afterEnd, end) };
    offset = end;
  }
  if (offset !== row.length) throw new RecordFormatError("a chunk of history has bytes left over");
}

/** Throws `RecordFormatError` when a record does not verify. */
export function decodeChange({ revision, ordinal, key, after, before }: StoredChange, crc32: Crc32): DecodedChange {
  return {
    revision,
    ordinal,
    key,
    after: decodeRecord(key, after, crc32),
    before: before === null ? null : decodeRecord(key, before, crc32),
  };
}

/** The revision of the last change of a verified chunk. */
export function lastRevisionOfChunk(row: Uint8Array): number {
  return uint64At(row, 21);
}

/** Verifies the chunk, and reads its changes only if some are deletions. Throws `RecordFormatError`. */
export function summarizeChunk(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): ChunkSummary {
  verifyChunk(rowKey, row, crc32);
  const deletions: { key: Uint8Array; revision: number }[] = [];
  let deletedBytes = 0;
  let offset = chunkHeaderBytes;
  for (let remaining = uint32At(row, 9); remaining > 0; ) {
    const [keyEnd, afterEnd, end] = endsOf(row, offset);
    const after = row.subarray(keyEnd, afterEnd);
    if (isDeletedRow(after)) {
      deletions.push({ key: row.subarray(offset + changeHeaderBytes, keyEnd), revision: modRevisionOfRow(after) });
      deletedBytes += end - afterEnd;
      remaining--;
    }
    offset = end;
  }
  return { time: uint64At(row, 13), lastRevision: uint64At(row, 21), deletions, deletedBytes };
}

function endsOf(row: Uint8Array, offset: number): readonly [keyEnd: number, afterEnd: number, end: number] {
  const keyEnd = offset + changeHeaderBytes + uint32At(row, offset);
  const afterEnd = keyEnd + uint32At(row, offset + 4);
  return [keyEnd, afterEnd, afterEnd + uint32At(row, offset + 8)];
}
