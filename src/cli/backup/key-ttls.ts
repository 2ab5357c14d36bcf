/**
 * @module
 * The keys' own `ttl`s, which `--replace --with-expiring` includes. Any other lease may be a program's lock.
 */

import type { BalsaClient } from "../../client/balsa-client.ts";
import { readBackup } from "../../storage/backup/backup-file.ts";
import type { BackupLease } from "../../storage/backup/format.ts";
import type { BackupInput } from "../../storage/backup/source.ts";

export type BackupLeaseId = BackupLease["leaseId"];

/** The shortest `ttl` of a put. */
const ttlMsMin = 1_000;
/** A lease whose end has moved by more than this counts as renewed. */
const renewalMsMin = 1_000;

/** For each lease that is a key's own `ttl` and was never renewed, the milliseconds that remained at the backup. */
export type KeyTtls = ReadonlyMap<BackupLeaseId, number>;

/** Reads the whole file, because its leases follow its keys. */
export async function readKeyTtls(input: BackupInput, signal: AbortSignal): Promise<KeyTtls> {
  const ttls = new Map<BackupLeaseId, number>();
  await readBackup(input, (block) => {
    signal.throwIfAborted();
    if (block.kind !== "leases") return;
    for (const { leaseId, remainingMs } of block.leases) if (remainingMs !== undefined) ttls.set(leaseId, remainingMs);
  });
  return ttls;
}

/** The `ttl` for a put of a key with this much time left. It never ends early. */
export function ttlMsFor(remainingMs: number): number {
  return Math.max(ttlMsMin, Math.ceil(remainingMs));
}

/**
 * The leases of `ttls` that were renewed since they were saved, `ageMs` ago. A renewal changes no revision, so no
 * write's condition notices it. Time without a leader looks like a renewal too.
 */
export async function renewedLeases(
  client: BalsaClient,
  ttls: KeyTtls,
  ageMs: number,
  signal: AbortSignal,
): Promise<Set<BackupLeaseId>> {
  const renewed = new Set<BackupLeaseId>();
  if (ttls.size === 0) return renewed;
  for await (const { id, remainingMs } of client.leases.list()) {
    signal.throwIfAborted();
    // A key's own lease never has a wide id.
    const savedMs = ttls.get(Number(id));
    if (savedMs !== undefined && remainingMs > Math.max(0, savedMs - ageMs) + renewalMsMin) renewed.add(Number(id));
  }
  return renewed;
}
