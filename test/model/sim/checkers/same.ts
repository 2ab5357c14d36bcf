/**
 * @module
 * Compares a node's values with the model's, which holds bytes as strings.
 */

import type { KeyRecord } from "../../../../src/kv/rows/record.ts";
import { latin1Of } from "../../../unit/kv/model.ts";

/** Deep equality, with no extra properties on either side. */
export function isSame(actual: unknown, expected: unknown): boolean {
  if (actual === expected) return true;
  if (actual instanceof Uint8Array) return typeof expected === "string" && latin1Of(actual) === expected;
  if (typeof actual !== "object" || typeof expected !== "object" || actual === null || expected === null) return false;
  const [one, other] = [Object.entries(actual), Object.keys(expected)];
  if (Array.isArray(actual) !== Array.isArray(expected) || one.length !== other.length) return false;
  return one.every(([name, value]) => isSame(value, (expected as Readonly<Record<string, unknown>>)[name]));
}

/** The fields of a record that clients see. */
export function visibleFieldsOf(record: KeyRecord | null): KeyRecord | null {
  if (record === null) return null;
  const { value, createRevision, modRevision, version, leaseId, expiresAt } = record;
  return { value, createRevision, modRevision, version, leaseId, ...(expiresAt === undefined ? {} : { expiresAt }) };
}
