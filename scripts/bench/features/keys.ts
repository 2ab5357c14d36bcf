/**
 * @module
 * The client's calls on keys, beside npm's `etcd3` on etcd.
 */

import { type Etcd3, Range } from "etcd3";
import { inLanes } from "../../stage/concurrency.ts";
import { formatCount } from "../../stage/table.ts";
import { type Call, type Case, uniqueName } from "./case.ts";
import type { KeyStore, KeyStores } from "./key-stores.ts";

const keysPerPage = 10_000;

export function replayCase({ balsa, etcd }: KeyStores, size: number): Case {
  const onBalsa = async (): Promise<Call> => {
    const { revision: since } = await balsa.client.put(uniqueName(), "");
    const prefix = await balsa.fill(size);
    return async () => {
      let changes = 0;
      for await (const _ of balsa.client.watch({ prefix }, { since })) if (++changes === size) break;
      return changes;
    };
  };
  const onEtcd = async (): Promise<Call> => {
    const { header } = await etcd.client.put(uniqueName()).value("").exec();
    const prefix = await etcd.fill(size);
    return async () => {
      const first = String(Number(header.revision) + 1);
      const watcher = etcd.client.watch().prefix(prefix).startRevision(first).watcher();
      let changes = 0;
      await new Promise<void>((resolve, reject) => {
        watcher.on("error", reject).on("put", () => ++changes === size && resolve());
      });
      await watcher.cancel();
      return changes;
    };
  };
  return {
    title: `a watch's replay of ${formatCount(size)} changes`,
    size,
    balsa: { name: "Balsa", pids: balsa.pids, prepare: onBalsa },
    peer: { name: "a watch of `etcd3`", pids: etcd.pids, prepare: onEtcd },
  };
}

export function followCase({ balsa, etcd }: KeyStores, size: number): Case {
  const onBalsa = async (): Promise<Call> => {
    const prefix = await balsa.fill(size);
    return async () => {
      const followed = await balsa.client.follow(prefix);
      const found = followed.size;
      followed.close();
      return found;
    };
  };
  const onEtcd = async (): Promise<Call> => {
    const prefix = await etcd.fill(size);
    return async () => (await readJson(etcd.client, prefix)).size;
  };
  return {
    title: `\`follow\` of ${formatCount(size)} keys`,
    size,
    balsa: { name: "Balsa", pids: balsa.pids, prepare: onBalsa },
    peer: { name: "a listing of `etcd3` into a `Map`", pids: etcd.pids, prepare: onEtcd },
  };
}

/** Each of `size` consecutive transactions reads two numbers, and adds 1 to both. */
export function transactCase({ balsa, etcd }: KeyStores, size: number): Case {
  const onBalsa = (keys: readonly string[]) =>
    balsa.client.transact((tx) =>
      Promise.all(keys.map(async (key) => tx.putJson(key, ((await tx.getJson<number>(key)) ?? 0) + 1))),
    );
  const onEtcd = (keys: readonly string[]) =>
    etcd.client
      .stm()
      .transact((tx) =>
        Promise.all(keys.map(async (key) => tx.put(key).value(((await tx.get(key).number()) ?? 0) + 1))),
      );
  const callOf =
    (store: KeyStore, increment: (keys: readonly string[]) => Promise<unknown>): Call =>
    async () => {
      const keys = [uniqueName(), uniqueName()];
      await inLanes(1, size, () => increment(keys));
      return async () => Math.min(...(await Promise.all(keys.map((key) => store.getText(key)))).map(Number));
    };
  return {
    title: `\`transact\` on two keys, ${formatCount(size)} times`,
    size,
    balsa: { name: "Balsa", pids: balsa.pids, prepare: async () => callOf(balsa, onBalsa) },
    peer: { name: "`stm()` of `etcd3`", pids: etcd.pids, prepare: async () => callOf(etcd, onEtcd) },
  };
}

async function readJson(client: Etcd3, prefix: string): Promise<Map<string, unknown>> {
  const values = new Map<string, unknown>();
  const { start, end } = Range.prefix(prefix);
  for (let from = start; ;) {
    const { kvs, more } = await client.kv.range({ key: from, range_end: end, limit: keysPerPage });
    for (const { key, value } of kvs) values.set(key.toString(), JSON.parse(value.toString()));
    const last = kvs.at(-1);
    if (!more || last === undefined) return values;
    from = Buffer.concat([last.key, Buffer.of(0)]);
  }
}
