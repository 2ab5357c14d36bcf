/**
 * @module
 * Checks that a state on disk is a gapless prefix of what was written (docs/architecture/storage.md, "What is durable
 * when").
 */

import { crc32 } from "node:zlib";
import { numberedWrite } from "../../../kv/machine/history-ahead.ts";
import { summarizeChunk } from "../../../kv/rows/history.ts";
import {
  batchKey,
  historyKey,
  metaKey,
  numberOfKey,
  rangeOf,
  rowPrefixes,
  successorOf,
} from "../../../kv/rows/keys.ts";
import { batchRowsKept, decodeBatchRow, decodeMeta, emptyMeta, type StateMeta } from "../../../kv/rows/meta.ts";
import { RecordFormatError } from "../../../kv/rows/record.ts";
import type { RedoFile } from "../redo-file.ts";
import type { StateStorage } from "../state-storage.ts";
import { ownerRange } from "../values/stub.ts";

export type Verification =
  /** The state is consistent. Replay continues after `meta.appliedIndex`. */
  | { readonly kind: "prefix"; readonly meta: StateMeta }
  /** The state must be rebuilt. `reason` explains why, for the operator. */
  | { readonly kind: "damaged"; readonly reason: string };

/** Checks that the numbered rows have no gap and end with the batch that the meta row names. */
export function verifyState(storage: StateStorage): Promise<Verification> {
  return verify(storage).catch(asDamaged);
}

/**
 * Like `verifyState`, and also writes the batch that was pending when the last process ended, if LevelDB lacks it. Then
 * it deletes the history of a batch that was unfinished.
 */
export async function verifyAndRedo(
  storage: StateStorage,
  file: Pick<RedoFile, "load" | "remove">,
): Promise<Verification> {
  const found = await redo(storage, file);
  return found.kind === "damaged" ? found : await dropHistoryAhead(storage, found.meta).catch(asDamaged);
}

/** The replay may form other batches, and so would not overwrite these chunks. */
async function dropHistoryAhead(storage: StateStorage, found: StateMeta): Promise<Verification> {
  const { to } = rangeOf(rowPrefixes.history);
  let from = historyKey({ revision: found.revision + 1, ordinal: 0 });
  for (let meta = found; ;) {
    const chunks = await storage.read({ from, to, rowsMax: 16, bytesMax: Number.POSITIVE_INFINITY, allowsGaps: true });
    const last = chunks.at(-1);
    if (last === undefined) return { kind: "prefix", meta };
    const keys = chunks.flatMap(({ key, value, gaps }) => [key, ...summarizeChunk(key, value, crc32, gaps).indexKeys]);
    const deletions = keys.map((key) => ({ key, value: null }));
    const write = numberedWrite(meta, deletions, crc32);
    await storage.write(write.rows);
    meta = write.meta;
    from = successorOf(last.key);
  }
}

async function redo(storage: StateStorage, file: Pick<RedoFile, "load" | "remove">): Promise<Verification> {
  const found = await verifyState(storage);
  if (found.kind === "damaged") return found;
  const batch = file.load();
  if (batch === null) return found;
  const isNext = batch.number === found.meta.batch + 1 && batch.afterIndex === found.meta.appliedIndex;
  if (isNext) await storage.write(batch.rows);
  // Remove the file: after a power loss, different batches may bring the state to the same number and index again.
  await file.remove();
  return isNext ? await verifyState(storage) : found;
}

async function verify(storage: StateStorage): Promise<Verification> {
  const row = storage.get(metaKey);
  const { from } = rangeOf(rowPrefixes.batch);
  const to = ownerRange.from;
  if (row === undefined) {
    const all = { from: new Uint8Array(0), to: Uint8Array.of(255), rowsMax: 1, bytesMax: 1 };
    const isEmpty = (await storage.read(all)).length === 0;
    return isEmpty ? { kind: "prefix", meta: emptyMeta } : damaged("its meta row is missing");
  }
  const meta = decodeMeta(row, crc32);
  let expected = Math.max(1, meta.batch - batchRowsKept + 1);
  for await (const keys of storage.keys(from, to)) {
    for (const key of keys) {
      if (numberOfKey(key) !== expected) return damaged(`batch ${expected} is missing`);
      expected++;
    }
  }
  if (expected !== meta.batch + 1) return damaged(`batch ${expected} is missing`);
  const last = storage.get(batchKey(meta.batch));
  if (last === undefined || decodeBatchRow(meta.batch, last, crc32) !== meta.appliedIndex)
    return damaged(`batch ${meta.batch} does not end at the state's applied index`);
  return { kind: "prefix", meta };
}

function asDamaged(error: unknown): Verification {
  if (error instanceof RecordFormatError) return damaged(error.message);
  throw error;
}

function damaged(reason: string): Verification {
  return { kind: "damaged", reason };
}
