/**
 * @module
 * Idempotency records: the saved results of commands with an idempotency key, so that a retry gets the same response
 * and is not executed again (§8, dissertation §6.3).
 *
 * Record layout: crc-32 of the row key and of all that follows (4 bytes); format version (1); request hash (16); record
 * number (8); the store's revision after the command (8); the encoded result. The expiry queue has one row per record
 * number: crc-32 as before (4), cluster time of the command (8), idempotency key.
 *
 * Each new record removes a few that are old enough, in order of their numbers, so expiry depends only on the log. At
 * the size limit, new records are rejected and none expires early.
 */

import type { Idempotency } from "../command.ts";
import { type MachineLimits, requestHashBytes } from "../limits.ts";
import { type Result, resultFromWire, resultToWire } from "../result.ts";
import {
  compareBytes,
  idempotencyQueueKey,
  idempotencyRecordKey,
  putUint32,
  putUint64,
  uint32At,
  uint64At,
} from "../rows/keys.ts";
import type { StateMeta } from "../rows/meta.ts";
import { type Crc32, RecordFormatError } from "../rows/record.ts";
import type { Row } from "../rows/row.ts";
import type { StagedRows } from "../rows/staged-rows.ts";

/** Encodes and decodes the wire form of results. Must produce the same bytes on every node. */
export interface ResultCodec {
  encode(value: unknown): Uint8Array;
  decode(bytes: Uint8Array): unknown;
}

export type IdempotencyCounters = Pick<StateMeta, "idempotencyFrom" | "idempotencyEnd" | "idempotencyBytes">;

export interface SavedResult {
  readonly result: Result;
  readonly revision: number;
}

/** The content of a record's two rows, except for its number. */
export interface IdempotencyRecord extends Pick<Idempotency, "key" | "requestHash"> {
  /** The store's revision after the command. */
  readonly revision: number;
  /** As from `encodeSavedResult`. */
  readonly result: Uint8Array;
  /** The cluster time of the command. */
  readonly time: number;
}

/** Saves the results of commands that may be retried. */
export interface ResultStore<Repeatable extends Idempotency> {
  /** The command's first result, or why it must not run; undefined if it should run. */
  find(command: Repeatable, time: number): SavedResult | "mismatch" | "forgotten" | undefined;
  /** Whether there is capacity for this command's result. Called only for a command that is about to run. */
  admit(command: Repeatable, time: number): boolean;
  save(command: Repeatable, executed: SavedResult, time: number): void;
}

const formatVersion = 1;
const headerBytes = 5 + requestHashBytes + 16;
const queueKeyBytes = 9;
const queueHeaderBytes = 12;
/** Old records removed per new one. More are removed only if there is no capacity otherwise. */
const expiredPerCommand = 4;
const expiredPerCommandMax = 64;

export class IdempotencyTable implements ResultStore<Idempotency> {
  readonly #rows: StagedRows;
  readonly #crc32: Crc32;
  readonly #codec: ResultCodec;
  readonly #limits: MachineLimits;
  #from: number;
  #end: number;
  #bytes: number;

  constructor(
    rows: StagedRows,
    counters: IdempotencyCounters,
    { crc32, codec, limits }: { readonly crc32: Crc32; readonly codec: ResultCodec; readonly limits: MachineLimits },
  ) {
    this.#rows = rows;
    this.#crc32 = crc32;
    this.#codec = codec;
    this.#limits = limits;
    this.#from = counters.idempotencyFrom;
    this.#end = counters.idempotencyEnd;
    this.#bytes = counters.idempotencyBytes;
  }

