/**
 * @module
 * Lease ids: integers that clients see as strings.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";

const idPattern = /^[1-9]\d{0,15}$/;

/** Throws LEASE_NOT_FOUND for a malformed id, and BAD_REQUEST for an empty one. */
export function parseLeaseId(text: string): number {
  if (text === "") throw new BalsaError("BAD_REQUEST", "the id of the lease is empty");
  const leaseId = idPattern.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(leaseId)) return leaseId;
  throw new BalsaError("LEASE_NOT_FOUND", `there is no lease ${JSON.stringify(text.slice(0, 64))}`);
}
