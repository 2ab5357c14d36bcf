/**
 * @module
 * Invalidating keys while other nodes load them, stop, or stay unreachable.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { problemOf } from "../../../support/server/client.ts";
import { until } from "../../../support/until.ts";
import { CacheCluster, type CacheNode, Documents } from "./support.ts";

describe("http: invalidated cache keys", () => {
  let cluster: CacheCluster;
  let node: CacheNode;
  let value: string;

  beforeEach(async () => {
    cluster = new CacheCluster();
    value = "old";
    const { url } = await cluster.addOrigin((_, response) => response.end(value));
    node = await cluster.addNode({ cacheOrigins: [url] });
    cluster.documents.put("g", { source: { origin: { url } } });
  });

  afterEach(() => cluster.close());

  it("are not cached by a node that loads from an owner that has not seen the invalidation", async () => {
    const requestTwice = async (): Promise<void> => {
      for (let time = 0; time < 2; time++) expect(await node.text(`g/${key}`)).to.equal("old");
    };
    await cluster.addMock("n2", ({ method }, response) => {
      if (method === "GET") return void response.writeHead(200, { "balsa-cache-fresh-ms": "60000" }).end(value);
      const reported = value === "old" ? requestTwice() : Promise.resolve();
      void reported.finally(() => {
        value = "new";
        response.writeHead(204).end();
      });
    });
    const key = cluster.keyOf("n2");
    expect((await node.forget(`g/${key}`)).status).to.equal(204);
    expect(await node.text(`g/${key}`)).to.equal("new");
  });

  it("need no confirmation from a member that stopped while responding", async () => {
    const cancellation = await cluster.addMock("n2", () => cancellation.end());
    expect(await node.text(`g/${cluster.keyOf("n2")}`)).to.equal("old");
    await until("the key is forgotten", async () => ((await node.forget("g/a")).status === 204 ? true : undefined));
  });

  it("become all keys of a group, for a member that missed too many", async () => {
    for (const key of ["a", "b"]) await node.get(`g/${key}`);
    const request = { "balsa-cache-peer": "n2", "balsa-cache-whole-group": "1" };
    expect((await node.forget("g/a", request)).status).to.equal(204);
    expect(await node.counts("g")).to.include({ entries: 0 });
  });
});

describe("http: a cache group that has changed", () => {
  const useFakeClock = fakeClocks();
  let cluster: CacheCluster;

  beforeEach(() => {
    cluster = new CacheCluster();
  });

  afterEach(() => cluster.close());

  it("serves nothing from its old source, even if a key's owner sees the change later", async () => {
    // The owner's wait for the group never times out.
    useFakeClock();
    const { url: origin } = await cluster.addOrigin(({ url }, response) => response.end(url));
    const late = new Documents();
    const [first, second] = [
      await cluster.addNode({ cacheOrigins: [origin] }),
      await cluster.addNode({ cacheOrigins: [origin] }, late),
    ];
    const key = cluster.keyOf("n2");
    for (const folder of ["a", "b"]) {
      const settings = { source: { origin: { url: `${origin}${folder}/` } } };
      cluster.documents.put("g", settings);
      const requested = first.text(`g/${key}`);
      // Lets the owner receive the request before it has the group.
      await first.text(`g/${cluster.keyOf("n1")}`);
      late.put("g", settings);
      expect(await requested).to.equal(`/${folder}/${key}`);
    }
    expect(await first.counts("g")).to.include({ peerErrors: 0 });
    expect((await second.counts("g")).loads).to.be.at.least(2);
  });

  it("is loaded by the requesting node when the owner does not see the change in time", async () => {
    const { url: origin } = await cluster.addOrigin(({ url }, response) => response.end(url));
    const first = await cluster.addNode({ cacheOrigins: [origin] });
    await cluster.addNode({ cacheOrigins: [origin] }, new Documents());
    cluster.documents.put("g", { source: { origin: { url: origin } } });
    const key = cluster.keyOf("n2");
    expect(await first.text(`g/${key}`)).to.equal(`/${key}`);
    expect(await first.counts("g")).to.include({ loads: 1, peerErrors: 1 });
    expect(problemOf(await first.get("none/a")).code).to.equal("NO_SUCH_GROUP");
  });
});
