/**
 * @module
 * Backups with chosen keys, made without a cluster.
 */

import { BackupEncoder } from "../../src/storage/backup/chunks.ts";
import {
  type BackupHeader,
  type BackupKey,
  type BackupLease,
  formatVersions,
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
  const parts = [encoder.head(header, leases === undefined ? formatVersions.plain : formatVersions.withRemainingTtls)];
  for (let at = 0; at < keys.length; at += 3) parts.push(encoder.keys(keys.slice(at, at + 3)));
  if (leases !== undefined) parts.push(encoder.leases(leases));
  return Buffer.concat([...parts, encoder.end()]);
}
