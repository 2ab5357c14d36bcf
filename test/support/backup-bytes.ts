/**
 * @module
 * Backups with chosen keys, made without a cluster.
 */

import { createHash } from "node:crypto";
import { decode } from "../../src/base/cbor/codec.ts";
import { BackupEncoder, encodeBlock } from "../../src/storage/backup/chunks.ts";
import {
  type BackupHeader,
  type BackupKey,
  type BackupLease,
  blockHeadBytes,
  blockKinds,
  magicPrefix,
} from "../../src/storage/backup/format.ts";

export const backupTime = "2030-01-01T00:00:00.000Z";

export function backupKey(key: string | Uint8Array, value: string, more: Partial<BackupKey> = {}): BackupKey {
  const revisions = { createRevision: 1, modRevision: 1, version: 1 };
  return { key: Buffer.from(key), value: Buffer.from(value), ...revisions, leaseId: 0, ...more };
}

export interface BackupExtras extends Partial<BackupHeader> {
  readonly leases?: readonly BackupLease[];
}

/** A backup with the keys in the given order and three in a block. Without leases, it has format 1. */
export function backupBytes(keys: readonly BackupKey[], { leases, ...fields }: BackupExtras = {}): Buffer {
  const encoder = new BackupEncoder();
  const header = { clusterId: "c".repeat(32), revision: 7, time: backupTime, appliedIndex: 9, ...fields };
  const parts = [encoder.head(header)];
  for (let at = 0; at < keys.length; at += 3) parts.push(encoder.keys(keys.slice(at, at + 3)));
  if (leases !== undefined) parts.push(encoder.leases(leases));
  const whole = Buffer.concat([...parts, encoder.end()]);
  return leases === undefined ? withFormatVersion(whole, 1) : whole;
}

/** The same backup with another format version in its first line, and the checksum for that. */
export function withFormatVersion(backup: Buffer, version: number): Buffer {
  const headerAt = backup.indexOf("\n") + 1;
  let endAt = backup.indexOf("\n", headerAt) + 1;
  while (backup[endAt] !== blockKinds.end) endAt += blockHeadBytes + backup.readUInt32BE(endAt + 1);
  const body = Buffer.concat([Buffer.from(`${magicPrefix}${version}\n`), backup.subarray(headerAt, endAt)]);
  const [keys, leases] = decode(backup.subarray(endAt + blockHeadBytes)) as number[];
  return Buffer.concat([body, encodeBlock(blockKinds.end, [keys, leases, createHash("sha256").update(body).digest()])]);
}
