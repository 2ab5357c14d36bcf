/**
 * @module
 * Reading many keys: a first count, a count after changes, and a listing.
 */

import type { Etcd3 } from "etcd3";
import type { LogProgress } from "../../stage/progress-log.ts";
import { formatCount } from "../../stage/table.ts";
import type { Etcd3Store } from "../etcd3-client.ts";
import { orderOf } from "../measure.ts";
import { fill, keyAt, list } from "./listing.ts";
import { renderTimings, type Timing, timeRequest } from "./timings.ts";

/** etcd counts the remaining keys for each page, so small pages would slow it down. */
const pageKeys = 10_000;
/** Between two counts, this share of the keys is deleted and created again. */
const replacedShare = 0.1;
const replacedKeysMax = 10_000;

/** Returns a Markdown table. The last store is the baseline. */
export async function benchScans(
  stores: readonly Etcd3Store[],
  { keys, rounds }: { readonly keys: number; readonly rounds: number },
  log: LogProgress,
): Promise<string> {
  const replaced = Math.min(replacedKeysMax, Math.ceil(keys * replacedShare));
  const runs = stores.map((store) => ({
    store,
    first: [] as Timing[],
    repeated: [] as Timing[],
    lists: [] as Timing[],
  }));
  const time = (store: Etcd3Store, request: () => Promise<void>): Promise<Timing> =>
    timeRequest(stores, store, async () => {
      const startedAt = performance.now();
      await request();
      return performance.now() - startedAt;
    });
  log(`storing ${keys} keys`);
  await Promise.all(stores.map(({ connection }) => fill(connection, keys)));
  for (let round = 0; round < rounds; round++) {
    for (const { store, first, repeated, lists } of orderOf(runs, round)) {
      log(`round ${round + 1} of ${rounds}: ${store.name}`);
      const { connection } = store;
      first.push(await time(store, () => count(connection, round, keys)));
      await connection.kv.deleteRange({ key: keyAt(0), range_end: keyAt(replaced) });
      await fill(connection, replaced);
      repeated.push(await time(store, () => count(connection, round, keys)));
      lists.push(await time(store, () => list(connection, keys, pageKeys)));
    }
  }
  return renderTimings(stores, {
    [`count ${formatCount(keys)} keys for the first time`]: runs.map((run) => run.first),
    [`count them again after ${formatCount(2 * replaced)} changes`]: runs.map((run) => run.repeated),
    [`list them in pages of ${formatCount(pageKeys)}`]: runs.map((run) => run.lists),
  });
}

/** Each round has new bounds around all keys, so that no earlier count helps its first. Throws if the count is wrong. */
async function count(connection: Etcd3, round: number, keys: number): Promise<void> {
  const range = { key: Buffer.from(`/a${round}`), range_end: Buffer.from(`/z${round}`), count_only: true };
  const counted = Number((await connection.kv.range(range)).count);
  if (counted !== keys) throw new Error(`${counted} of ${keys} keys were counted`);
}
