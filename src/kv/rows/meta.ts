/**
 * @module
 * The state's meta row, which is written atomically with every batch, and the numbered batch rows that reveal a lost
 * batch.
 *
 * State writes are not synced. After a power loss, LevelDB can open without error although writes in the middle are
 * missing. Each batch writes a row with its own number, and deletes the row from 262 144 batches earlier. So a missing
 * batch leaves a gap in the numbers. (At most two memtables are unsynced, of up to 16 MiB each in any release. The
 * smallest batch, which changes nothing, takes 130 bytes there: 100 for its rows, and 10 per row for LevelDB's lengths
 * and tag. So two memtables hold at most 258 111 batches. A test repeats this calculation.)
 */

import { allocate } from "./bytes.ts";
import { batchKey, putUint32, putUint64, uint32At, uint64At } from "./keys.ts";
import { type Crc32, RecordFormatError } from "./record.ts";
import type { RowChange } from "./row.ts";

export interface StateMeta {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  /** Cluster time of the last applied entry, in milliseconds. */
  readonly time: number;
  /** The store's revision: +1 for each command that changed keys. */
  readonly revision: number;
  /** The sum of the hashes of all current records except tombstones, modulo 2^48. Independent of the order of puts. */
  readonly stateHash: number;
  /** The number of the last batch, from 1. It counts local writes, so it differs between nodes. */
  readonly batch: number;
  /** The size of the history chunks on this node, counting the records that they omit. */
  readonly historyBytes: number;
  /** This node's history has every change above this revision. At most `compactedRevision`. */
  readonly historyFrom: number;
  /** The oldest readable revision. Set by commands, so it is the same on every node. */
  readonly compactedRevision: number;
  /** The cluster time of the first entry in the last applied entry's term. */
  readonly termStartTime: number;
  readonly leases: number;
  /** The number of the oldest idempotency record. */
  readonly idempotencyFrom: number;
  /** The number of the next one. */
  readonly idempotencyEnd: number;
  /** The size of all their record rows and queue rows. */
  readonly idempotencyBytes: number;
}

export const emptyMeta: StateMeta = {
  appliedIndex: 0,
  appliedTerm: 0,
  time: 0,
  revision: 0,
  stateHash: 0,
  batch: 0,
  historyBytes: 0,
  historyFrom: 0,
  compactedRevision: 0,
  termStartTime: 0,
  leases: 0,
  idempotencyFrom: 1,
  idempotencyEnd: 1,
  idempotencyBytes: 0,
};

/** The number of batch rows that are retained. */
export const batchRowsKept = 262_144;

const formatVersion = 2;
const fields = [
  "appliedIndex",
  "appliedTerm",
  "time",
  "revision",
  "stateHash",
  "batch",
  "historyBytes",
  "historyFrom",
  "compactedRevision",
  "termStartTime",
  "leases",
  "idempotencyFrom",
  "idempotencyEnd",
  "idempotencyBytes",
] as const satisfies readonly (keyof StateMeta)[];
const rowBytes = 5 + fields.length * 8;
const hashModulus = 2 ** 48;

export function encodeMeta(meta: StateMeta, crc32: Crc32): Uint8Array {
  const row = allocate(rowBytes);
  row[4] = formatVersion;
  let offset = 5;
  for (const field of fields) {
    putUint64(row, offset, meta[field]);
    offset += 8;
  }
  putUint32(row, 0, crc32(row.subarray(4)));
  return row;
}

/** Throws `RecordFormatError` when the row does not verify. */
export function decodeMeta(row: Uint8Array, crc32: Crc32): StateMeta {
  if (row.length < 5 || uint32At(row, 0) !== crc32(row.subarray(4)))
    throw new RecordFormatError("the checksum of the row that says where the state stands is wrong");
  if (row[4] !== formatVersion || row.length !== rowBytes)
    throw new RecordFormatError(`a state of format ${row[4] ?? 0}, this version knows ${formatVersion}`);
  const meta = { ...emptyMeta };
  for (const [position, field] of fields.entries()) meta[field] = uint64At(row, 5 + position * 8);
  return meta;
}

/** Encodes a batch row: the batch's applied index, and a checksum that covers its number. */
export function encodeBatchRow(batch: number, appliedIndex: number, crc32: Crc32): Uint8Array {
  const row = allocate(12);
  putUint64(row, 4, appliedIndex);
  putUint32(row, 0, crc32(row.subarray(4), crc32(batchKey(batch))));
  return row;
}

/** Adds the batch's numbered row to `rows`, and deletes the one that falls out of the retained range. */
export function addNumberedRow(rows: RowChange[], batch: number, appliedIndex: number, crc32: Crc32): void {
  rows.push({ key: batchKey(batch), value: encodeBatchRow(batch, appliedIndex, crc32) });
  if (batch > batchRowsKept) rows.push({ key: batchKey(batch - batchRowsKept), value: null });
}

/** The index applied by that batch. Throws `RecordFormatError` when the row does not verify. */
export function decodeBatchRow(batch: number, row: Uint8Array, crc32: Crc32): number {
  if (row.length !== 12 || uint32At(row, 0) !== crc32(row.subarray(4), crc32(batchKey(batch))))
    throw new RecordFormatError(`the checksum of the row of batch ${batch} is wrong`);
  return uint64At(row, 4);
}

/** The state hash after one record has replaced another. 0 means no record. */
export function exchangeHash(stateHash: number, removed: number, added: number): number {
  return (stateHash - removed + added + hashModulus) % hashModulus;
}
