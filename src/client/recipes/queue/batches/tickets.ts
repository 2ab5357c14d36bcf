/**
 * @module
 * Finds the batch of an item. Only its ticket names it, so this holds for the items of every release.
 */

import { parseJson } from "../../../../base/json/lenient.ts";
import { isObject, type JsonObject } from "../../../../base/json/object.ts";
import { positionOfId } from "../../../../base/queue-format.ts";
import type { Item } from "../../../api/item.ts";
import type { QueueLayout } from "../layout.ts";
import type { GroupReader } from "../listing/read-groups.ts";
import { readNamed } from "../listing/read-named.ts";
import { decodeName } from "../options/ordering-key.ts";

/** The items of a batch have generated ids. */
export function mayBeInBatch(id: string): boolean {
  return positionOfId(id) !== undefined;
}

/** Empty for an absent key, and for a value that no queue wrote. */
export function parseTicketFields(value: Uint8Array | undefined): JsonObject {
  const fields = value && parseJson(value);
  return isObject(fields) ? fields : {};
}

/** The field that users see, to be spread into an item or a job. Takes a ticket, or a running record. */
export function batchIdIn({ batch }: { readonly batch?: unknown }): { batchId: string } | undefined {
  const batchId = decodeName(batch);
  return batchId === undefined ? undefined : { batchId };
}

/** By the item's id. It skips the items that cannot be in a batch. */
function readTickets(
  source: GroupReader,
  layout: QueueLayout,
  items: readonly { readonly id: string }[],
): Promise<Map<string, Item>> {
  return readNamed(source, layout.tickets, items.map(({ id }) => id).filter(mayBeInBatch));
}

/** The id of the batch of each item that has one, by the item's id. */
export async function readBatchIds(
  source: GroupReader,
  layout: QueueLayout,
  items: readonly { readonly id: string }[],
): Promise<Map<string, string | undefined>> {
  const tickets = await readTickets(source, layout, items);
  return new Map(Array.from(tickets, ([id, { value }]) => [id, batchIdIn(parseTicketFields(value))?.batchId]));
}
