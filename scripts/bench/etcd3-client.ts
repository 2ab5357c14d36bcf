/**
 * @module
 * Calls a cluster over etcd's gRPC protocol, through npm's `etcd3`.
 */

import { readFileSync } from "node:fs";
import { Etcd3 } from "etcd3";
import type { Stage } from "../stage/stage.ts";
import type { Client } from "./store.ts";

/** The connection closes with the stage. `ca` is the path of the CA's certificate, if the node has TLS. */
export function connectEtcd3(stage: Stage, url: string, ca: string | undefined): Etcd3 {
  const tls = ca !== undefined && {
    credentials: { rootCertificate: readFileSync(ca) },
    // TLS allows no IP address as the server name.
    grpcOptions: { "grpc.ssl_target_name_override": "localhost" },
  };
  const connection = new Etcd3({ hosts: url, ...tls });
  stage.defer(() => connection.close());
  return connection;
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
