/**
 * @module
 * Lists many keys in pages, as Kubernetes does: each page starts after the last key, at the first page's revision.
 */

import { randomBytes } from "node:crypto";
import type { Etcd3 } from "etcd3";
import type { LogProgress } from "../../stage/progress-log.ts";
import type { Etcd3Store } from "../etcd3-client.ts";
import { orderOf } from "../measure.ts";
import { settle } from "../settle.ts";

const pageKeys = 500;
const valueBytes = 256;
/** The most operations that etcd accepts in a transaction. */
const keysPerTxn = 128;
const writers = 4;
/** Of all keys. */
const listedShares = [0.25, 0.5, 1];

export interface Listing {
  readonly keys: number;
  /** For each store, one duration per round. */
  readonly durationsMs: readonly (readonly number[])[];
}

export async function measureListings(
  stores: readonly Etcd3Store[],
  { keys, rounds }: { readonly keys: number; readonly rounds: number },
  log: LogProgress,
): Promise<readonly Listing[]> {
  for (const { name, connection } of stores) {
    log(`storing ${keys} keys in ${name}`);
    await fill(connection, keys);
    await list(connection, keys);
  }
  const listings: Listing[] = [];
  for (const listed of listedShares.map((share) => Math.ceil(keys * share))) {
    log(`listing ${listed} keys`);
    const runs = stores.map((store) => ({ store, durationsMs: [] as number[] }));
    for (let round = 0; round < rounds; round++) {
      for (const { store, durationsMs } of orderOf(runs, round)) {
        await settle(stores.flatMap(({ nodes }) => nodes.map(({ pid }) => pid)));
        const startedAt = performance.now();
        await list(store.connection, listed);
        durationsMs.push(performance.now() - startedAt);
      }
    }
    listings.push({ keys: listed, durationsMs: runs.map(({ durationsMs }) => durationsMs) });
  }
  return listings;
}

export function keyAt(index: number): Buffer {
  return Buffer.from(`/registry/pods/default/pod-${String(index).padStart(8, "0")}`);
}

export async function fill(connection: Etcd3, keys: number): Promise<void> {
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < keys) {
      const success = Array.from({ length: Math.min(keysPerTxn, keys - next) }, () => ({
        request_put: { key: keyAt(next++), value: randomBytes(valueBytes) },
      }));
      await connection.kv.txn({ success });
    }
  };
  await Promise.all(Array.from({ length: writers }, write));
}

/** Lists the first `keys` keys. Throws if a page miscounts the remaining ones, or a key is missing. */
export async function list(connection: Etcd3, keys: number, limit: number = pageKeys): Promise<void> {
  let [key, revision, remaining] = [keyAt(0), 0, keys];
  while (remaining > 0) {
    const page = await connection.kv.range({ key, range_end: keyAt(keys), limit, revision });
    const last = page.kvs.at(-1);
    if (last === undefined || Number(page.count) !== remaining) {
      throw new Error(`a page has ${page.kvs.length} of ${page.count} keys, but ${remaining} remain`);
    }
    remaining -= page.kvs.length;
    key = Buffer.concat([last.key, Buffer.of(0)]);
    revision ||= Number(page.header.revision);
  }
}
