/**
 * @module
 * Fuzz targets: parsers of on-disk formats, all protected by checksums.
 */

import { crc32 } from "node:zlib";
import { encode } from "../../../src/base/cbor/codec.ts";
import { decodeLease, encodeLease } from "../../../src/kv/machine/lease.ts";
import { resultToWire } from "../../../src/kv/result.ts";
import { encodeChunk } from "../../../src/kv/rows/history.ts";
import { leaseKey } from "../../../src/kv/rows/keys.ts";
import { decodeBatchRow, decodeMeta, emptyMeta, encodeBatchRow, encodeMeta } from "../../../src/kv/rows/meta.ts";
import { decodeRecord, encodeDeleted, encodeValue } from "../../../src/kv/rows/record.ts";
import { ChangesEncoder } from "../../../src/storage/backup/changes-format.ts";
import { BackupEncoder } from "../../../src/storage/backup/chunks.ts";
import { decodeIdempotency } from "../../../src/storage/backup/idempotency.ts";
import { findFault, firstLink, openRecord, sealRecord } from "../../../src/storage/log/record.ts";
import {
  decodeSegmentHead,
  encodeSegmentHead,
  measureSegmentHead,
  measureWrite,
  openWrite,
  sealWrite,
} from "../../../src/storage/log/segments/segment.ts";
import { SegmentLog } from "../../../src/storage/log/segments/segment-log.ts";
import { decodeSlot, encodeSlot } from "../../../src/storage/log/watermark/mark.ts";
import { restoredResult } from "../../../src/storage/snapshot/restored-result.ts";
import { decodeChunk } from "../../support/kv/decoded-chunk.ts";
import { append, commands, snapshotAt, texts } from "../../unit/storage/log/fixtures.ts";
import { MemoryLogFiles } from "../../unit/storage/log/memory-log-files.ts";
import { identity } from "../../unit/storage/log/watermark/fixtures.ts";
import { orRejected, rejected, type Target } from "./target.ts";

const key = Buffer.from("key");
const record = { createRevision: 3, modRevision: 5, version: 2, leaseId: 128, value: Buffer.from("value") };
const rowErrors = ["RecordFormatError"];
const [after, before] = [encodeDeleted(key, 6, crc32).row, encodeValue(key, record, crc32).row];
const chunk = encodeChunk({ revision: 6, ordinal: 0 }, [{ key, after, before }], 1_000, crc32);
const largeRow = encodeValue(key, { ...record, value: Buffer.alloc(100) }, crc32).row;
const indexedChunk = encodeChunk({ revision: 6, ordinal: 0 }, [{ key, after, before: largeRow }], 1_000, crc32, 2);
const lease = { ttlMs: 5_000, implicit: true, renewedTime: 77, renewal: 2, keys: 1, bytes: 3 };

const savedResult = encode(
  resultToWire({ kind: "txn", succeeded: true, results: [{ kind: "get", item: { ...record, key, leaseId: 0 } }] }),
);
const idempotencyParts = [
  encode([[Buffer.alloc(16, 1), 7]]),
  encode([key, Buffer.from("other")].map((each) => [each, Buffer.alloc(16, 2), 5, savedResult, 1_000])),
];

const start = firstLink({ index: 7, term: 2, time: 10 });
const mark = Buffer.from("ba01020304050607", "hex");
const hardState = { currentTerm: 4, votedFor: "n2" };
const logStart = { link: start, snapshot: snapshotAt(7, 2) };
const position = 512;
const sealed = sealRecord(start, commands(3, 5));

const segment = "0000000000000001.segment";
const segmentSizes = { firstBytes: 4_096, bytesMax: 4_096 };

