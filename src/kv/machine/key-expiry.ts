/**
 * @module
 * Deletes keys whose `expiresAt` has passed. The leader has read its clock; the command only carries the reading.
 */

import type { DueKey } from "../command.ts";
import type { Steps } from "../rows/steps.ts";
import { type Execution, type ExecutionOutcome, shouldYield } from "./execution.ts";

/** Skips a key that was put or deleted since the leader saw it. So a late or repeated command does nothing. */
export function* expireKeys(
  { batch, itemsPerStep, revision, time }: Execution,
  { wallTime, keys }: { readonly wallTime: number; readonly keys: readonly DueKey[] },
): Steps<ExecutionOutcome> {
  let deleted = 0;
  for (const [at, { key, modRevision }] of keys.entries()) {
    if (shouldYield(at, itemsPerStep)) yield null;
    const record = batch.present(key);
    if (record?.modRevision !== modRevision || record.expiresAt === undefined || record.expiresAt > wallTime) continue;
    batch.delete(key, record.row, { revision, ordinal: deleted++ }, time);
  }
  return { result: { kind: "deleted", deleted }, changed: deleted > 0 };
}
