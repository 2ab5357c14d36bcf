/**
 * @module
 * A key's record as stored in its current row, with a checksum over key and record.
 *
 * | bytes | |
 * |---|---|
 * | 0–3 | crc-32 of the key, then of all that follows |
 * | 4 | format version: 1, or since cluster version 7 for a key that expires 2 |
 * | 5 | 1: a value; 2: a tombstone (kept while the history still has the deletion) |
 * | 6–13 | createRevision; 0 when deleted |
 * | 14–21 | modRevision of the put or the deletion |
 * | 22–29 | version: puts since the key was created; 0 when deleted |
 * | 30–37 | format 1: leaseId, or 0 for none; format 2: expiresAt |
 * | 38– | the value |
 */

import { allocate } from "./bytes.ts";
import { type Crc32, checksumOfRow, joinChecksums } from "./gaps.ts";
import { leaseIdAt, putLeaseId, putUint32, putUint64, uint32At, uint64At } from "./keys.ts";
import type { LeaseId } from "./lease-id.ts";
import type { Gap, Row } from "./row.ts";

export type { Crc32 } from "./gaps.ts";

export interface KeyRecord {
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  /** Puts since the key was created, from 1. */
  readonly version: number;
  /** 0: none. */
  readonly leaseId: LeaseId;
  /** When the key is due for deletion, in milliseconds since 1970. A key with a lease has none. */
  readonly expiresAt?: number | undefined;
}

/** A record without its value, which can be read without reading a large value. */
export interface RecordHead extends Omit<KeyRecord, "value"> {
  readonly valueBytes: number;
}

/** A key and its record in a listing. */
export interface KeyItem extends Omit<KeyRecord, "value"> {
  readonly key: Uint8Array;
  /** Null if values were not requested. */
  readonly value: Uint8Array | null;
}

/** The record of an existing key. `hash` is its checksum, which the state hash sums. */
export interface ValueRecord extends KeyRecord {
  readonly kind: "value";
  readonly hash: number;
  /** The encoded record. */
  readonly row: Uint8Array;
}

/** The tombstone of a deleted key. */
export interface DeletedRecord {
  readonly kind: "deleted";
  readonly modRevision: number;
}

export type CurrentRecord = ValueRecord | DeletedRecord;

export interface EncodedRecord {
  readonly row: Uint8Array;
  readonly hash: number;
}

/** Thrown for a corrupt row, which must never be served. */
export class RecordFormatError extends Error {
  constructor(what: string) {
    super(`damaged row: ${what}`);
    this.name = "RecordFormatError";
  }
}

const formatVersions = { plain: 1, expiring: 2 } as const;
const kinds = { value: 1, deleted: 2 } as const;
export const recordHeaderBytes = 38;
const nothing = new Uint8Array(0);

export function encodeValue(key: Uint8Array, record: KeyRecord, crc32: Crc32): EncodedRecord {
  const row = allocate(recordHeaderBytes + record.value.length);
  row[4] = record.expiresAt === undefined ? formatVersions.plain : formatVersions.expiring;
  row[5] = kinds.value;
  putUint64(row, 6, record.createRevision);
  putUint64(row, 14, record.modRevision);
  putUint64(row, 22, record.version);
  if (record.expiresAt === undefined) putLeaseId(row, 30, record.leaseId);
  else putUint64(row, 30, record.expiresAt);
  row.set(record.value, recordHeaderBytes);
  return withChecksum(key, row, crc32);
}

export function encodeDeleted(key: Uint8Array, modRevision: number, crc32: Crc32): EncodedRecord {
  const row = allocate(recordHeaderBytes);
  row[4] = formatVersions.plain;
  row[5] = kinds.deleted;
  putUint64(row, 14, modRevision);
  return withChecksum(key, row, crc32);
}

/**
 * Verifies the row's checksum and decodes it. The value is a view of the row, and so is empty if there is a gap. Throws
 * `RecordFormatError`.
 */
