/**
 * @module
 * Opening and closing the port for etcd's clients, and what that does to the store.
 */

import { createServer } from "node:net";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { startNode } from "../../../src/index.ts";
import { etcdUrlOf, postJson } from "../../support/etcd/node.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

describe("the port for etcd's clients", () => {
  let data: string;

  beforeEach(() => {
    data = temporaryDirectory();
  });

  it("never shows revision 0, and follows its address across restarts without taking a revision", async () => {
    {
      await using node = await startNode({ data, begin: { kind: "bootstrap" }, etcd: true });
      const { body } = await postJson(etcdUrlOf(node), "maintenance/status");
      expect(body["header"]).to.include({ revision: "1" });
      expect((await node.client.put("a", "1")).revision).to.equal(2);
    }
    await using node = await startNode({ data, etcd: true, advertiseEtcd: "store.example:2379" });
    await node.ready();
    const { body } = await postJson(etcdUrlOf(node), "cluster/member/list");
    expect(body).to.have.deep.nested.property("members[0].clientURLs", ["http://store.example:2379"]);
    expect(body["header"]).to.include({ revision: "2" });
  });

  it("fails the start if its address is in use", async () => {
    const occupant = createServer();
    await new Promise<void>((resolve) => occupant.listen(0, "127.0.0.1", resolve));
    const address = occupant.address();
    const etcd = `127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
    const failure = await failureOf(startNode({ etcd }));
    occupant.close();
    expect(String(failure)).to.include(`StartError: etcd ${etcd} is in use`);
  });
});
