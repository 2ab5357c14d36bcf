/**
 * @module
 * Reads many keys in few transactions, whatever the size of their values.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import type { Item } from "../../../api/item.ts";
import { itemIn } from "../../../api/transaction.ts";
import type { KeyClient } from "../../../key-client.ts";

/** Keys that have to be read at one revision. */
interface Group {
  readonly keys: readonly string[];
}

const operationsMax = 128;

/** Yields each group with the items of its keys. Halves the batches while a response would exceed the node's limit. */
export async function* readGroups<G extends Group>(
  { client, signal }: { readonly client: KeyClient; readonly signal?: AbortSignal },
  groups: readonly G[],
): AsyncGenerator<[G, (Item | undefined)[]], void, void> {
  let size = Math.floor(operationsMax / groups.reduce((most, { keys }) => Math.max(most, keys.length), 1));
  for (let at = 0; at < groups.length; ) {
    const batch = groups.slice(at, at + size);
    const then = batch.flatMap(({ keys }) => keys.map((key) => ({ get: { key } })));
    const response = await client.txn({ then }, { signal }).catch((cause: unknown) => {
      if (batch.length > 1 && cause instanceof BalsaError && cause.code === "BAD_REQUEST") return undefined;
      throw cause;
    });
    if (response === undefined) {
      size = Math.ceil(batch.length / 2);
      continue;
    }
    const items = (response.results ?? []).map(itemIn);
    for (const group of batch) yield [group, items.splice(0, group.keys.length)];
    at += batch.length;
  }
}
