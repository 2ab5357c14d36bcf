/**
 * @module
 * The fields of results in their wire form. Each reader throws a RangeError for a field of another type.
 */

import { isBytes } from "./rows/bytes.ts";
import { type LeaseId, leaseIdFromWire, leaseIdToWire } from "./rows/lease-id.ts";
import type { KeyItem } from "./rows/record.ts";

/** Saved results and backups store this form. */
export function itemToWire({
  key,
  value,
  createRevision,
  modRevision,
  version,
  leaseId,
  expiresAt,
}: KeyItem): unknown[] {
  const wire = [key, value, createRevision, modRevision, version, leaseIdToWire(leaseId)];
  return expiresAt === undefined ? wire : [...wire, expiresAt];
}

export function itemFromWire(wire: unknown): KeyItem {
  const items = listOf(wire);
  const [key, value] = items;
  if (!isBytes(key) || (value !== null && !isBytes(value))) throw new RangeError("not the wire form of an item");
  return {
    key,
    value,
    createRevision: numberAt(items, 2),
    modRevision: numberAt(items, 3),
    version: numberAt(items, 4),
    leaseId: leaseIdIn(items, 5),
    ...(items.length > 6 ? { expiresAt: numberAt(items, 6) } : null),
  };
}

export function numberAt(wire: readonly unknown[], at: number): number {
  const value = wire[at];
  if (typeof value !== "number") throw new RangeError("not the wire form of a result");
  return value;
}

export function leaseIdIn(wire: readonly unknown[], at: number): LeaseId {
  const leaseId = leaseIdFromWire(wire[at]);
  if (leaseId === undefined) throw new RangeError("not the wire form of a result");
  return leaseId;
}

export function bytesAt(wire: readonly unknown[], at: number): Uint8Array {
  const value = wire[at];
  if (!isBytes(value)) throw new RangeError("not the wire form of a result");
  return value;
}

export function listOf(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw new RangeError("not the wire form of a result");
  return value;
}
