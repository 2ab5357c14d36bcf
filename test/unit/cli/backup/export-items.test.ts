/**
 * @module
 * The keys with a lease in an export.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { exportedItems } from "../../../../src/cli/import/copy-command.ts";
import { type Item, textOf } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { countRequests } from "../../../support/client/adapters.ts";
import { collect } from "../../../support/streams.ts";

const hour = 3_600_000;

describe("an export of keys with a lease", () => {
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster();
  });
  afterEach(() => cluster.close());

  const exported = (): Promise<Item[]> => collect(exportedItems(cluster.client, ""));

  it("gives a key's own ttl as an expiry after the remaining time", async () => {
    await cluster.client.put("revoked", "1", { ttl: "1h" });
    const end = Number(cluster.now) + hour;
    await cluster.advance(60_000);
    const [item] = await exported();
    expect(item?.lease).to.equal(null);
    expect(Number(item?.expires)).to.be.closeTo(end, 5);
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

  it("needs no request for each key", async () => {
    for (const key of ["a", "b", "c"]) await cluster.client.put(key, "", { ttl: "1h" });
    const requests = countRequests(cluster.client);
    expect(await exported()).to.have.length(3);
    expect(requests.reads).to.equal(0);
  });
});