export function decodeRecord(key: Uint8Array, row: Uint8Array, crc32: Crc32, gaps?: readonly Gap[]): CurrentRecord {
  verifyRecord(key, row, crc32, gaps);
  return recordOfRow(row);
}

/** Verifies a row that may have a gap. Undefined for a tombstone or a missing row. Throws `RecordFormatError`. */
export function decodeHead(key: Uint8Array, row: Row | undefined, crc32: Crc32): RecordHead | undefined {
  return row && headOfRecord(decodeRecord(key, row.value, crc32, row.gaps), row.gaps?.[0]?.length);
}

/** Undefined for a tombstone. `gapBytes` is the size of the value, if the record was read without it. */
export function headOfRecord(record: CurrentRecord | null, gapBytes?: number): RecordHead | undefined {
  if (record?.kind !== "value") return undefined;
  const { createRevision, modRevision, version, leaseId, expiresAt, value } = record;
  return { createRevision, modRevision, version, leaseId, expiresAt, valueBytes: gapBytes ?? value.length };
}

/** Throws `RecordFormatError` unless the row's checksum, format and kind are valid. */
export function verifyRecord(key: Uint8Array, row: Uint8Array, crc32: Crc32, gaps?: readonly Gap[]): void {
  if (row.length < recordHeaderBytes) throw new RecordFormatError(`a record of ${row.length} bytes`);
  if (hashOfRow(row) !== checksumOfRow(key, row, crc32, gaps))
    throw new RecordFormatError("the checksum of a record is wrong");
  if (row[4] !== formatVersions.plain && row[4] !== formatVersions.expiring)
    throw new RecordFormatError(`a record of format ${row[4] ?? 0}`);
  if (row[5] !== kinds.value && !isDeletedRow(row)) throw new RecordFormatError(`a record of kind ${row[5] ?? 0}`);
}

/** The row must be verified or encoded by this process. The value is a view of it. */
export function recordOfRow(row: Uint8Array): CurrentRecord {
  const modRevision = modRevisionOfRow(row);
  if (isDeletedRow(row)) return { kind: "deleted", modRevision };
  const record: ValueRecord = {
    kind: "value",
    hash: hashOfRow(row),
    createRevision: uint64At(row, 6),
    modRevision,
    version: uint64At(row, 22),
    leaseId: leaseIdOfRow(row),
    value: row.length === recordHeaderBytes ? nothing : row.subarray(recordHeaderBytes),
    row,
  };
  const expiresAt = expiresAtOfRow(row);
  return expiresAt === undefined ? record : { ...record, expiresAt };
}

/** The row must be verified or encoded by this process. */
export function isDeletedRow(row: Uint8Array): boolean {
  return row[5] === kinds.deleted;
}

/** The row must be verified or encoded by this process. */
export function modRevisionOfRow(row: Uint8Array): number {
  return uint64At(row, 14);
}

/** The row's checksum. The row must be verified or encoded by this process. */
export function hashOfRow(row: Uint8Array): number {
  return uint32At(row, 0);
}

/** The CRC-32 of the value alone, without reading it. It follows from the row's, so it is wrong if the row is damaged. */
export function checksumOfValue(key: Uint8Array, row: Uint8Array, crc32: Crc32): number {
  const header = checksumOfRow(key, row.subarray(0, recordHeaderBytes), crc32);
  return joinChecksums(header, hashOfRow(row), row.length - recordHeaderBytes);
}

/** The row must be verified or encoded by this process. */
export function leaseIdOfRow(row: Uint8Array): LeaseId {
  return row[4] === formatVersions.plain ? leaseIdAt(row, 30) : 0;
}

/** The row must be verified or encoded by this process. */
export function expiresAtOfRow(row: Uint8Array): number | undefined {
  return row[4] === formatVersions.expiring ? uint64At(row, 30) : undefined;
}

function withChecksum(key: Uint8Array, row: Uint8Array, crc32: Crc32): EncodedRecord {
  const hash = checksumOfRow(key, row, crc32);
  putUint32(row, 0, hash);
  return { row, hash };
}
