/**
 * @module
 * The owner of a lease: the write prefixes of the token that created it. They are copied into the lease, so the lease
 * stays usable for a token that replaces a revoked one.
 *
 * Stored form: for each prefix, its length (2 bytes) and its bytes.
 */

import type { Permissions } from "../permission.ts";
import { joinWithLengths, splitByLengths } from "../rows/bytes.ts";
import { isInRange, rangeOfPrefix } from "../transaction.ts";

/** The first cluster version in which new leases record an owner. */
export const leaseOwnerClusterVersion = 5;

/** Undefined for a token that may write every key: such an owner would restrict nothing. */
export function encodeOwner({ admin, write }: Permissions): Uint8Array | undefined {
  if (admin || write.some((prefix) => prefix.length === 0)) return undefined;
  return joinWithLengths(write);
}

/** Whether the key starts with one of the owner's prefixes. */
export function ownsKey(owner: Uint8Array, key: Uint8Array): boolean {
  return splitByLengths(owner).some((prefix) => startsWith(key, prefix));
}

/** Whether some key is writable both for the owner and with these prefixes. */
export function overlapsOwner(owner: Uint8Array, write: readonly Uint8Array[]): boolean {
  return splitByLengths(owner).some((own) => write.some((other) => startsWith(own, other) || startsWith(other, own)));
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return isInRange(key, rangeOfPrefix(prefix));
}
