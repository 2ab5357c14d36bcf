/**
 * @module
 * The index of the keys that expire, ordered by time. It has one row for each current record with `expiresAt`.
 *
 * The row's value is the record's `modRevision` (8 bytes) and size (4), so that the leader can propose a deletion
 * without reading the record. It has no checksum, since the command checks the record itself.
 */

import { allocate } from "./bytes.ts";
import { putUint32, putUint64, rowPrefixes, uint32At, uint64At } from "./keys.ts";
import { modRevisionOfRow } from "./record.ts";
import type { Row } from "./row.ts";

export interface ExpiringKey {
  readonly key: Uint8Array;
  readonly expiresAt: number;
  readonly modRevision: number;
  /** The size of the key and its record. */
  readonly bytes: number;
}

/** Whether a read that leaves out the keys which expire by `expiredBy` omits this one. With 0, it omits none. */
export function isExpiredBy(expiresAt: number | undefined, expiredBy = 0): boolean {
  return expiredBy > 0 && expiresAt !== undefined && expiresAt <= expiredBy;
}

/** `key` may be empty, which sorts before the first key of that time. */
export function expiryKey(expiresAt: number, key: Uint8Array): Uint8Array {
  const rowKey = allocate(9 + key.length);
  rowKey[0] = rowPrefixes.expiry;
  putUint64(rowKey, 1, expiresAt);
  rowKey.set(key, 9);
  return rowKey;
}

/** `record` is the key's current row. */
export function encodeExpiryRow(key: Uint8Array, expiresAt: number, record: Uint8Array): Row {
  const value = allocate(12);
  putUint64(value, 0, modRevisionOfRow(record));
  putUint32(value, 8, record.length);
  return { key: expiryKey(expiresAt, key), value };
}

export function decodeExpiryRow(row: Row): ExpiringKey {
  const key = row.key.subarray(9);
  const bytes = key.length + uint32At(row.value, 8);
  return { key, expiresAt: uint64At(row.key, 1), modRevision: uint64At(row.value, 0), bytes };
}
