/**
 * @module
 * What users of GeeCache and groupcache do, and what these lack.
 */

import { createServer, type Server } from "node:http";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { until } from "../../support/until.ts";

describe("users of GeeCache", function () {
  this.timeout(60_000);
  let cluster: Cluster;
  let origin: Server;
  let originUrl = "";
  const requested: string[] = [];

  before(async () => {
    // The table of GeeCache's example, behind HTTP.
    const scores: Readonly<Record<string, string>> = { "/Tom": "630", "/Jack": "589", "/Sam": "567" };
    origin = createServer((request, response) => {
      requested.push(request.url ?? "");
      const score = scores[request.url ?? ""];
      response.writeHead(score === undefined ? 404 : 200).end(score);
    });
    await new Promise<void>((resolve) => {
      origin.listen(0, "127.0.0.1", resolve);
    });
    const address = origin.address();
    originUrl = `http://127.0.0.1:${typeof address === "object" && address !== null ? address.port : 0}/`;
    cluster = await startCluster({ nodes: 3, cacheOrigins: [originUrl] });
    await put("/cache/scores", JSON.stringify({ bytesMax: 2048, source: { origin: { url: originUrl } } }));
    await put("/cache/store", JSON.stringify({ source: { store: { prefix: "scores/" } } }));
    // A node serves a group only once it has applied its creation.
    for (const { id, client } of cluster.nodes)
      await until(`${id} has both groups`, async () => (await client.caches.list()).length === 2 || undefined);
  });

  after(async () => {
    await cluster.close();
    origin.close();
  });

  function put(path: string, body: string): Promise<Response> {
    return fetch(`${cluster.nodes[0]?.httpUrl}${path}`, { method: "PUT", body });
  }

  /** Requests the path from each node. */
  async function get(path: string): Promise<readonly (readonly [number, string])[]> {
    return await Promise.all(
      cluster.nodes.map(async ({ httpUrl }) => {
        const response = await fetch(`${httpUrl}/_geecache/${path}`);
        return [response.status, await response.text()] as const;
      }),
    );
  }

  it("get a key from any node, and the source is queried once", async () => {
    expect(await get("scores/Tom")).to.deep.equal(Array(3).fill([200, "630"]));
    expect(await get("scores/Tom")).to.deep.equal(Array(3).fill([200, "630"]));
    expect(requested.filter((url) => url === "/Tom")).to.have.lengthOf(1);
  });

  for (const [path, status, words] of [
    ["scores", 400, "bad request"],
    ["nobody/Tom", 404, "no such group: nobody"],
    ["scores/kkk", 404, ""],
  ] as const) {
    it(`get ${status} for ${path}`, async () => {
      for (const [given, body] of await get(path)) {
        expect(given).to.equal(status);
        expect((JSON.parse(body) as { readonly detail: string }).detail).to.include(words);
      }
    });
  }

  it("read the store's current value, where GeeCache would keep serving its cached one", async () => {
    await put("/key/scores/Tom", "630");
    expect((await get("store/Tom"))[0]).to.deep.equal([200, "630"]);

    await put("/key/scores/Tom", "700");

    expect((await get("store/Tom"))[0]).to.deep.equal([200, "700"]);
  });
});
