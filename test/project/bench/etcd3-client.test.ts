import { expect } from "chai";
import { Etcd3 } from "etcd3";
import { describe, it } from "mocha";
import { etcd3Client } from "../../../scripts/bench/etcd3-client.ts";
import { FaultProxy } from "../../../scripts/stage/fault-proxy.ts";
import { sharedEtcdNode } from "../../support/etcd/node.ts";

describe("the benchmark's client for etcd", () => {
  const node = sharedEtcdNode();

  it("keeps its connection while callers contend for a lock", async () => {
    let connections = 0;
    const proxy = await FaultProxy.listen(
      {
        onConnection(connection) {
          connections += 1;
          connection.open();
        },
      },
      Number(new URL(node.url).port),
    );
    const etcd = new Etcd3({ hosts: `http://127.0.0.1:${proxy.port}` });
    const lock = await etcd3Client(etcd, etcd).openLock("lock");
    try {
      for (let round = 0; round < 5; round++) {
        await Promise.all([lock.acquireAndRelease(), lock.acquireAndRelease(), lock.acquireAndRelease()]);
      }
      expect(connections).to.equal(1);
    } finally {
      await lock.close?.();
      etcd.close();
      await proxy.close();
    }
  });
});
