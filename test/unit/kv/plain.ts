/**
 * @module
 * Normalizes values for comparison: bytes become strings, so the classes and prototypes of typed arrays do not matter.
 */

import type { CurrentRecord } from "../../../src/kv/rows/record.ts";
import { latin1Of, type ModelRecord } from "./model.ts";

/** Converts deeply. Bytes become strings that sort in the same order. */
export function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return latin1Of(value);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, plain(each)]));
}

/** The record in the model's form; null for a missing key. */
export function modelRecord(record: CurrentRecord | null | undefined): ModelRecord | null {
  if (record?.kind !== "value") return null;
  const { value, createRevision, modRevision, version, leaseId, expiresAt } = record;
  return {
    value: latin1Of(value),
    createRevision,
    modRevision,
    version,
    leaseId,
    ...(expiresAt === undefined ? {} : { expiresAt }),
  };
}
