/**
 * @module
 * Every call that takes a JSON value or a duration reads it in the same way.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { failureOf } from "../../../support/until.ts";

describe("what programs pass to the client", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;

  beforeEach(async () => {
    cluster = await memoryCluster({ now: new Date("2030-01-01") });
    client = cluster.client;
  });

  afterEach(() => cluster.close());

  /** Each writes the value, and returns what a reader gets. */
  const roundTrips: Readonly<Record<string, (value: unknown) => Promise<unknown>>> = {
    putJson: (value) => client.putJson("k", value).then(() => client.getJson("k")),
    update: (value) => client.update("k", () => value).then(() => client.getJson("k")),
    add: async (value) => (await client.queue("q").get(await client.queue("q").add(value)))?.value,
    register: (value) => client.register("s", value).then(async () => [...(await client.discover("s")).values()][0]),
    publish: async (value) => {
      const received: unknown[] = [];
      await client.channel("c").subscribe((message) => received.push(message));
      await client.channel("c").publish(value);
      await cluster.advance("1s");
      return received[0];
    },
  };

  for (const [call, roundTrip] of Object.entries(roundTrips)) {
    it(`${call} keeps a Set and a Map, and rejects what would become {}`, async () => {
      // `update` awaits what its callback returns.
      const lossy = [new Map([[{}, 1]]), ...(call === "update" ? [] : [Promise.resolve(1)])];
      for (const value of lossy) expect(await failureOf(roundTrip(value))).to.include({ code: "BAD_REQUEST" });
      expect((await client.keysPage({ prefix: "" })).items).to.deep.equal([]);
      expect(await roundTrip(new Map([["to", new Set(["ada"])]]))).to.deep.equal({ to: ["ada"] });
    });
  }

  it("takes a duration in words, or in several units, for every time to live", async () => {
    const ttl = "1 hour and 30 minutes";
    await client.put("put", "", { ttl });
    await client.increment("increment", 1, { ttl: "1h30m" });
    await client.txn({ then: [{ put: { key: "txn", value: "", ttl: "1.5h" } }] });
    await client.leases.grant(ttl);
    await client.lock("lock", { ttl });
    await client.register("service", 1, { ttl });
    const lives = [];
    for await (const { ttlMs } of client.leases.list()) lives.push(ttlMs);
    expect(lives).to.deep.equal(Array.from({ length: 6 }, () => 5_400_000));
  });

  it("sends durations of tokens and cache groups in the form that nodes read", async () => {
    const { expiresAt } = await client.tokens.create("app", { read: [""], ttl: "2 weeks" });
    expect(expiresAt).to.equal("2030-01-15T00:00:00.000Z");
    await client.caches.put("users", { source: { store: { prefix: "users/" } }, ttl: "1h30m" });
    expect(await client.caches.get("users")).to.include({ ttl: "5400s" });
  });

  it("adds a duration in expires to the client's clock, in every write", async () => {
    await cluster.advance("1h");
    const expires = "10m";
    await client.put("put", "", { expires });
    await client.putJson("putJson", 1, { expires });
    await client.increment("increment", 1, { expires });
    await client.update("update", () => 1, { expires });
    const put = (key: string) => ({ put: { key, value: "", expires } });
    await client.txn({ then: [put("txn"), { txn: { then: [put("nested")] } }] });
    await client.txn({ if: [{ key: "put", target: "version", op: "=", operand: 0 }], else: [put("else")] });
    const times = (await client.keysPage({ prefix: "" })).items.map((item) => item.expires?.toISOString());
    expect(times).to.deep.equal(Array.from({ length: 7 }, () => "2030-01-01T01:10:00.000Z"));
    await cluster.advance(expires);
    expect((await client.keysPage({ prefix: "" })).items).to.deep.equal([]);
  });

  it("takes a duration in expires among the operations of job.done", async () => {
    const queue = client.queue<number>("mail");
    const done = new Promise<void>((resolve, reject) => {
      queue.work((_, job) => job.done([{ put: { key: "receipt", value: "", expires: "10m" } }]).then(resolve, reject));
    });
    await queue.add(1);
    await done;
    expect((await client.get("receipt"))?.expires).to.deep.equal(new Date("2030-01-01T00:10:00Z"));
  });

  it("counts a duration in expires from the call, however often update tries", async () => {
    const change = async (now: unknown): Promise<number> => {
      if (now === undefined) await client.putJson("k", 1).then(() => cluster.advance("1s"));
      return 2;
    };
    await client.update("k", change, { expires: "1m0s" });
    expect((await client.get("k"))?.expires).to.deep.equal(new Date("2030-01-01T00:01:00Z"));
  });

  it("rounds a fraction of a millisecond up", async () => {
    await client.put("text", "", { ttl: "1500.2ms" });
    await client.put("number", "", { ttlMs: 1_500.2 });
    await client.leases.grant(1_500.2);
    const lives = [];
    for await (const { ttlMs } of client.leases.list()) lives.push(ttlMs);
    expect(lives).to.deep.equal([1_501, 1_501, 1_501]);
    await client.put("expires", "", { expires: "0.2ms" });
    const found = await client.get("expires", { level: "stale", maxAgeMs: 5_000.2 });
    expect(found?.expires).to.deep.equal(new Date("2030-01-01T00:00:00.001Z"));
  });
});
