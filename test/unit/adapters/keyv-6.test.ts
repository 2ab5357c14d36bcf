import { expect } from "chai";
import { Keyv as Keyv5, type KeyvOptions as Keyv5Options } from "keyv";
import { Keyv } from "keyv-6";
import { afterEach, beforeEach, describe, it } from "mocha";
import { keyvStore } from "../../../src/adapters/keyv.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { awkwardKeys, keysOf } from "../../support/client/adapters.ts";

describe("keyvStore with keyv 6", () => {
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster();
  });

  afterEach(async () => {
    await cluster.close();
  });

  function keyvOf(namespace?: string, store = keyvStore(cluster.client)): Keyv {
    return new Keyv({ store, ...(namespace !== undefined && { namespace }) });
  }

  function keyv5Of(options: Keyv5Options = {}): Keyv5 {
    return new Keyv5({ store: keyvStore(cluster.client), throwOnErrors: true, ...options });
  }

  async function entriesOf(keyv: Keyv): Promise<unknown[]> {
    return await Array.fromAsync(keyv.iterator());
  }

  it("keeps the namespaces of one store apart, also when it iterates and clears", async () => {
    const store = keyvStore(cluster.client);
    const all = ["a", "ab", undefined, "a:b", "a/b", "c::d", "e:"].map((namespace) => keyvOf(namespace, store));
    for (const [at, keyv] of all.entries()) await keyv.set("b:k", at);
    for (const [at, keyv] of all.entries()) {
      expect(await keyv.get("b:k")).to.equal(at);
      expect(await entriesOf(keyv)).to.deep.equal([["b:k", at]]);
      await keyv.clear();
      expect(await keysOf(cluster.client)).to.have.length(all.length - at - 1);
    }
  });

  it("reports whether it has deleted an entry, even if the transaction's results were lost", async () => {
    const { client } = cluster;
    const txn = client.txn.bind(client);
    const keyv = keyvOf("a");
    await keyv.set("k", 1);
    client.txn = async (transaction) => ({ ...(await txn(transaction)), results: null });
    expect([await keyv.delete("k"), await keyv.delete("k")]).to.deep.equal([true, false]);
  });

  it("uses the namespace of a store if it has none itself", async () => {
    await keyvOf(undefined, Object.assign(keyvStore(cluster.client), { namespace: "a" })).set("k", 1);
    expect([await keyvOf("a").get("k"), await keyvOf().get("k")]).to.deep.equal([1, undefined]);
  });

  it("reports for each key whether deleteMany found it", async () => {
    const keyv = keyvOf("a");
    await keyv.set("here", 1);
    expect(await keyv.deleteMany(["missing", "here"])).to.deep.equal([false, true]);
  });

  it("takes any text as a key", async () => {
    const keyv = keyvOf("a");
    const keys = [...awkwardKeys.filter((key) => key !== ""), "k", "a:k", "a::k", ":k", "::1"];
    const entries = keys.map((key, value) => ({ key, value }));
    expect(await keyv.setMany(entries)).to.deep.equal(keys.map(() => true));
    expect(await keyv.getMany(keys)).to.deep.equal(entries.map(({ value }) => value));
    expect(await entriesOf(keyv)).to.have.deep.members(entries.map(({ key, value }) => [key, value]));
    await keyv.clear();
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });

  it("lets entries expire", async () => {
    const keyv = keyvOf("a");
    await keyv.set("short", 1, 60_000);
    await keyv.setMany([{ key: "long", value: 2, ttl: 600_000 }]);
    await cluster.advance("70s");
    expect(await keysOf(cluster.client)).to.deep.equal(["keyv/a/a:long"]);
  });

  for (const namespace of ["codes", undefined]) {
    const options = namespace === undefined ? {} : { namespace };

    it(`shares the entries of ${namespace ?? "the default namespace"} with keyv 5, in both directions`, async () => {
      const [old, keyv] = [keyv5Of(options), keyvOf(namespace)];
      await old.set("from:5", Buffer.of(255));
      await keyv.set("from:6", { n: 6 });
      expect([await keyv.get("from:5"), await old.get("from:6")]).to.deep.equal([Buffer.of(255), { n: 6 }]);
      expect(await entriesOf(keyv)).to.have.length(2);
      await keyv.clear();
      expect(await keysOf(cluster.client)).to.deep.equal([]);
    });

    it(`finds unprefixed entries of ${namespace ?? "the default namespace"}, and never revives them`, async () => {
      const keyv = keyvOf(namespace);
      await keyv5Of({ ...options, useKeyPrefix: false }).set("replaced", 1);
      // As Balsa 0.3 stored it for keyv 6.
      const released = JSON.stringify({ name: "deleted", value: '{"value":2}' });
      await cluster.client.put(`keyv/${namespace ?? "%"}/deleted`, released);
      expect(await keyv.getMany(["replaced", "deleted"])).to.deep.equal([1, 2]);
      expect(await entriesOf(keyv)).to.have.deep.members([
        ["replaced", 1],
        ["deleted", 2],
      ]);
      await keyv.set("replaced", 3, 60_000);
      expect([await keyv.get("replaced"), await keyv.delete("deleted")]).to.deep.equal([3, true]);
      await cluster.advance("70s");
      expect(await keysOf(cluster.client)).to.deep.equal([]);
    });
  }
});
