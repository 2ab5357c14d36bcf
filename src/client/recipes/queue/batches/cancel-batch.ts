/**
 * @module
 * Cancels a batch: stops its adders, removes its items, and counts those that were never added. No step depends on what
 * an earlier call has read, so a repeat completes a call that has failed.
 *
 * `cancelBatch` first deletes the number of added items, which stops every adder. It then searches the tickets, and
 * removes the items that hold back no other, then those with a place and the fronts, and then the running ones. So no
 * removal lets an item of the batch start. Last, it counts the rest of `total` as removed.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { withoutCall } from "../../../support/call-error.ts";
import { isLastAttempt, writtenAt } from "../layout.ts";
import { listRunning, type QueueContext, recoverOrphans } from "../orphans.ts";
import { cancelItems } from "./cancel-items.ts";
import { type BatchKeys, type BatchRecord, batchKeysOf, parseBatchRecord } from "./record.ts";
import { readBatchIds } from "./tickets.ts";

type Check = (record: BatchRecord) => void;

/** `check` gets the record of the batch that is about to be cancelled, and throws to keep it. */
export async function cancelBatch(context: QueueContext, id: string, check?: Check): Promise<number> {
  const keys = batchKeysOf(context.layout, id);
  const { token, revision } = await stopAdders(context, keys, check);
  let count = 0;
  try {
    await cancelItems(context, { id, name: keys.name, revision }, (cancelled) => (count += cancelled));
    await recordDeaths(context, id);
    await countUnadded(context, keys, token);
    return count;
  } catch (cause) {
    if (!(cause instanceof BalsaError)) throw cause;
    const detail = `${withoutCall(cause)}; at least ${count} items are cancelled; repeat the call to cancel the rest`;
    throw new BalsaError(cause.code, detail, "unknown");
  }
}

/**
 * Without the key `added`, every adder takes the batch for complete. It is not compared, since an adder changes it faster
 * than this call reads it. The node takes a transaction with only this deletion for a cancellation, and marks the record.
 */
async function stopAdders(
  { client }: QueueContext,
  keys: BatchKeys,
  check?: Check,
): Promise<{ token: string; revision: number }> {
  for (;;) {
    const stored = await client.getItem(keys.counts);
    const record = parseBatchRecord(stored?.value);
    if (stored === undefined || record === undefined) break;
    check?.(record);
    const { succeeded, revision } = await client.txn({
      if: [{ key: keys.counts, target: "createRevision", op: "=", operand: stored.createRevision }],
      then: [{ delete: { key: keys.added } }],
    });
    if (succeeded) return { token: record.token, revision };
  }
  throw new BalsaError("KEY_NOT_FOUND", "the queue has no batch with this id");
}

/** An orphan's last attempt shows as dead, but counts only once it is recovered. */
async function recordDeaths(context: QueueContext, id: string): Promise<void> {
  const dead = (await listRunning(context)).orphans.filter(({ running }) => isLastAttempt(running));
  const batchIds = await readBatchIds(
    context,
    context.layout,
    dead.map(({ running }) => running),
  );
  await recoverOrphans(
    context,
    dead.filter(({ running }) => batchIds.get(running.id) === id),
  );
}

/** Every added item has counted by now, so the others are the rest. With `track`, the node finishes the batch. */
async function countUnadded({ client }: QueueContext, { counts: key }: BatchKeys, token: string): Promise<void> {
  for (;;) {
    const stored = await client.getItem(key);
    const record = parseBatchRecord(stored?.value);
    if (stored === undefined || record?.token !== token) return;
    const removed = record.total - record.done - record.dead;
    if (record.removed >= removed) return;
    const put = { key, value: JSON.stringify({ ...record, removed }), track: true } as const;
    if ((await client.txn({ if: [writtenAt(key, stored.modRevision)], then: [{ put }] })).succeeded) return;
  }
}
