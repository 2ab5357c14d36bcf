/**
 * @module
 * Finds the waiting items of a small batch by their tickets, so that the queue's other waiting keys are not read.
 */

import { textOf } from "../../../../base/bytes.ts";
import { batchKeysOf } from "../batches/record.ts";
import { readBatch } from "../batches/stored.ts";
import { batchIdIn, mayBeInBatch, parseTicketFields } from "../batches/tickets.ts";
import { parseWaiting } from "../layout.ts";
import { despiteCompaction, type QueueContext } from "../orphans.ts";
import { readNamed } from "./read-named.ts";
import { type Candidate, pageSizes } from "./waiting-keys.ts";

/** In the order of `list`, with the batch's items in other states among them. Undefined if they may not fit a page. */
export async function smallBatchPage(context: QueueContext, batch: string): Promise<Candidate[] | undefined> {
  const { layout } = context;
  const record = (await readBatch(context, batchKeysOf(layout, batch)))?.record;
  if (record !== undefined && record.total - record.done > pageSizes.first) return undefined;
  const ids = await despiteCompaction(() => idsOfBatch(context, batch));
  if (ids === undefined) return undefined;
  const pointers = await readNamed(context, layout.pointers, ids);
  const placed = ids.map((id) => {
    const pointer = pointers.get(id);
    return { id, key: layout.waiting + (pointer === undefined ? id : textOf(pointer.value)) };
  });
  return placed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ id, key }) => candidateAt(id, key));
}

/** Items outlive the record of their batch, so there may be more than it says. */
async function idsOfBatch({ client, layout }: QueueContext, batch: string): Promise<string[] | undefined> {
  const ids: string[] = [];
  for await (const { key, value } of client.list({ prefix: layout.tickets })) {
    if (batchIdIn(parseTicketFields(value))?.batchId !== batch) continue;
    const id = textOf(key).slice(layout.tickets.length);
    if (mayBeInBatch(id) && ids.push(id) > pageSizes.first) return undefined;
  }
  return ids;
}

function candidateAt(id: string, key: string): Candidate {
  const locate: Candidate["locate"] = ([record]) => {
    const waiting = record && parseWaiting(record.value);
    return waiting?.id === id ? { key, waiting } : "moved";
  };
  return { id, keys: [key], locate };
}