export const diskTargets: readonly Target[] = [
  {
    name: "records of the state",
    valid: [encodeValue(key, record, crc32).row, encodeDeleted(key, 6, crc32).row],
    read: (bytes) => orRejected(rowErrors, () => decodeRecord(key, bytes, crc32)),
    isSealed: true,
  },
  {
    name: "history of the state",
    valid: [chunk.value, indexedChunk.value],
    read: (bytes) => orRejected(rowErrors, () => decodeChunk(chunk.key, bytes, crc32)),
    isSealed: true,
  },
  {
    name: "leases of the state",
    valid: [encodeLease(leaseKey(128), lease, crc32)],
    read: (bytes) => orRejected(rowErrors, () => decodeLease(leaseKey(128), bytes, crc32)),
    isSealed: true,
  },
  {
    name: "where the state stands",
    valid: [encodeMeta({ ...emptyMeta, appliedIndex: 9, revision: 4 }, crc32)],
    read: (bytes) => orRejected(rowErrors, () => decodeMeta(bytes, crc32)),
    isSealed: true,
  },
  {
    name: "numbered rows of the state",
    valid: [encodeBatchRow(3, 99, crc32)],
    read: (bytes) => orRejected(rowErrors, () => decodeBatchRow(3, bytes, crc32)),
    isSealed: true,
  },
  {
    name: "the idempotency records of backups, behind their checksum",
    valid: [Buffer.concat(idempotencyParts)],
    read: (bytes) => {
      const tokenBytes = idempotencyParts[0]?.length;
      const saved = decodeIdempotency([bytes.subarray(0, tokenBytes), bytes.subarray(tokenBytes)]);
      return saved?.records.map(({ result }) => restoredResult(result, (revision) => revision + 100)) ?? rejected;
    },
  },
  {
    name: "the watermark",
    valid: [encodeSlot({ sequence: 8, mark: { last: { index: 7, term: 2 }, hardState }, identity })],
    read: (bytes) => decodeSlot(Buffer.from(bytes)) ?? rejected,
    isSealed: true,
  },
  {
    name: "heads of segments",
    valid: [encodeSegmentHead({ marker: mark, hardState, start: logStart, after: start, previousEnd: 4_000 })],
    read: (bytes) => {
      const whole = Buffer.from(bytes);
      const length = measureSegmentHead(whole);
      if (typeof length === "string" || length > whole.byteLength) return rejected;
      return decodeSegmentHead(whole.subarray(0, length)) ?? rejected;
    },
    isSealed: true,
  },
  {
    name: "writes of the log",
    valid: [
      sealWrite(mark, position, { hardState, start: logStart, after: start }, [sealed]).bytes,
      sealWrite(mark, position, null, [sealed, sealed]).bytes,
    ],
    read: (bytes) => {
      const whole = Buffer.from(bytes);
      const length = measureWrite(mark, position, whole);
      return length === null || length > whole.byteLength
        ? rejected
        : (openWrite(whole.subarray(0, length)) ?? rejected);
    },
    isSealed: true,
  },
  {
    name: "records of the log",
    valid: [sealed],
    read: (bytes) => {
      const whole = Buffer.from(bytes);
      return findFault(start, whole) === null ? openRecord(whole) : rejected;
    },
    isSealed: true,
  },
  // A torn last write is discarded, so every shorter log is valid too.
  { name: "segments of the log", valid: await growingSegment(), read: readSegment, isSealed: true },
];

async function growingSegment(): Promise<readonly Uint8Array[]> {
  const files = new MemoryLogFiles();
  const log = new SegmentLog(files, segmentSizes);
  await log.open();
  const stages: Uint8Array[] = [];
  for (const operation of [
    append(1, commands(1, 3), { currentTerm: 1, votedFor: "n1" }),
    append(4, commands(1, 2)),
    append(3, commands(2, 4), { currentTerm: 2, votedFor: null }),
    append(7, commands(2, 1)),
  ]) {
    await log.write([operation]);
    stages.push(Uint8Array.from(files.file(segment)));
  }
  const empty = Buffer.from(stages[0] ?? []);
  return [empty.fill(0, Number(measureSegmentHead(empty))), ...stages];
}

async function readSegment(bytes: Uint8Array): Promise<unknown> {
  const files = new MemoryLogFiles();
  files.files.set(segment, Buffer.from(bytes));
  const log = new SegmentLog(files, segmentSizes);
  try {
    const { logStart: link, last, hardState: held } = await log.open();
    const range = { from: link.index + 1, to: last.index + 1, bytesMax: 1e9 };
    return { held, last, entries: range.from < range.to ? texts(await log.read(range)) : [] };
  } catch (error) {
    const isDeclared = error instanceof Error && ["StorageError", "LostDataError", "StartError"].includes(error.name);
    if (isDeclared) return rejected;
    throw error;
  }
}

/** A complete backup with two keys, a lease and a cache group. */
export function sampleChanges(): Uint8Array {
  const encoder = new ChangesEncoder();
  return Buffer.concat([
    encoder.head({
      ...{ clusterId: "c1", revision: 9, time: "2026-01-01T00:00:00.000Z", appliedIndex: 12, keepsTtls: true },
      ...{ appliedTerm: 2, stateHash: 77, afterIndex: 4, afterRevision: 2 },
    }),
    encoder.keys([
      { key: Buffer.from("deleted"), value: null },
      { ...record, key },
      { ...record, key: Buffer.from("other"), leaseId: 0, expiresAt: 2 ** 40 },
    ]),
    encoder.leases([
      { leaseId: 128, ttlMs: 5_000, implicit: true, remainingMs: 70 },
      { leaseId: -1n, ttlMs: 5_000, implicit: false },
    ]),
    encoder.metadata([{ space: "caches", name: Buffer.from("group"), value: Buffer.from("settings") }]),
    encoder.end(),
  ]);
}

export function sampleBackup(): Uint8Array {
  const encoder = new BackupEncoder();
  const header = { clusterId: "c1", revision: 9, time: "2026-01-01T00:00:00.000Z", appliedIndex: 12 };
  const keys = [
    { ...record, key },
    { ...record, key: Buffer.from("other"), leaseId: 0 },
  ];
  const leases = [{ leaseId: 128, ttlMs: 5_000, implicit: false }];
  const settings = [{ space: "caches", name: Buffer.from("group"), value: Buffer.from("settings") }] as const;
  const blocks = [encoder.head(header), encoder.keys(keys), encoder.leases(leases), encoder.metadata(settings)];
  return Buffer.concat([...blocks, ...encoder.tail({ revoked: ["n4"], idempotency: idempotencyParts })]);
}
