/**
 * @module
 * What LevelDB holds of a row whose large values lie in value files (docs/architecture/storage.md, "Large values").
 *
 * A *stub* replaces a current row or a history chunk. Layout: crc-32 of the row key and of all that follows (4 bytes);
 * 255, where records and chunks have their format version (1); number of pointers (4); the pointers; the row without
 * those values. A pointer is the value's offset in the row, its file, its offset there, its length and its crc-32 (4
 * each).
 *
 * Each value has one *owner row*, with the key of the stub that points to it. Its own key is `n`, 255, file (4) and
 * offset (4). That is among the numbered batch rows on purpose: snapshots leave these out.
 */

import { crc32 } from "node:zlib";
import { DamageError } from "../../../base/errors/balsa-error.ts";
import { allocate } from "../../../kv/rows/bytes.ts";
import { putUint32, rowPrefixes, uint32At } from "../../../kv/rows/keys.ts";
import type { Gap, Row, RowReader } from "../../../kv/rows/row.ts";

/** Where a value lies. */
export interface Place {
  readonly file: number;
  readonly offset: number;
  readonly length: number;
  readonly checksum: number;
}

export interface Pointer {
  /** The value's offset in the complete row. */
  readonly at: number;
  readonly place: Place;
}

export interface Stub {
  /** Ascending by `at`. */
  readonly pointers: readonly Pointer[];
  /** The row without the values. */
  readonly rest: Uint8Array;
}

const stubFormat = 0xff;
const headBytes = 9;
const pointerBytes = 20;
const ownerMark = 0xff;

export function mayHoldValues(rowKey: Uint8Array): boolean {
  return rowKey[0] === rowPrefixes.current || rowKey[0] === rowPrefixes.history;
}

export function isStub(rowKey: Uint8Array, stored: Uint8Array): boolean {
  return stored[4] === stubFormat && mayHoldValues(rowKey);
}

/** The stub of `row`, whose values at the pointers are stored. */
export function stubOf(row: Uint8Array, pointers: readonly Pointer[]): Stub {
  const rest = allocate(pointers.reduce((bytes, { place }) => bytes - place.length, row.length));
  let from = 0;
  let filled = 0;
  for (const { at, place } of pointers) {
    rest.set(row.subarray(from, at), filled);
    filled += at - from;
    from = at + place.length;
  }
  rest.set(row.subarray(from), filled);
  return { pointers, rest };
}

/** The complete row. `read` must fill its target or throw. */
export function rowOf({ pointers, rest }: Stub, read: (place: Place, target: Uint8Array) => void): Uint8Array {
  const row = Buffer.allocUnsafeSlow(pointers.reduce((bytes, { place }) => bytes + place.length, rest.length));
  let filled = 0;
  let taken = 0;
  for (const { at, place } of pointers) {
    row.set(rest.subarray(taken, taken + at - filled), filled);
    taken += at - filled;
    filled = at + place.length;
    read(place, row.subarray(at, filled));
  }
  row.set(rest.subarray(taken), filled);
  return row;
}

/** A stored row as a reader gets it who allows gaps. Reads no value. Throws `DamageError`. */
export function withGaps(stored: Row): Row {
  const { key, value } = stored;
  if (!isStub(key, value)) return stored;
  const { pointers, rest } = decodeStub(key, value);
  const gaps: Gap[] = [];
  let missing = 0;
  for (const { at, place } of pointers) {
    gaps.push({ at: at - missing, length: place.length, checksum: place.checksum });
    missing += place.length;
  }
  return { key, value: rest, gaps };
}

/** Like `withGaps`, for the row that `source` stores at the key. */
export function getWithGaps(source: RowReader, key: Uint8Array): Row | undefined {
  const value = source.get(key);
  return value && withGaps({ key, value });
}

export function encodeStub(rowKey: Uint8Array, { pointers, rest }: Stub): Uint8Array {
  const stored = allocate(headBytes + pointers.length * pointerBytes + rest.length);
  stored[4] = stubFormat;
  putUint32(stored, 5, pointers.length);
  let end = headBytes;
  for (const { at, place } of pointers) {
    putUint32(stored, end, at);
    putUint32(stored, end + 4, place.file);
    putUint32(stored, end + 8, place.offset);
    putUint32(stored, end + 12, place.length);
    putUint32(stored, end + 16, place.checksum);
    end += pointerBytes;
  }
  stored.set(rest, end);
  putUint32(stored, 0, crc32(stored.subarray(4), crc32(rowKey)));
  return stored;
}

/** Throws `DamageError`. */
export function decodeStub(rowKey: Uint8Array, stored: Uint8Array): Stub {
  if (uint32At(stored, 0) !== crc32(stored.subarray(4), crc32(rowKey)))
    throw new DamageError("the state holds a damaged row: the checksum of a pointer to a value is wrong");
  const pointers: Pointer[] = [];
  const end = headBytes + uint32At(stored, 5) * pointerBytes;
  for (let from = headBytes; from < end; from += pointerBytes) {
    const place = {
      file: uint32At(stored, from + 4),
      offset: uint32At(stored, from + 8),
      length: uint32At(stored, from + 12),
      checksum: uint32At(stored, from + 16),
    };
    pointers.push({ at: uint32At(stored, from), place });
  }
  return { pointers, rest: stored.subarray(end) };
}

export function ownerKey({ file, offset }: Pick<Place, "file" | "offset">): Uint8Array {
  const key = allocate(10);
  key[0] = rowPrefixes.batch;
  key[1] = ownerMark;
  putUint32(key, 2, file);
  putUint32(key, 6, offset);
  return key;
}

export function placeOfOwnerKey(key: Uint8Array): Pick<Place, "file" | "offset"> {
  return { file: uint32At(key, 2), offset: uint32At(key, 6) };
}

/** The range of all owner rows. No row has the key `from`. */
export const ownerRange: { readonly from: Uint8Array; readonly to: Uint8Array } = {
  from: Uint8Array.of(rowPrefixes.batch, ownerMark),
  to: Uint8Array.of(rowPrefixes.batch + 1),
};