  get counters(): IdempotencyCounters {
    return { idempotencyFrom: this.#from, idempotencyEnd: this.#end, idempotencyBytes: this.#bytes };
  }

  /** The first result for this key; "mismatch" if the key was used for another request. */
  find({ key, requestHash }: Idempotency): SavedResult | "mismatch" | undefined {
    const rowKey = idempotencyRecordKey(key);
    const row = this.#rows.get(rowKey);
    if (row === undefined) return undefined;
    const saved = decodeRecordRow(rowKey, row, this.#crc32);
    if (compareBytes(saved.requestHash, requestHash) !== 0) return "mismatch";
    const wire = this.#codec.decode(saved.result);
    if (!Array.isArray(wire)) throw new RecordFormatError("an idempotency record without a result");
    return { result: resultFromWire(wire), revision: saved.revision };
  }

  /** Expires old records. The last record admitted may exceed the limit. */
  admit(_command: Idempotency, time: number): boolean {
    this.#expire(time);
    return this.#hasCapacity();
  }

  #expire(time: number): void {
    for (let expired = 0; expired < expiredPerCommandMax && this.#from < this.#end; expired++) {
      if (expired >= expiredPerCommand && this.#hasCapacity()) return;
      const queueKey = idempotencyQueueKey(this.#from);
      const queued = this.#rows.get(queueKey);
      if (queued === undefined) throw new RecordFormatError(`idempotency record ${this.#from} is not in the queue`);
      const oldest = decodeQueueRow(queueKey, queued, this.#crc32);
      if (oldest.time > time - this.#limits.sessionAgeMin) return;
      const rowKey = idempotencyRecordKey(oldest.key);
      const row = this.#rows.get(rowKey);
      if (row === undefined) throw new RecordFormatError(`idempotency record ${this.#from} is not there`);
      this.#bytes -= bytesOf(rowKey, row) + bytesOf(queueKey, queued);
      this.#rows.set(rowKey, null);
      this.#rows.set(queueKey, null);
      this.#from++;
    }
  }

  #hasCapacity(): boolean {
    return this.#bytes < this.#limits.idempotencyBytesMax;
  }

  save({ key, requestHash }: Idempotency, { result, revision }: SavedResult, time: number): void {
    const bytes = encodeSavedResult(result, this.#codec, this.#limits.sessionResultBytesMax);
    for (const row of rowsOfRecord(this.#end++, { key, requestHash, revision, result: bytes, time }, this.#crc32)) {
      this.#rows.set(row.key, row.value);
      this.#bytes += bytesOf(row.key, row.value);
    }
  }
}

/** The record's own row, and its row in the expiry queue. */
export function rowsOfRecord(number: number, record: IdempotencyRecord, crc32: Crc32): readonly Row[] {
  const { key, requestHash, revision, result, time } = record;
  const rowKey = idempotencyRecordKey(key);
  const row = new Uint8Array(headerBytes + result.length);
  row[4] = formatVersion;
  row.set(requestHash, 5);
  putUint64(row, 5 + requestHashBytes, number);
  putUint64(row, 13 + requestHashBytes, revision);
  row.set(result, headerBytes);
  putUint32(row, 0, crc32(row.subarray(4), crc32(rowKey)));
  const queueKey = idempotencyQueueKey(number);
  const queued = new Uint8Array(queueHeaderBytes + key.length);
  putUint64(queued, 4, time);
  queued.set(key, queueHeaderBytes);
  putUint32(queued, 0, crc32(queued.subarray(4), crc32(queueKey)));
  return [
    { key: rowKey, value: row },
    { key: queueKey, value: queued },
  ];
}

/** What the record adds to `idempotencyBytes`: its two rows, with their keys. */
export function measureRecord({ key, result }: Pick<IdempotencyRecord, "key" | "result">): number {
  return 1 + key.length + headerBytes + result.length + (queueKeyBytes + queueHeaderBytes + key.length);
}

/** Throws `RecordFormatError` when the row does not verify. */
export function decodeRecordRow(
  rowKey: Uint8Array,
  row: Uint8Array,
  crc32: Crc32,
): Pick<IdempotencyRecord, "requestHash" | "revision" | "result"> & { readonly number: number } {
  verify(rowKey, row, headerBytes, crc32);
  if (row[4] !== formatVersion) throw new RecordFormatError(`an idempotency record of format ${row[4] ?? 0}`);
  return {
    requestHash: row.subarray(5, 5 + requestHashBytes),
    number: uint64At(row, 5 + requestHashBytes),
    revision: uint64At(row, 13 + requestHashBytes),
    result: row.subarray(headerBytes),
  };
}

/** Throws `RecordFormatError` when the row does not verify. */
export function decodeQueueRow(
  queueKey: Uint8Array,
  row: Uint8Array,
  crc32: Crc32,
): Pick<IdempotencyRecord, "key" | "time"> {
  verify(queueKey, row, queueHeaderBytes, crc32);
  return { key: row.subarray(queueHeaderBytes), time: uint64At(row, 4) };
}

function verify(rowKey: Uint8Array, row: Uint8Array, bytesMin: number, crc32: Crc32): void {
  if (row.length < bytesMin || uint32At(row, 0) !== crc32(row.subarray(4), crc32(rowKey)))
    throw new RecordFormatError("the checksum of an idempotency record is wrong");
}

/** Encodes a result for saving. Only transactions and takes return stored data; every other result is small. */
export function encodeSavedResult(result: Result, codec: ResultCodec, bytesMax: number): Uint8Array {
  // The worker sends the take again under a new request id, and finds the items in its slots.
  if (result.kind === "taken") return codec.encode(resultToWire({ ...result, end: "bound", nextTime: 0, items: [] }));
  const bytes = codec.encode(resultToWire(result));
  if (result.kind !== "txn" || bytes.length <= bytesMax) return bytes;
  return codec.encode(resultToWire({ ...result, results: null }));
}

function bytesOf(key: Uint8Array, value: Uint8Array): number {
  return key.length + value.length;
}
