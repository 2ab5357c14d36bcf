import { expect } from "chai";
import express from "express";
import { type Options, rateLimit } from "express-rate-limit";
import { rateLimit as rateLimit7 } from "express-rate-limit-7";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type RateLimitStore, rateLimitStore } from "../../../src/adapters/express-rate-limit.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { Apps, awkwardKeys, countRequests, keysOf } from "../../support/client/adapters.ts";
import { failureOf, until } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

describe("rateLimitStore", () => {
  const apps = new Apps();
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster({ now: new Date("2130-01-01T00:00:50Z") });
  });

  afterEach(async () => {
    apps.close();
    await cluster.close();
  });

  function storeOf(windowMs = 60_000, prefix?: string): RateLimitStore {
    const store = rateLimitStore(cluster.connect(), { prefix });
    store.init({ windowMs });
    return store;
  }

  function serve(options: Partial<Options>): Promise<string> {
    const limiter = rateLimit({ keyGenerator: () => "ann", store: rateLimitStore(cluster.connect()), ...options });
    return apps.serve(express().get("/", limiter, (_, response) => response.end()));
  }

  it("allows exactly the limit of concurrent requests to two apps, in each window", async () => {
    const urls = [await serve({ limit: 5 }), await serve({ limit: 5 })];
    for (let window = 0; window < 2; window++) {
      const responses = await Promise.all(Array.from({ length: 6 }).flatMap(() => urls.map((url) => fetch(url))));
      const statuses = responses.map(({ status }) => status).sort((a, b) => a - b);
      expect(statuses).to.deep.equal([...Array(5).fill(200), ...Array(7).fill(429)]);
      await cluster.advance("10s");
    }
  });

  for (const syncEvery of [undefined, "100ms"]) {
    it(`counts different limits separately, in any order of creation, with syncEvery ${syncEvery}`, async () => {
      const start = (limits: readonly unknown[]): RateLimitStore[] => {
        const client = cluster.connect();
        return limits.map((limit) => {
          const store = rateLimitStore(client, { syncEvery });
          rateLimit({ limit: limit as number, store });
          return store;
        });
      };
      const byPlan = (): number => 9;
      const [one, other] = [start([5, 600, byPlan]), start([byPlan, 600, 5]).reverse()];
      await cluster.advance(0);
      for (const [at, store] of one.entries()) for (let hit = 0; hit <= at; hit++) await store.increment("ann");
      await cluster.advance("1s");
      const counts = await Promise.all(other.map((store) => store.get("ann")));
      expect(counts.map((count) => count?.totalHits)).to.deep.equal([1, 2, 3]);
      await one[0]?.resetAll();
      expect(await keysOf(cluster.client)).to.have.length(2);
    });
  }

  it("counts a limit alike in every instance, whichever other limiters it has created so far", async () => {
    const start = (client: typeof cluster.client, limit: number): RateLimitStore => {
      const store = rateLimitStore(client);
      rateLimit({ limit, store });
      return store;
    };
    const hit = async (store: RateLimitStore): Promise<number> => (await store.increment("ann")).totalHits;
    const [one, other] = [cluster.connect(), cluster.connect()];
    const logins = start(one, 5);
    const hits = [await hit(logins), await hit(start(other, 600))];
    hits.push(await hit(start(one, 600)), await hit(logins), await hit(start(cluster.connect(), 5)));
    expect(hits).to.deep.equal([1, 1, 2, 2, 3]);
  });

  it("has the limit in its keys, unless it is given a prefix", async () => {
    const { client } = cluster;
    const end = Date.parse("2130-01-01T00:01:00Z");
    const limiters = [
      { windowMs: 60_000, limit: 5, folder: "rate-limits/60000/5" },
      { windowMs: 30_000, limit: 6, folder: "rate-limits/30000", prefix: "rate-limits/" },
      { windowMs: 60_000, limit: 7, folder: "plans/60000", prefix: "plans/" },
      { windowMs: 60_000, limit: 8, folder: "plans/60000", prefix: "plans/" },
    ].map(({ folder, prefix, ...settings }) => {
      const store = rateLimitStore(client, { prefix });
      rateLimit({ ...settings, store });
      return { store, key: `${folder}/${end}:ann` };
    });
    for (const { store, key } of limiters) {
      await client.put(key, "3");
      expect([(await store.increment("ann")).totalHits, await client.getText(key)]).to.deep.equal([4, "4"]);
    }
  });

  it("combines concurrent increments of a key, and gives each caller its own count", async () => {
    const store = rateLimitStore(cluster.client);
    const requests = countRequests(cluster.client);
    const first = store.increment("a");
    expect(requests.writes, "a lone caller waits for nothing").to.equal(1);
    const counted = await Promise.all([first, ...["a", "a", "b", "a"].map((key) => store.increment(key))]);
    expect(counted.map(({ totalHits }) => totalHits)).to.deep.equal([1, 2, 3, 1, 4]);
    expect(requests.writes).to.equal(3);
  });

  it("fails every caller of a combined write, within little more than one timeout", async () => {
    const client = cluster.connect({ timeoutMs: 1_000 });
    const store = rateLimitStore(client);
    cluster.disconnect(client);
    const failures = Promise.all([1, 2, 3].map(() => failureOf(store.increment("a"))));
    await cluster.advance("1100ms");
    cluster.reconnect(client);
    for (const failure of await failures) expect(failure).to.include({ outcome: "not-applied" });
    expect((await store.increment("a")).totalHits).to.equal(1);
  });

  it("takes back a request that the middleware skips", async () => {
    expect((await fetch(await serve({ limit: 5, skipSuccessfulRequests: true }))).status).to.equal(200);
    const store = rateLimitStore(cluster.connect());
    rateLimit({ limit: 5, store });
    await until("it is taken back", async () => (await store.get("ann"))?.totalHits === 0 || undefined);
  });

  it("warns of a failed decrement or reset, which express-rate-limit 7.5 and its users do not catch", async () => {
    const client = cluster.connect();
    const store = rateLimitStore(client);
    const decrement = store.decrement.bind(store);
    const decrements: Promise<void>[] = [];
    store.decrement = (key) => {
      const result = decrement(key);
      decrements.push(result);
      return result;
    };
    const limiter = rateLimit7({ keyGenerator: () => "sk-1", skipSuccessfulRequests: true, store });
    const app = express().get("/", limiter, (_, response) => {
      client.close();
      limiter.resetKey("sk-1");
      response.end();
    });
    const warnings = await warningsDuring(async () => {
      expect((await fetch(await apps.serve(app))).status).to.equal(200);
      await until("the decrement starts", () => decrements.length || undefined);
      await Promise.all(decrements);
      const failure = await failureOf(store.resetKey("sk-1"));
      expect((failure as Error).stack)
        .to.match(/^BalsaError: rateLimitStore: /)
        .and.not.include("sk-1");
    });
    expect(warnings.join()).to.include("decrement failed").and.include("resetKey failed").and.not.include("sk-1");
  });

  it("gives each call its timeoutMs, and not that of the client", async () => {
    const client = cluster.connect({ timeoutMs: 60_000 });
    const exact = rateLimitStore(client, { timeoutMs: "200" as never });
    const synced = rateLimitStore(client, { timeoutMs: 200, syncEvery: "100ms" });
    cluster.disconnect(client);
    const failures: unknown[] = [];
    for (const call of [exact.increment("a"), exact.get("a"), exact.resetAll(), synced.resetAll()])
      call.catch((cause: unknown) => failures.push(cause));
    await cluster.advance("300ms");
    expect(failures).to.have.length(4);
    for (const timeoutMs of [0, 60_001, "1s", Number.NaN] as number[])
      expect(() => rateLimitStore(client, { timeoutMs })).to.throw("rateLimitStore: timeoutMs is");
  });

  it("aligns windows to the clock, and leaves no key or lease", async () => {
    const store = storeOf();
    expect(await store.get("a")).to.equal(undefined);
    await store.increment("a");
    await cluster.advance("9999ms");
    expect(await store.increment("a")).to.deep.equal({ totalHits: 2, resetTime: new Date("2130-01-01T00:01:00Z") });
    await cluster.advance("1ms");
    expect(await store.increment("a")).to.deep.equal({ totalHits: 1, resetTime: new Date("2130-01-01T00:02:00Z") });
    for await (const { lease } of cluster.client.keys({ prefix: "" })) expect(lease).to.equal(null);
    await cluster.advance("65s");
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });

  it("has windows below a second", async () => {
    const store = storeOf(100);
    await store.increment("a");
    expect((await store.increment("a")).totalHits).to.equal(2);
    await cluster.advance("100ms");
    expect((await store.increment("a")).totalHits).to.equal(1);
  });

  it("never decrements below zero", async () => {
    const store = storeOf();
    await store.decrement("a");
    await store.increment("a");
    await Promise.all([store.decrement("a"), store.decrement("a"), store.decrement("a")]);
    await store.increment("a");
    expect((await store.increment("a")).totalHits).to.equal(2);
  });

  for (const syncEvery of [undefined, "100ms"]) {
    it(`counts any key by its text, as the Redis store does, with syncEvery ${syncEvery}`, async () => {
      const store = rateLimitStore(cluster.client, { syncEvery });
      for (const key of [undefined, null, true, 7n, ["a", "b"], new URL("http://a/b")]) {
        await store.increment(key as never);
        expect((await store.increment(String(key))).totalHits, String(key)).to.equal(2);
      }
    });
  }

  it("keeps the key, which may be a credential, out of its errors", async () => {
    const store = rateLimitStore(cluster.client);
    cluster.disconnect(cluster.client);
    const calls = (["get", "increment"] as const).map((name) => failureOf(store[name]("sk-1")));
    await cluster.advance("1m");
    for (const failure of await Promise.all(calls))
      expect((failure as Error).stack)
        .to.match(/^BalsaError: rateLimitStore: /)
        .and.not.include("sk-1");
  });

  it("rejects resetKey of a store without a limiter, which would reset nothing", async () => {
    await warningsDuring(async () => {
      for (const options of [{}, { syncEvery: "100ms" }]) {
        const failure = await failureOf(rateLimitStore(cluster.client, options).resetKey("a"));
        expect((failure as Error).message).to.include("Call resetKey on the limiter");
      }
    });
  });

  it("takes any text as a key, and resets only its own counts", async () => {
    const [store, ...others] = [storeOf(), storeOf(30_000), storeOf(60_000, "rate-limits/logins/")] as const;
    for (const other of others) await other.increment("");
    for (const key of awkwardKeys) expect((await store.increment(key)).totalHits).to.equal(1);
    await store.resetKey("");
    expect([await store.get(""), (await store.get("."))?.totalHits]).to.deep.equal([undefined, 1]);
    await store.resetAll();
    expect(await keysOf(cluster.client)).to.have.length(2);
    for (const other of others) expect((await other.get(""))?.totalHits).to.equal(1);
  });

  for (const syncEvery of [undefined, "100ms"]) {
    it(`takes a window as text, with syncEvery ${syncEvery}`, async () => {
      const store = rateLimitStore(cluster.client, { syncEvery });
      store.init({ windowMs: "30000" as never });
      expect((await store.increment("a")).totalHits).to.equal(1);
      expect(store.prefix).to.equal("rate-limits/30000/");
      expect(() => store.init({ windowMs: "soon" as never })).to.throw('windowMs is "soon"');
    });
  }

  it("rejects a window that is no duration", async () => {
    const store = rateLimitStore(cluster.client);
    expect(() => store.init({ windowMs: 0 })).to.throw("windowMs is 0");
    expect(await failureOf(store.increment("a"))).to.include({ code: "BAD_REQUEST" });
  });
});
