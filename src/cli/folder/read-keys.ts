/**
 * @module
 * Reads folders at one revision of one cluster, and pairs the names of a source with those of a target.
 */

import type { Item } from "../../client/api/item.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import type { KnownCluster } from "../../client/call/known-cluster.ts";
import { internalsOf } from "../../client/internals.ts";
import type { Pair } from "./plan.ts";
import type { Entry } from "./skip.ts";

export interface Connection {
  readonly client: BalsaClient;
  /** Fires on Ctrl-C. */
  readonly signal: AbortSignal;
}

/** A revision means nothing without its cluster. */
export interface Position {
  readonly cluster: KnownCluster;
  readonly revision: number;
}

/** The position of the response that the client has just received. */
export function positionOf(client: BalsaClient, revision: number): Position {
  return { cluster: internalsOf(client).link.cluster, revision };
}

/** A linearizable read, which needs no permission beyond the prefix. */
export async function currentPosition({ client, signal }: Connection, prefix: Uint8Array): Promise<Position> {
  return positionOf(client, (await client.keysPage({ prefix }, { limit: 1, signal })).revision);
}

/** Yields the keys with the prefix in ascending order. Throws unless they are complete, and from that cluster. */
export async function* keysAt(
  { client, signal }: Connection,
  { cluster, revision }: Position,
  prefix: Uint8Array,
  limit?: number,
): AsyncGenerator<Item, void, void> {
  yield* client.list({ prefix }, { revision, limit, signal });
  cluster.replaced.throwIfAborted();
}

/** Like `keysAt`, for one key. If it exists, it is the first one with itself as the prefix. */
export async function* keyAt(
  connection: Connection,
  position: Position,
  key: Uint8Array,
): AsyncGenerator<Item, void, void> {
  for await (const item of keysAt(connection, position, key, 1)) if (item.key.length === key.length) yield item;
}

/** Merges two ascending sequences. `targetKeyOf` maps a source's key to the target's, and has to keep the order. */
export async function* pairsOf(
  sources: AsyncIterable<Entry> | Iterable<Entry>,
  targets: AsyncGenerator<Entry, void, void>,
  targetKeyOf: (key: Uint8Array) => Uint8Array = (key) => key,
): AsyncGenerator<Pair, void, void> {
  try {
    let next = await targets.next();
    for await (const source of sources) {
      const key = targetKeyOf(source.key);
      for (; !next.done && Buffer.compare(next.value.key, key) < 0; next = await targets.next())
        yield { key: next.value.key, target: next.value };
      const target = !next.done && Buffer.compare(next.value.key, key) === 0 ? next.value : undefined;
      yield { key, source, target };
      if (target !== undefined) next = await targets.next();
    }
    for (; !next.done; next = await targets.next()) yield { key: next.value.key, target: next.value };
  } finally {
    await targets.return();
  }
}
