/**
 * @module
 * Deletes keys whose `expiresAt` has passed. The leader has read its clock; the command only carries the reading.
 */

import type { DueKey } from "../command.ts";
import type { Steps } from "../rows/steps.ts";
import { type Execution, type ExecutionOutcome, shouldYield } from "./execution.ts";

/**
 * Skips a key that was deleted since the leader saw it, or got a later expiry or none. So a late or repeated command
 * does no harm. A write that leaves the key due does not spare it: a busy counter would never expire.
 */
export function* expireKeys(
  { batch, itemsPerStep, revision, time }: Execution,
  { wallTime, keys }: { readonly wallTime: number; readonly keys: readonly DueKey[] },
): Steps<ExecutionOutcome> {
  let deleted = 0;
  for (const [at, { key, modRevision }] of keys.entries()) {
    if (batch.ahead.flushIfFull() || shouldYield(at, itemsPerStep)) yield null;
    const record = batch.present(key);
    if (record?.expiresAt === undefined || record.expiresAt > wallTime || record.createRevision > modRevision) continue;
    batch.delete(key, record.row, { revision, ordinal: deleted++ }, time);
  }
  return { result: { kind: "deleted", deleted }, changed: deleted > 0 };
}
