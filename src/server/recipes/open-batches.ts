/**
 * @module
 * Remembers the unfinished batches of a queue, so that a later reading looks only at the records that have changed.
 */

import { textOf } from "../../base/bytes.ts";
import { batchFolder } from "../../base/queue-format.ts";
import { batchProgressOf, parseBatchRecord } from "../../client/recipes/queue/batches/record.ts";
import type { PacedReader } from "./paced-reader.ts";

/** When each unfinished batch was created, by the key of its record. Readings update it in place, like `FailedFronts`. */
export type OpenBatches = Map<string, number>;

/** Reads all records of the queue with this prefix. */
export async function findOpenBatches(reader: PacedReader, prefix: string): Promise<OpenBatches> {
  const batches: OpenBatches = new Map();
  for await (const { key, value } of reader.records(prefix + batchFolder)) note(batches, textOf(key), value);
  return batches;
}

/** `keys` are those below the queue's `batchFolder` that were written or deleted. */
export async function updateOpenBatches(
  reader: PacedReader,
  batches: OpenBatches,
  keys: Iterable<string>,
): Promise<OpenBatches> {
  for (const key of keys) note(batches, key, await reader.get(key));
  return batches;
}

/** Infinity if all batches have finished. */
export function oldestTimeOf(batches: OpenBatches): number {
  let oldest = Number.POSITIVE_INFINITY;
  for (const time of batches.values()) if (time < oldest) oldest = time;
  return oldest;
}

function note(batches: OpenBatches, key: string, value: Uint8Array | undefined): void {
  const record = parseBatchRecord(value);
  if (record === undefined || batchProgressOf(record, undefined).finished) batches.delete(key);
  else batches.set(key, record.createdAt);
}
