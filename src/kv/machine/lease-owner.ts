/**
 * @module
 * The owner of a lease: the write prefixes of the token that created it. They are copied into the lease, so the lease
 * stays usable for a token that replaces a revoked one.
 *
 * Stored form: for each prefix, its length (2 bytes) and its bytes.
 */

import type { Permissions } from "../permission.ts";
import { isInRange, rangeOfPrefix } from "../transaction.ts";

/** The first cluster version in which new leases record an owner. */
export const leaseOwnerClusterVersion = 5;

/** Undefined for a token that may write every key: such an owner would restrict nothing. */
export function encodeOwner({ admin, write }: Permissions): Uint8Array | undefined {
  if (admin || write.some((prefix) => prefix.length === 0)) return undefined;
  const owner = new Uint8Array(write.reduce((sum, prefix) => sum + 2 + prefix.length, 0));
  let at = 0;
  for (const prefix of write) {
    owner.set([prefix.length >>> 8, prefix.length], at);
    owner.set(prefix, at + 2);
    at += 2 + prefix.length;
  }
  return owner;
}

/** Whether the key starts with one of the owner's prefixes. */
export function ownsKey(owner: Uint8Array, key: Uint8Array): boolean {
  return prefixesOf(owner).some((prefix) => startsWith(key, prefix));
}

/** Whether some key is writable both for the owner and with these prefixes. */
export function overlapsOwner(owner: Uint8Array, write: readonly Uint8Array[]): boolean {
  return prefixesOf(owner).some((own) => write.some((other) => startsWith(own, other) || startsWith(other, own)));
}

function prefixesOf(owner: Uint8Array): readonly Uint8Array[] {
  const prefixes: Uint8Array[] = [];
  for (let at = 0; at < owner.length; ) {
    const end = at + 2 + (((owner[at] ?? 0) << 8) | (owner[at + 1] ?? 0));
    prefixes.push(owner.subarray(at + 2, end));
    at = end;
  }
  return prefixes;
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return isInRange(key, rangeOfPrefix(prefix));
}
