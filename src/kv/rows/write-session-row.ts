/**
 * @module
 * The rows of write sessions (`write-session.ts`). Each starts with the crc-32 of its key and of all that follows (4
 * bytes) and the format version (1). Then:
 *
 * - Counters: the oldest queue number (8), the next one (8), the size of all rows (8).
 * - Session: the lowest awaited number (8), the end of its window (8), the size of its outcomes (8), the cluster time
 *   of its last write (8); then each unused number in the window, as an offset from the lowest (2).
 * - Outcome: the request hash (16), the store's revision after it (8), the encoded result.
 * - Queue: the session id.
 */

import { requestHashBytes, sessionIdBytes, sessionNumbersMax } from "../limits.ts";
import { readWhole, viewOf, writeWhole } from "./keys.ts";
import { type Crc32, RecordFormatError } from "./record.ts";

/** A session's state. Numbers below `awaited` are rejected, and none from `next` on was executed. */
export interface WriteSession {
  awaited: number;
  next: number;
  /** The numbers in [awaited, next) that were not executed, in order. */
  readonly missing: Set<number>;
  /** The size of its outcome rows. */
  outcomeBytes: number;
  /** Cluster time of its last write. */
  time: number;
}

export interface WriteSessionCounters {
  /** The queue holds the numbers [queueFrom, queueEnd), one per session. */
  queueFrom: number;
  queueEnd: number;
  /** The size of all session, outcome and queue rows. */
  bytes: number;
}

export interface OutcomeRow {
  readonly requestHash: Uint8Array;
  readonly revision: number;
  readonly result: Uint8Array;
}

const formatVersion = 1;
const headBytes = 5;
const sessionHeadBytes = headBytes + 32;
const outcomeHeadBytes = headBytes + requestHashBytes + 8;

/** The size of a session without its outcomes: its own row and its queue row. */
export function sessionBytesOf({ missing }: WriteSession): number {
  const own = 1 + sessionIdBytes + sessionHeadBytes + 2 * missing.size;
  const queued = 9 + headBytes + sessionIdBytes;
  return own + queued;
}

export function encodeWriteSession(rowKey: Uint8Array, session: WriteSession, crc32: Crc32): Uint8Array {
  const { awaited, next, missing, outcomeBytes, time } = session;
  const row = new Uint8Array(sessionHeadBytes + 2 * missing.size);
  const view = viewOf(row);
  writeWhole(view, headBytes, awaited);
  writeWhole(view, headBytes + 8, next);
  writeWhole(view, headBytes + 16, outcomeBytes);
  writeWhole(view, headBytes + 24, time);
  let at = sessionHeadBytes;
  for (const number of missing) {
    view.setUint16(at, number - awaited);
    at += 2;
  }
  return sealed(rowKey, row, crc32);
}

export function decodeWriteSession(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): WriteSession {
  const view = verified(rowKey, row, { bytesMin: sessionHeadBytes, crc32 });
  const awaited = readWhole(view, headBytes);
  const next = readWhole(view, headBytes + 8);
  if (!(awaited <= next && next <= awaited + sessionNumbersMax))
    throw new RecordFormatError(`a write session whose window is from ${awaited} to ${next}`);
  const missing = new Set<number>();
  for (let at = sessionHeadBytes; at < row.length; at += 2) missing.add(awaited + view.getUint16(at));
  return {
    awaited,
    next,
    missing,
    outcomeBytes: readWhole(view, headBytes + 16),
    time: readWhole(view, headBytes + 24),
  };
}

export function encodeCounters(rowKey: Uint8Array, counters: WriteSessionCounters, crc32: Crc32): Uint8Array {
  const row = new Uint8Array(headBytes + 24);
  const view = viewOf(row);
  writeWhole(view, headBytes, counters.queueFrom);
  writeWhole(view, headBytes + 8, counters.queueEnd);
  writeWhole(view, headBytes + 16, counters.bytes);
  return sealed(rowKey, row, crc32);
}

export function decodeCounters(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): WriteSessionCounters {
  const view = verified(rowKey, row, { bytesMin: headBytes + 24, crc32 });
  const [queueFrom, queueEnd, bytes] = [0, 8, 16].map((at) => readWhole(view, headBytes + at));
  return { queueFrom: queueFrom ?? 0, queueEnd: queueEnd ?? 0, bytes: bytes ?? 0 };
}

export function encodeOutcome(
  rowKey: Uint8Array,
  { requestHash, revision, result }: OutcomeRow,
  crc32: Crc32,
): Uint8Array {
  const row = new Uint8Array(outcomeHeadBytes + result.length);
  row.set(requestHash, headBytes);
  writeWhole(viewOf(row), headBytes + requestHashBytes, revision);
  row.set(result, outcomeHeadBytes);
  return sealed(rowKey, row, crc32);
}

export function decodeOutcome(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): OutcomeRow {
  const view = verified(rowKey, row, { bytesMin: outcomeHeadBytes, crc32 });
  return {
    requestHash: row.subarray(headBytes, headBytes + requestHashBytes),
    revision: readWhole(view, headBytes + requestHashBytes),
    result: row.subarray(outcomeHeadBytes),
  };
}

export function encodeQueued(rowKey: Uint8Array, sessionId: Uint8Array, crc32: Crc32): Uint8Array {
  const row = new Uint8Array(headBytes + sessionIdBytes);
  row.set(sessionId, headBytes);
  return sealed(rowKey, row, crc32);
}

/** The session's id. */
export function decodeQueued(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): Uint8Array {
  verified(rowKey, row, { bytesMin: headBytes + sessionIdBytes, crc32 });
  return row.subarray(headBytes);
}

function sealed(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): Uint8Array {
  row[4] = formatVersion;
  viewOf(row).setUint32(0, crc32(row.subarray(4), crc32(rowKey)));
  return row;
}

/** Throws `RecordFormatError` when the row does not verify. */
function verified(
  rowKey: Uint8Array,
  row: Uint8Array,
  { bytesMin, crc32 }: { readonly bytesMin: number; readonly crc32: Crc32 },
): DataView {
  const view = viewOf(row);
  if (row.length < bytesMin || view.getUint32(0) !== crc32(row.subarray(4), crc32(rowKey)))
    throw new RecordFormatError("the checksum of a write session's row is wrong");
  if (row[4] !== formatVersion) throw new RecordFormatError(`a write session of format ${row[4] ?? 0}`);
  return view;
}
