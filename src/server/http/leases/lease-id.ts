/**
 * @module
 * Lease ids: integers that clients see as strings.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { type LeaseId, leaseIdOf } from "../../../kv/rows/lease-id.ts";

const idPattern = /^-?[1-9]\d{0,18}$/;

/** Undefined unless the text is a signed 64-bit integer other than 0, in its shortest decimal form. */
export function tryParseLeaseId(text: string): LeaseId | undefined {
  if (!idPattern.test(text)) return undefined;
  const value = BigInt(text);
  return BigInt.asIntN(64, value) === value ? leaseIdOf(value) : undefined;
}

/** Throws LEASE_NOT_FOUND for a malformed id, and BAD_REQUEST for an empty one. */
export function parseLeaseId(text: string): LeaseId {
  if (text === "") throw new BalsaError("BAD_REQUEST", "the id of the lease is empty");
  const leaseId = tryParseLeaseId(text);
  if (leaseId !== undefined) return leaseId;
  throw new BalsaError("LEASE_NOT_FOUND", `there is no lease ${JSON.stringify(text.slice(0, 64))}`);
}
