import { expect } from "chai";
import { Keyv, type KeyvOptions } from "keyv";
import { afterEach, beforeEach, describe, it } from "mocha";
import { keyvStore } from "../../../src/adapters/keyv.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { awkwardKeys, keysOf } from "../../support/client/adapters.ts";
import { failureOf } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

// test/project/install/examples.ts runs keyv's own suite.
describe("keyvStore", () => {
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster({ now: new Date("2030-01-01") });
  });

  afterEach(async () => {
    await cluster.close();
  });

  function keyvOf(options: KeyvOptions = {}): Keyv {
    return new Keyv({ store: keyvStore(cluster.client), throwOnErrors: true, ...options });
  }

  async function entriesOf(keyv: Keyv): Promise<unknown[]> {
    return await Array.fromAsync(keyv.iterator?.(undefined) ?? []);
  }

  it("finds its entries after other code has tested for its properties", async () => {
    const store = keyvStore(cluster.client);
    const keyv = keyvOf({ store, namespace: "codes" });
    await keyv.set("a", 1);
    expect("namespace" in store).to.equal(true);
    store.on("error", () => undefined);
    expect(await keyv.get("a")).to.equal(1);
    expect(["get", "hasMany", "namespace"].filter((name) => name in store)).to.include("hasMany");
    expect([await keyv.get("a"), await entriesOf(keyv)]).to.deep.equal([1, [["a", 1]]]);
  });

  it("only warns if the deletion fails that keyv before 5.4 starts for an expired entry, and never awaits", async () => {
    const store = Object.assign(keyvStore(cluster.client), { namespace: "n" });
    await store.set("n:expired", JSON.stringify({ value: 1, expires: 1 }));
    await store.set("n:live", JSON.stringify({ value: 2 }));
    const down = new Error("down");
    cluster.client.delete = () => Promise.reject(down);
    const entries = store.iterator("n");
    await entries.next();
    const warnings = await warningsDuring(async () => {
      expect([await store.delete("n:n:expired"), await store.delete("n:expired")]).to.deep.equal([false, false]);
    });
    expect(String(warnings)).to.include("the deletion of an expired entry failed");
    await entries.next();
    await warningsDuring(async () => {
      for (const key of ["n:live", "n:expired"]) expect(await failureOf(store.delete(key))).to.equal(down);
    });
  });

  it("warns of an outage that keyv hides, once a minute for all stores of a client, and without keys", async () => {
    const client = cluster.connect();
    cluster.disconnect(client);
    const counts: number[] = [];
    for (const pause of ["15s", "1m", "15s"] as const) {
      const warnings = await warningsDuring(async () => {
        const keyv = new Keyv({ store: keyvStore(client) });
        await Promise.all([keyv.get("login-1"), keyv.get("login-2"), cluster.advance(pause)]);
      });
      for (const warning of warnings)
        expect(warning)
          .to.match(/get failed with [A-Z]+\./)
          .and.not.to.include("login");
      counts.push(warnings.length);
    }
    expect(counts).to.deep.equal([1, 0, 1]);
  });

  it("warns and rejects in each method", async () => {
    const client = cluster.connect();
    const store = keyvStore(client);
    client.close();
    const calls: Record<string, () => Promise<unknown>> = {
      get: () => store.getMany(["a"]),
      has: () => store.hasMany(["a"]),
      set: () => store.setMany([{ key: "a", value: 1 }]),
      delete: () => store.deleteMany(["a"]),
      clear: () => store.clear(),
      iterator: () => store.iterator().next(),
    };
    for (const [method, call] of Object.entries(calls)) {
      expect(String(await warningsDuring(() => failureOf(call())))).to.include(`keyvStore: ${method} failed`);
      await cluster.advance("1m");
    }
  });

  it("takes a life below a second, by the client's clock", async () => {
    const store = keyvStore(cluster.client);
    await store.set("a", "1", 50);
    await cluster.advance("49ms");
    expect(await store.get("a")).to.equal("1");
    await cluster.advance("1ms");
    expect([await store.get("a"), await store.has("a")]).to.deep.equal([undefined, false]);
    expect((await store.iterator().next()).done).to.equal(true);
    await cluster.advance("3s");
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });

  it("ends the expiry of a value that is set again without one", async () => {
    const keyv = keyvOf();
    await keyv.set("a", 1, 60_000);
    await keyv.set("a", Buffer.of(255));
    await keyv.set("b", 2, Number.MAX_SAFE_INTEGER);
    await cluster.advance("70s");
    expect(await keyv.get(["a", "b"])).to.deep.equal([Buffer.of(255), 2]);
  });

  it("takes any text as a key", async () => {
    const keyv = keyvOf({ useKeyPrefix: false });
    const entries = awkwardKeys.map((key, value) => ({ key, value }));
    expect(await keyv.setMany(entries)).to.deep.equal(entries.map(() => true));
    expect(await keyv.getMany([...awkwardKeys])).to.deep.equal(entries.map(({ value }) => value));
    expect(await entriesOf(keyv)).to.have.deep.members(entries.map(({ key, value }) => [key, value]));
    expect(await keyv.deleteMany([...awkwardKeys])).to.equal(true);
    expect(await keyv.hasMany([...awkwardKeys])).to.deep.equal(entries.map(() => false));
  });

  it("iterates over and clears only its own prefix and namespace", async () => {
    const keyv = keyvOf({ namespace: "a" });
    const others = ["ab", "a:b", "a/b", ""].map((namespace) => keyvOf({ namespace }));
    others.push(keyvOf({ namespace: "a", store: keyvStore(cluster.client, { prefix: "keyv/a/" }) }));
    for (const [at, other] of others.entries()) await other.set("c", at);
    await keyv.setMany(Array.from({ length: 70 }, (_, at) => ({ key: `b:c${at}`, value: at })));
    expect(await entriesOf(keyv)).to.have.length(70);
    await keyv.clear();
    expect(await entriesOf(keyv)).to.deep.equal([]);
    for (const [at, other] of others.entries()) expect(await other.get("c")).to.equal(at);
  });

  it("rejects clear on a store that two namespaces share, and empties neither", async () => {
    const store = keyvStore(cluster.client);
    const [pages, codes] = [keyvOf({ store, namespace: "pages" }), keyvOf({ store, namespace: "codes" })];
    await Promise.all([pages.set("home", "<p>"), codes.set("ann", "4711")]);
    const warnings = await warningsDuring(async () => {
      expect(String(await failureOf(store.clear()))).to.include("give each Keyv its own store");
    });
    expect(warnings.join()).to.include("clear failed");
    expect(await keysOf(cluster.client)).to.deep.equal(["keyv/codes/codes:ann", "keyv/pages/pages:home"]);
  });

  it("rejects the iterator of a Keyv whose store another namespace has taken", async () => {
    const store = keyvStore(cluster.client);
    const [pages, codes] = [keyvOf({ store, namespace: "pages" }), keyvOf({ store, namespace: "codes" })];
    await Promise.all([pages.set("home", "<p>"), codes.set("ann", "4711")]);
    const warnings = await warningsDuring(async () => {
      expect(String(await failureOf(entriesOf(pages)))).to.include("give each Keyv its own store");
    });
    expect(warnings.join()).to.include("iterator failed");
    expect(await entriesOf(codes)).to.deep.equal([["ann", "4711"]]);
  });

  it("deletes the entry whose new value is too large, and still writes the others", async () => {
    const store = keyvStore(cluster.client);
    const keys = Array.from({ length: 70 }, (_, at) => `k${at}`);
    await store.setMany(keys.map((key) => ({ key, value: "old" })));
    const entries = keys.map((key, at) => ({ key, value: at === 0 ? "x".repeat(1_100_000) : "new" }));
    await warningsDuring(async () => {
      expect(await failureOf(store.setMany(entries))).to.include({ code: "VALUE_TOO_LARGE" });
    });
    expect(await store.getMany(keys)).to.deep.equal([undefined, ...Array(69).fill("new")]);
  });

  it("keeps the old value while the disks are full", async () => {
    const { client } = cluster;
    const store = keyvStore(client);
    await store.set("a", "old");
    client.put = () => Promise.reject(new BalsaError("STORAGE_FULL", "the disks are full"));
    await warningsDuring(async () => {
      expect(await failureOf(store.set("a", "new"))).to.include({ code: "STORAGE_FULL" });
    });
    expect(await store.get("a")).to.equal("old");
  });

  it("keeps the value of a set that follows a rejected one at once", async () => {
    const store = keyvStore(cluster.client);
    await warningsDuring(() => Promise.all([failureOf(store.set("a", "x".repeat(1_100_000))), store.set("a", "new")]));
    expect(await store.get("a")).to.equal("new");
  });

  it("keeps the value of a set that starts while a rejected one deletes the entry", async () => {
    const { client } = cluster;
    const store = keyvStore(client);
    const deleteKey = client.delete.bind(client);
    let later: Promise<unknown> | undefined;
    client.delete = async (key) => {
      // The deletion takes two round trips, and the later set starts between them.
      await client.put("other", "");
      later = store.set("a", "new");
      await client.put("other", "");
      return await deleteKey(key);
    };
    await warningsDuring(() => failureOf(store.set("a", "x".repeat(1_100_000))));
    await later;
    expect(await store.get("a")).to.equal("new");
  });

  it("lets the only Keyv of a store change its namespace, also after the app has added a listener", async () => {
    const store = keyvStore(cluster.client);
    const keyv = keyvOf({ store });
    await keyv.set("a", 1);
    store.on("error", () => undefined);
    keyv.namespace = "pages";
    await keyv.set("a", 2);
    expect(await entriesOf(keyv)).to.deep.equal([["a", 2]]);
    await keyv.clear();
    expect(await keysOf(cluster.client)).to.deep.equal(["keyv/keyv/keyv:a"]);
  });

  it("leaves the client open when it disconnects", async () => {
    await keyvOf().disconnect();
    expect(await keyvOf().set("a", 1)).to.equal(true);
  });

  it("rejects a life that is no number", async () => {
    const warnings = await warningsDuring(async () => {
      expect(await failureOf(keyvStore(cluster.client).set("a", "1", Number.NaN))).to.include({ code: "BAD_REQUEST" });
    });
    expect(String(warnings)).to.include("set failed with BAD_REQUEST");
  });
});
