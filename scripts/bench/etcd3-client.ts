/**
 * @module
 * Calls a cluster over etcd's gRPC protocol, through npm's `etcd3`.
 */

import type { Etcd3 } from "etcd3";
import type { Client, Store } from "./store.ts";

export interface Etcd3Store extends Store {
  /** The leader's address. */
  readonly url: string;
  /** The connection to the leader. */
  readonly connection: Etcd3;
}

export function etcd3Client(leader: Etcd3, follower: Etcd3): Client {
  return {
    put: (key, value) => leader.put(key).value(value).exec(),
    get: async (key) => (await leader.get(key).buffer()) ?? undefined,
    // An election, because the lock of etcd3 fails instead of waiting in a queue.
    async lockAndRelease(name) {
      const campaign = leader.election(name).campaign("");
      await campaign.wait();
      await campaign.resign();
    },
    async watch(key, onPut) {
      const watcher = await follower.watch().key(key).create();
      watcher.on("put", onPut);
      return () => watcher.cancel();
    },
  };
}
