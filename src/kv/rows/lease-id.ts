/**
 * @module
 * Lease ids: signed 64-bit integers. The store generates small ones, and clients may choose any.
 *
 * A generated lease id is the index of its command times 128, plus its position in the command. A grant may choose any
 * unused id other than 0, and generated ids skip those in use.
 */

import { isBytes } from "./bytes.ts";

/**
 * A number from 0 to 2^53 - 1, and a bigint for every other ("wide") id. Each id has only one form, so `===` and `Map`
 * work. 0 means no lease. Wide ids exist since cluster version 8.
 */
export type LeaseId = number | bigint;

const narrowMax = BigInt(Number.MAX_SAFE_INTEGER);

/** The id with the low 64 bits of `value`. */
export function leaseIdOf(value: bigint): LeaseId {
  const id = BigInt.asIntN(64, value);
  return id >= 0n && id <= narrowMax ? Number(id) : id;
}

export function isWideLeaseId(id: LeaseId): id is bigint {
  return typeof id === "bigint";
}

/** The id in CBOR, where it is a number or, if wide, 8 bytes: big-endian, in two's complement. */
export function leaseIdToWire(id: LeaseId): number | Uint8Array {
  if (!isWideLeaseId(id)) return id;
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigInt64(0, id);
  return bytes;
}

/** The inverse of `leaseIdToWire`. Undefined for anything else. */
export function leaseIdFromWire(wire: unknown): LeaseId | undefined {
  if (typeof wire === "number") return Number.isSafeInteger(wire) && wire >= 0 ? wire : undefined;
  if (!isBytes(wire) || wire.length !== 8) return undefined;
  const id = leaseIdOf(new DataView(wire.buffer, wire.byteOffset).getBigInt64(0));
  return isWideLeaseId(id) ? id : undefined;
}
