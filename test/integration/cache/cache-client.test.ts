/**
 * @module
 * Cache groups through the client, on a real node.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import type { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { BalsaClient, type BalsaNode, startNode, textOf } from "../../../src/index.ts";
import { failureOf } from "../../support/until.ts";

describe("cache groups through the client", () => {
  let node: BalsaNode;
  let loads = 0;

  before(async () => {
    node = await startNode({ caches: { own: (key) => (key === "none" ? null : `${key} ${++loads}`) } });
    await node.ready();
  });

  after(() => node.close());

  it("serve values, and invalidate them", async () => {
    const own = node.client.cache("own");
    expect(textOf((await own.get("a/../b ä")) ?? new Uint8Array())).to.equal("a/../b ä 1");
    expect(await own.getText("a/../b ä")).to.equal("a/../b ä 1");
    await own.forget("a/../b ä");
    expect(await own.getText("a/../b ä")).to.equal("a/../b ä 2");
    expect(await own.get("none")).to.equal(undefined);
  });

  it("are created, listed, updated and deleted", async () => {
    const { caches } = node.client;
    const prefix = new Uint8Array([0xff]);
    await caches.put("bytes", { source: { store: { prefix } }, bytesMax: 100 });
    await caches.put("bytes", { source: { store: { prefix } }, ttl: "1m" });
    await node.client.put(new Uint8Array([0xff, 0x61]), "1");
    expect(await node.client.cache("bytes").getText("a")).to.equal("1");
    expect((await caches.list()).map(({ name }) => name)).to.deep.equal(["bytes", "own"]);
    expect(await caches.get("bytes")).to.include({ name: "bytes", ttl: "1m", loads: 1 });
    await caches.delete("bytes");
    expect(((await failureOf(caches.get("bytes"))) as BalsaError).code).to.equal("NO_SUCH_GROUP");
    expect(((await failureOf(node.client.cache("bytes").get("a"))) as BalsaError).code).to.equal("NO_SUCH_GROUP");
  });

  it("never serve anything older than a session has seen", async () => {
    await node.client.caches.put("store", { source: { store: { prefix: "" } } });
    await using client = new BalsaClient({ endpoints: [node.httpUrl], session: true });
    await client.put("k", "1");
    expect(await client.cache("store").getText("k")).to.equal("1");
    const ahead = { headers: { "balsa-min-revision": String(client.revision + 1), "balsa-timeout": "50ms" } };
    expect((await fetch(`${node.httpUrl}/_geecache/store/k`, ahead)).status).to.equal(503);
    await node.client.caches.delete("store");
  });

  it("reject invalid requests before anything is sent", async () => {
    expect(() => node.client.cache("")).to.throw("the group");
    for (const call of [
      node.client.cache("own").get(""),
      node.client.caches.put("g", {} as never),
      node.client.caches.get(""),
    ])
      expect(((await failureOf(call)) as BalsaError).code).to.equal("BAD_REQUEST");
  });
});
