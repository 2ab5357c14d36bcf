/**
 * @module
 * When a lease is due. The only clock is the entries' timestamps.
 *
 * Below cluster version 12, each new leader restarts every time to live. From that version on, a lease keeps its
 * remaining time, and a new leader leaves it a minimum, because clients could not renew it without a leader.
 *
 * The entry that raises the version records the last restart in a row, so every lease keeps the deadline that it has
 * then. Row layout: crc-32 of the row key and of the time (4 bytes); the cluster time of that restart (8).
 */

import { allocate } from "../rows/bytes.ts";
import { lastRestartKey, putUint32, putUint64, uint32At, uint64At } from "../rows/keys.ts";
import { type Crc32, RecordFormatError } from "../rows/record.ts";
import type { Row } from "../rows/row.ts";

/** What a new leader leaves a lease at least, unless its time to live is shorter. */
const leftMsMin = { keyTtl: 2_000, other: 300_000 } as const;
const rowBytes = 12;

export interface LeaseTimes {
  readonly ttlMs: number;
  /** Granted by a put for that one key, and removed with the key. */
  readonly implicit: boolean;
  /** The cluster time of the grant, or of the last renewal. */
  readonly renewedTime: number;
  /** The number of renewals. */
  readonly renewal: number;
}

/** The cluster times that extend leases. */
export interface LeaseClock {
  /** The time of the first entry in the current term. */
  readonly termStartTime: number;
  /** The start of the last term that restarted all leases. Null while every term does. */
  readonly lastRestartTime: number | null;
}

/** Whether the lease is a key's own `ttl`, which no client keeps alive. */
export function isKeyTtl({ implicit, renewal }: Pick<LeaseTimes, "implicit" | "renewal">): boolean {
  return implicit && renewal === 0;
}

/** The cluster time from which the lease may expire. */
export function dueTimeOf(lease: LeaseTimes, { termStartTime, lastRestartTime }: LeaseClock): number {
  const { renewedTime, ttlMs } = lease;
  const endTime = Math.max(renewedTime, lastRestartTime ?? termStartTime) + ttlMs;
  const leftMs = Math.min(ttlMs, isKeyTtl(lease) ? leftMsMin.keyTtl : leftMsMin.other);
  return Math.max(endTime, termStartTime + leftMs);
}

export function lastRestartRow(time: number, crc32: Crc32): Row {
  const value = allocate(rowBytes);
  putUint64(value, 4, time);
  putUint32(value, 0, crc32(value.subarray(4), crc32(lastRestartKey)));
  return { key: lastRestartKey, value };
}

/** Null without a row. Throws `RecordFormatError` when the row does not verify. */
export function decodeLastRestart(row: Uint8Array | undefined, crc32: Crc32): number | null {
  if (row === undefined) return null;
  if (row.length !== rowBytes || uint32At(row, 0) !== crc32(row.subarray(4), crc32(lastRestartKey)))
    throw new RecordFormatError("the checksum of the leases' last restart is wrong");
  return uint64At(row, 4);
}
