/**
 * @module
 * The format of a backup file: all keys and leases of a store at one revision.
 *
 * | part | |
 * |---|---|
 * | first line | `balsa backup 6`; the number is the format version |
 * | second line | a JSON object, the fields of `BackupHeader` |
 * | blocks | kind (1 byte), length of the payload (4), crc-32 of kind and payload (4), payload in CBOR |
 *
 * | kind of block | payload |
 * |---|---|
 * | `k` | a list of keys, ascending: `[key, value, createRevision, modRevision, version, lease]`; lease 0: none |
 * | | a key that expires has a seventh item: the time, in milliseconds since 1970 |
 * | `l` | a list of leases, ascending, after all keys: `[lease, time to live in ms, whether it was granted with a put]`
 * |
 * | | with `keepsTtls`, a key's own `ttl` that was never renewed has a fourth item: the remaining time in ms |
 * | `s` | cluster metadata, after all leases: `[kind, name, document]`; kind 1: tokens, 2: cache groups |
 * | `r` | the ids of revoked nodes, after the metadata, if there are any |
 * | `e` | the end: `[keys, leases, sha-256 of all bytes before this block]` |
 * | | with idempotency records, a fourth item: their sha-256, and then the parts that `idempotency.ts` describes |
 *
 * A lease id outside 0 to 2^53 - 1 is 8 bytes (`leaseIdToWire`), and sorts by them.
 *
 * Releases before 0.15 ignore the fourth item of the end, but would reject a block of another kind.
 *
 * It is independent of the data directory's formats, so that backups stay readable when those change.
 */

import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import type { LeaseId } from "../../kv/rows/lease-id.ts";
import type { KeyRecord } from "../../kv/rows/record.ts";

export interface BackupHeader {
  /** The cluster that the backup was taken from. */
  readonly clusterId: string;
  readonly revision: number;
  /** When the backup was started, by the clock of the node that took it, in ISO 8601. */
  readonly time: string;
  /** The last log entry that the backup includes. */
  readonly appliedIndex: number;
  /** `caFingerprintOf` the CA of the node's secret. Absent without a secret, before 0.6.0, and if the node did not save it. */
  readonly caFingerprint?: string | undefined;
  /** Present from cluster version 12 on. A lease without `remainingMs` is then known to be granted or renewed. */
  readonly keepsTtls?: true | undefined;
}

export interface BackupKey extends KeyRecord {
  readonly key: Uint8Array;
}

export interface BackupLease {
  readonly leaseId: LeaseId;
  readonly ttlMs: number;
  /** Granted with a put, for its key alone. */
  readonly implicit: boolean;
  /** Only with `keepsTtls`, for a key's own `ttl` that was never renewed: the time left at the backup, 0 to `ttlMs`. */
  readonly remainingMs?: number | undefined;
}

/** What a backup holds beyond the content of change files. */
export interface BackupTail {
  /** The ids of revoked nodes, if the backup has any. */
  readonly revoked?: readonly string[];
  /** The encoded idempotency records, if the backup has any. Only a restore decodes them. */
  readonly idempotency?: readonly Uint8Array[];
}

export interface BackupTotals extends BackupTail {
  readonly keys: number;
  readonly leases: number;
}

/** The version that is written. Each earlier one has a subset of its content, and is read in the same way. */
export const formatVersion = 6;
export const magicPrefix = "balsa backup ";
export const blockKinds = { keys: 0x6b, leases: 0x6c, metadata: 0x73, revoked: 0x72, end: 0x65 } as const;
export const blockHeadBytes = 9;
/** Bounds what a damaged length makes a reader allocate. A block ends with the first key above 64 KiB; a value has 8 MiB at most. */
export const payloadBytesMax: number = 64 * 1024 * 1024;
/** The limit for each of the two header lines, including its newline. */
export const lineBytesMax = 4096;

export function blockChecksum(kind: number, payload: Uint8Array): number {
  return crc32(payload, crc32(Uint8Array.of(kind)));
}

export function hashParts(parts: readonly Uint8Array[]): Buffer {
  return parts.reduce((hash, part) => hash.update(part), createHash("sha256")).digest();
}
