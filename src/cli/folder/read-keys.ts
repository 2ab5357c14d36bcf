/**
 * @module
 * Reads folders at one revision of one cluster, and pairs the names of a source with those of a target.
 */

import type { Item } from "../../client/api/item.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import type { KnownCluster } from "../../client/call/known-cluster.ts";
import { internalsOf } from "../../client/internals.ts";
import type { Pair } from "./plan.ts";
import type { FolderEntry } from "./skip.ts";

export interface KeyReader {
  readonly client: BalsaClient;
  /** Fires on Ctrl-C. */
  readonly signal: AbortSignal;
}

/** A revision means nothing without its cluster. */
export interface ClusterRevision {
  readonly cluster: KnownCluster;
  readonly revision: number;
}

/** The position of the response that the client has just received. */
export function clusterRevisionOf(client: BalsaClient, revision: number): ClusterRevision {
  return { cluster: internalsOf(client).link.cluster, revision };
}

/** A linearizable read, which needs no permission beyond the prefix. */
export async function currentPosition({ client, signal }: KeyReader, prefix: Uint8Array): Promise<ClusterRevision> {
  return clusterRevisionOf(client, (await client.keysPage({ prefix }, { limit: 1, signal })).revision);
}

/** Yields the keys with the prefix in ascending order. Throws unless they are complete, and from that cluster. */
export async function* keysAt(
  { client, signal }: KeyReader,
  { cluster, revision }: ClusterRevision,
  prefix: Uint8Array,
  limit?: number,
): AsyncGenerator<Item, void, void> {
  yield* client.list({ prefix }, { revision, limit, signal });
  cluster.replaced.throwIfAborted();
}

/** Like `keysAt`, for one key. If it exists, it is the first one with itself as the prefix. */
export async function* keyAt(
  connection: KeyReader,
  position: ClusterRevision,
  key: Uint8Array,
): AsyncGenerator<Item, void, void> {
  for await (const item of keysAt(connection, position, key, 1)) if (item.key.length === key.length) yield item;
}

/** Merges two ascending sequences. `targetKeyOf` maps a source's key to the target's, and has to keep the order. */
export async function* pairByKey(
  sources: AsyncIterable<FolderEntry> | Iterable<FolderEntry>,
  targets: AsyncGenerator<FolderEntry, void, void>,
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
