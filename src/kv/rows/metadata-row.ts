/**
 * @module
 * The rows of cluster metadata (`metadata.ts`). Each starts with the crc-32 of its key and of all that follows (4
 * bytes) and the format version (1).
 *
 * An item's row continues with the log index of the command that last put it (8), and its value. A space's row
 * continues with the total size of its names and values (8), then for each item in name order the name's length (2) and
 * the name.
 */

import { joinWithLengths, splitByLengths } from "./bytes.ts";
import { putUint32, putUint64, uint32At, uint64At } from "./keys.ts";
import { type Crc32, RecordFormatError } from "./record.ts";

export interface MetadataRow {
  readonly value: Uint8Array;
  readonly index: number;
}

export interface MetadataNames {
  /** Sorted. */
  readonly names: readonly Uint8Array[];
  /** The total size of all names and values. */
  readonly bytes: number;
}

const formatVersion = 1;
const headerBytes = 13;

export function encodeMetadataItem(rowKey: Uint8Array, { value, index }: MetadataRow, crc32: Crc32): Uint8Array {
  const row = new Uint8Array(headerBytes + value.length);
  putUint64(row, 5, index);
  row.set(value, headerBytes);
  return withChecksum(rowKey, row, crc32);
}

export function decodeMetadataItem(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): MetadataRow {
  verify(rowKey, row, crc32);
  return { value: row.subarray(headerBytes), index: uint64At(row, 5) };
}

export function encodeNames(rowKey: Uint8Array, { names, bytes }: MetadataNames, crc32: Crc32): Uint8Array {
  const row = joinWithLengths(names, headerBytes);
  putUint64(row, 5, bytes);
  return withChecksum(rowKey, row, crc32);
}

export function decodeNames(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): MetadataNames {
  verify(rowKey, row, crc32);
  return { names: splitByLengths(row, headerBytes), bytes: uint64At(row, 5) };
}

function withChecksum(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): Uint8Array {
  row[4] = formatVersion;
  putUint32(row, 0, crc32(row.subarray(4), crc32(rowKey)));
  return row;
}

/** Throws `RecordFormatError` when the row does not verify. */
function verify(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): void {
  if (row.length < headerBytes || uint32At(row, 0) !== crc32(row.subarray(4), crc32(rowKey)))
    throw new RecordFormatError("the checksum of a metadata item is wrong");
  if (row[4] !== formatVersion) throw new RecordFormatError(`a metadata item of format ${row[4] ?? 0}`);
}
