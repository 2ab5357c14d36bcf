/**
 * @module
 * The keys with a lease in an export.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { withTtlsAsExpiries } from "../../../../src/cli/import/export-ttls.ts";
import { type Item, textOf } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { collect } from "../../../support/streams.ts";

const hour = 3_600_000;

describe("an export of keys with a lease", () => {
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster();
  });
  afterEach(() => cluster.close());

  /** Calls `meanwhile` after the keys are listed, and before their leases are read. */
  async function exported(meanwhile: () => unknown = () => undefined): Promise<Item[]> {
    async function* listing(): AsyncGenerator<Item> {
      const items = await collect(cluster.client.list({ prefix: "" }));
      await meanwhile();
      yield* items;
    }
    return await collect(withTtlsAsExpiries(cluster.client, listing()));
  }

  it("gives a key's own ttl as an expiry after the remaining time", async () => {
    await cluster.client.put("revoked", "1", { ttl: "1h" });
    await cluster.advance(60_000);
    const before = Date.now();
    const [item] = await exported();
    expect(item?.lease).to.equal(null);
    expect(Number(item?.expires) - (hour - 60_000)).to.be.within(before, Date.now());
  });

  it("keeps the order, and the lease of a lock and of a renewed key", async () => {
    const { client } = cluster;
    const keys = Array.from({ length: 70 }, (_, at) => `k${100 + at}`);
    await Promise.all(keys.map((key, at) => client.put(key, "", at % 2 === 0 ? { ttl: "1h" } : {})));
    await client.lock("nightly");
    await client.leases.keepAlive(String((await client.getItem("k100"))?.lease));
    const [lock, ...items] = await exported();
    expect(lock?.lease).to.be.a("string");
    expect(items.map(({ key }) => textOf(key))).to.deep.equal(keys);
    expect(items.filter(({ lease }) => lease !== null).map(({ key }) => textOf(key))).to.deep.equal(["k100"]);
    expect(items.filter(({ expires }) => expires !== undefined)).to.have.length(34);
  });

  it("has the newer state of a key that is put meanwhile, and does not make a deleted one permanent", async () => {
    const { client } = cluster;
    for (const key of ["a", "b", "c"]) await client.put(key, "old", { ttl: "1h" });
    const change = () =>
      Promise.all([client.put("a", "new", { ttl: "2h" }), client.put("b", "new"), client.delete("c")]);
    const states = (await exported(change)).map(({ value, lease, expires }) => [textOf(value), !!lease, !!expires]);
    expect(states).to.deep.equal([
      ["new", false, true],
      ["new", false, false],
      ["old", true, false],
    ]);
  });
});
