/**
 * @module
 * The cache in a program's memory, in front of real nodes.
 */

import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { StoreCache } from "../../../src/adapters/cache/index.ts";
import { type BalsaClient, type Cluster, startCluster, textOf } from "../../../src/index.ts";
import { until } from "../../support/until.ts";

describe("a cache in front of the store", function () {
  this.timeout(60_000);

  let cluster: Cluster;
  let cache: StoreCache<string>;

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
  });

  beforeEach(async () => {
    await cluster.client.deleteRange({ prefix: "p/" });
    cache = cacheOf(cluster.client);
  });

  afterEach(() => cache.close());

  after(() => cluster.close());

  function cacheOf(client: BalsaClient): StoreCache<string> {
    return new StoreCache({ client, prefix: "p/", parse: textOf });
  }

  /** Waits until the cache follows the store. From then on it caches what it loads. */
  async function following(one: StoreCache<string>): Promise<void> {
    await until("the cache follows the store", async () => {
      await one.get("probe");
      return one.counts.entries > 0 ? true : undefined;
    });
  }

  it("loads a value once, and caches it", async () => {
    await cluster.client.put("p/a", "1");
    // Its watch starts after the put, so it reports nothing about it.
    await using later = cacheOf(cluster.client);
    await following(later);
    const { loads } = later.counts;
    const values = await Promise.all(Array.from({ length: 100 }, () => later.get("a")));
    expect(new Set(values)).to.deep.equal(new Set(["1"]));
    expect(await later.get(new Uint8Array([0x61]))).to.equal("1");
    expect(later.counts.loads - loads).to.equal(1);
    expect(later.counts.deduplicatedLoads).to.equal(99);
  });

  it("caches bytes of the class that the client returns, and no buffer pool with them", async () => {
    await cluster.client.put("p/a", "1");
    await using bytes = new StoreCache({ client: cluster.client, prefix: "p/" });
    const value = await bytes.get("a");
    expect(value?.buffer.byteLength).to.equal(1);
    expect(Buffer.isBuffer(value) && value.toString()).to.equal("1");
  });

  it("sees changes by other clients, including deletes and new keys", async () => {
    await following(cache);
    const seen = async (value: string | undefined): Promise<void> => {
      await until(`the cache gives ${value}`, async () => ((await cache.get("a")) === value ? true : undefined));
    };
    await seen(undefined);
    await cluster.client.put("p/a", "1");
    await seen("1");
    await cluster.client.put("p/a", "2");
    await seen("2");
    await cluster.client.deleteRange({ prefix: "p/" });
    await seen(undefined);
  });

  it("distinguishes a value that is parsed to null from a missing one", async () => {
    const asJson = (value: Uint8Array): unknown => JSON.parse(textOf(value));
    await using json = new StoreCache({ client: cluster.client, prefix: "p/", parse: asJson });
    await json.put("a", "null");
    for (let time = 0; time < 3; time++) expect(await json.get("a")).to.equal(null);
    expect(await json.get("b")).to.equal(undefined);
  });

  it("releases a caller whose signal fires, and keeps loading for the others", async () => {
    await cluster.node("n1").close();
    const cancellation = new AbortController();
    const hurried = cache.get("a", { signal: cancellation.signal });
    const deferrable = cache.get("a");
    cancellation.abort(new Error("no more"));
    expect(await hurried.catch((cause: Error) => cause.message)).to.equal("no more");
    await cluster.restart("n1");
    expect(await deferrable).to.equal(undefined);
  });

  it("returns its own writes at once", async () => {
    await following(cache);
    for (let value = 0; value < 50; value++) {
      await cache.put("a", String(value));
      expect(await cache.get("a")).to.equal(String(value));
    }
    await cache.delete("a");
    expect(await cache.get("a")).to.equal(undefined);
  });

  it("never caches a stale value, however writes and reads interleave", async () => {
    const caches = [cache, cacheOf(cluster.client), cacheOf(cluster.client)];
    await Promise.all(caches.map(following));
    for (let value = 0; value < 200; value++) {
      const reads = caches.map((one) => one.get("a"));
      await cluster.client.put("p/a", String(value));
      await Promise.all(reads);
    }
    for (const one of caches)
      await until("each has the last value", async () => ((await one.get("a")) === "199" ? true : undefined));
    for (const one of caches.slice(1)) one.close();
  });

  it("caches nothing while it cannot see changes, and follows the store again afterwards", async () => {
    await following(cache);
    await cluster.client.put("p/a", "1");
    await cluster.restart("n1");
    await until("the cache has noticed", async () => (cache.counts.entries === 0 ? true : undefined));
    await cluster.node("n1").ready();
    await following(cache);
    await cluster.client.put("p/a", "2");
    await until("it hears of changes again", async () => ((await cache.get("a")) === "2" ? true : undefined));
  });

  it("rejects options that it cannot use", () => {
    for (const option of [
      { ttlMs: "1m" },
      { bytesMax: -1 },
      { parse: "json" },
      { prefix: undefined },
      { client: {} },
    ]) {
      expect(() => new StoreCache({ client: cluster.client, prefix: "p/", ...(option as object) }))
        .to.throw(`StoreCache: ${Object.keys(option).join()}`)
        .with.property("code", "BAD_REQUEST");
    }
  });

  it("passes on the store's errors, and caches no failure", async () => {
    const codeOf = (call: Promise<unknown>): Promise<unknown> =>
      call.then(
        () => "none",
        (cause: { readonly code: string }) => cause.code,
      );
    expect(await codeOf(cache.get(""))).to.equal("BAD_REQUEST");
    await cluster.node("n1").close();
    expect(await codeOf(cache.get("a", { timeoutMs: 20 }))).to.equal("TIMEOUT");
    await cluster.restart("n1");
    await cluster.node("n1").ready();
    expect(await cache.get("a")).to.equal(undefined);
  });
});
