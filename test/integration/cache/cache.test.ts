/**
 * @module
 * Cache groups on real nodes: those with the program's own loaders, and cluster-wide ones.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { startCluster } from "../../../src/cluster/start-cluster.ts";
import { startNode } from "../../../src/cluster/start-node.ts";
import { until } from "../../support/until.ts";

const get = async (url: string, path: string): Promise<readonly [number, string]> => {
  const response = await fetch(`${url}${path}`);
  return [response.status, await response.text()];
};

describe("cache groups of a cluster", function () {
  this.timeout(60_000); // Some start three nodes.

  it("serve what the program's functions return, loading each key once", async () => {
    const requested: string[] = [];
    const lines: string[] = [];
    await using node = await startNode({
      log: ({ message }) => lines.push(message),
      caches: {
        text: (key) => {
          requested.push(key);
          return key === "none" ? undefined : `value of ${key}`;
        },
        bytes: { load: async () => new Uint8Array([255]), bytesMax: 10, ttlMs: 60_000 },
        broken: () => {
          throw new Error("no database");
        },
        large: () => new Uint8Array(1024 * 1024 + 1),
        bound: {
          load(key) {
            return this === undefined ? "" : key;
          },
        },
        slow: { load: () => new Promise<string>(() => undefined), timeoutMs: 50 },
      },
    });
    await node.ready();
    const { httpUrl } = node;
    for (let time = 0; time < 2; time++)
      expect(await get(httpUrl, "/_geecache/text/a/%C3%A4")).to.deep.equal([200, "value of a/ä"]);
    expect((await get(httpUrl, "/_geecache/text/none"))[0]).to.equal(404);
    expect((await get(httpUrl, "/_geecache/text/%FF"))[0]).to.equal(404);
    expect(requested).to.deep.equal(["a/ä", "none"]);
    const bytes = await fetch(`${httpUrl}/_geecache/bytes/a`);
    expect(new Uint8Array(await bytes.arrayBuffer())).to.deep.equal(new Uint8Array([255]));
    expect((await get(httpUrl, "/_geecache/broken/a"))[0]).to.equal(502);
    expect(lines).to.include("cache group broken: no database");
    expect((await get(httpUrl, "/_geecache/slow/a"))[0]).to.equal(504);
    expect((await get(httpUrl, "/_geecache/large/a"))[0]).to.equal(502);
    expect(await get(httpUrl, "/_geecache/bound/a")).to.deep.equal([200, "a"]);
  });

  it("load each key of the program's functions at one node", async () => {
    let loads = 0;
    await using cluster = await startCluster({
      nodes: 3,
      tokens: "accepted",
      caches: { g: (key) => `${key} ${++loads}` },
    });
    await Promise.all(cluster.nodes.map((node) => node.ready()));
    const values = await Promise.all(cluster.nodes.map(({ httpUrl }) => get(httpUrl, "/_geecache/g/a")));
    expect(values).to.deep.equal([200, 200, 200].map((status) => [status, "a 1"]));
    const [first, second] = cluster.nodes;
    expect((await fetch(`${first?.httpUrl}/_geecache/g/a`, { method: "DELETE" })).status).to.equal(204);
    expect(await get(second?.httpUrl ?? "", "/_geecache/g/a")).to.deep.equal([200, "a 2"]);
    // Its client has a token that other nodes do not know.
    await first?.client.cache("g").forget("a");
    for (const { client } of cluster.nodes) expect(await client.cache("g").getText("a")).to.equal("a 3");
  });

  it("over the store are as fresh as the contacted node's last response", async () => {
    await using cluster = await startCluster({ nodes: 3 });
    const [first, second] = cluster.nodes.map(({ httpUrl }) => httpUrl);
    const body = JSON.stringify({ source: { store: { prefix: "p/" } } });
    const made = await until("the cluster has the level of cache groups", async () => {
      const { status } = await fetch(`${first}/cache/g`, { method: "PUT", body });
      return status === 404 ? undefined : status;
    });
    expect(made).to.equal(201);
    for (let value = 0; value < 30; value++) {
      await fetch(`${first}/key/p/a`, { method: "PUT", body: String(value) });
      expect(await get(first ?? "", "/_geecache/g/a")).to.deep.equal([200, String(value)]);
    }
    await until("the other node has the last write", async () => {
      const [, value] = await get(second ?? "", "/_geecache/g/a");
      return value === "29" ? value : undefined;
    });
  });
});
