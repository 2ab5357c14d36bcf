/**
 * @module
 * Calls a cluster over etcd's gRPC protocol, through npm's `etcd3`.
 */

import { Campaign, type Etcd3 } from "etcd3";
import type { Client, Store } from "./store.ts";

const leaseSeconds = 60;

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
    async openLock(name) {
      const namespace = leader.namespace(`election/${name}/`);
      // When a namespace's last watch ends, etcd3 closes all its connections. Reconnecting is no cost of the store.
      const idle = await namespace.watch().key("idle").create();
      return {
        async acquireAndRelease() {
          const campaign = new Campaign(namespace, "", leaseSeconds);
          await campaign.wait();
          await campaign.resign();
        },
        close: () => idle.cancel(),
      };
    },
    async watch(key, onPut) {
      const watcher = await follower.watch().key(key).create();
      watcher.on("put", onPut);
      return () => watcher.cancel();
    },
  };
}
