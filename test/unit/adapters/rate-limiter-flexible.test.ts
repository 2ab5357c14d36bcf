import { inspect } from "node:util";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import {
  BurstyRateLimiter,
  RateLimiterMemory,
  RateLimiterQueue,
  type RateLimiterRedis,
  RateLimiterRes,
  RateLimiterUnion,
} from "rate-limiter-flexible";
import { RateLimiterBalsa, type RateLimiterBalsaOptions } from "../../../src/adapters/rate-limiter-flexible.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { awkwardKeys, countRequests, keysOf } from "../../support/client/adapters.ts";
import { failureOf } from "../../support/until.ts";

let cluster: MemoryCluster;

/** The result's type is the one that ported apps declare. */
function limiterOf(options: Partial<RateLimiterBalsaOptions> = {}): RateLimiterRedis {
  return new RateLimiterBalsa({ storeClient: cluster.client, points: 2, duration: 10, ...options });
}

/** A limiter of another instance, whose increments run within `around`. */
function intercepted(around: (send: () => Promise<number>) => Promise<number>): RateLimiterRedis {
  const storeClient = cluster.connect();
  const increment = storeClient.increment.bind(storeClient);
  storeClient.increment = (...args) => around(() => increment(...args));
  return limiterOf({ storeClient });
}

describe("RateLimiterBalsa", () => {
  beforeEach(async () => {
    cluster = await memoryCluster({ now: new Date(1_234) });
  });
  afterEach(() => cluster.close());

  describe("windows", testWindows);
  describe("concurrent calls", testConcurrency);
  describe("arguments and failures", testFailures);
  describe("the package's features", testFeatures);
});

function testWindows(): void {
  it("keep their counts and blocks when the app creates a limiter with another limit", async () => {
    const storeClient = cluster.connect();
    const first = limiterOf({ storeClient, points: 5 });
    await first.consume("a");
    await first.block("b", 0);
    for (const limiter of [limiterOf({ storeClient, points: 600 }), first]) {
      expect(await limiter.get("a")).to.include({ consumedPoints: 1 });
      expect(await limiter.get("b")).to.include({ consumedPoints: 6, msBeforeNext: -1 });
    }
  });

  it("start with the first call, and end before their key is deleted", async () => {
    const limiter = limiterOf();
    for (const key of ["a", "b"]) await limiter.consume(key, 2);
    await cluster.advance(9_999);
    expect(await failureOf(limiter.consume("a")))
      .to.be.instanceOf(RateLimiterRes)
      .and.include({ consumedPoints: 3, msBeforeNext: 1 });
    await cluster.advance(1);
    expect(await keysOf(cluster.client)).to.deep.equal(["rate-limiter/rlflx:a", "rate-limiter/rlflx:b"]);
    expect(await limiter.get("a")).to.equal(null);
    expect(await limiter.delete("b")).to.equal(false);
    expect(await limiter.consume("a")).to.include({ consumedPoints: 1, msBeforeNext: 10_000, isFirstInDuration: true });
    await cluster.advance("13s");
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });

  it("last whole seconds, or for ever", async () => {
    for (const [duration, msBeforeNext] of [
      [0.2, 1_000],
      [2.9, 2_000],
      [0, -1],
    ] as const) {
      const limiter = limiterOf({ duration });
      expect(await limiter.consume(duration)).to.include({ msBeforeNext });
      expect(await limiter.block(duration, duration)).to.include({ msBeforeNext });
      expect(await limiter.get(duration)).to.include({ msBeforeNext });
    }
    await limiterOf().block("a", Number.MAX_SAFE_INTEGER);
    expect((await limiterOf().get("a"))?.msBeforeNext).to.be.above(Date.UTC(9000, 0));
  });
}

function testConcurrency(): void {
  it("get each count once in each window, with few writes", async () => {
    const clients = [1, 2, 3].map(() => cluster.connect());
    const requests = clients.map(countRequests);
    const limiters = clients.map((storeClient) => limiterOf({ storeClient, points: 1_000 }));
    for (const _window of [1, 2]) {
      const calls = limiters.flatMap((limiter) => Array.from({ length: 100 }, () => limiter.consume("a", 2)));
      const counts = (await Promise.all(calls)).map(({ consumedPoints }) => consumedPoints);
      expect(counts).to.have.members(calls.map((_, at) => 2 * (at + 1)));
      await cluster.advance("10s");
    }
    for (const { writes } of requests) expect(writes).to.be.at.most(6);
  });

  it("do not starve an instance whose every write is overtaken", async () => {
    await limiterOf().penalty("a");
    const slow = intercepted((send) => limiterOf().penalty("a").then(send));
    expect(await slow.penalty("a")).to.include({ consumedPoints: 3 });
  });

  it("start a new window if the key is deleted between the read and the write", async () => {
    await limiterOf().consume("a");
    await cluster.advance("4s");
    const slow = intercepted((send) => limiterOf().delete("a").then(send));
    expect(await slow.consume("a")).to.include({ consumedPoints: 1, msBeforeNext: 10_000 });
  });

  it("report the ended window if a write counts in it, but its response is late", async () => {
    await limiterOf().consume("a", 2);
    const slow = intercepted(async (send) => {
      const count = await send();
      await cluster.advance("10s");
      await limiterOf().consume("a");
      return count;
    });
    expect(await failureOf(slow.consume("a"))).to.include({ consumedPoints: 3, msBeforeNext: 0 });
  });

  it("report the next window if a late write counts in it", async () => {
    await limiterOf().consume("a");
    const slow = intercepted(async (send) => {
      await cluster.advance("10s");
      await limiterOf().consume("a");
      return await send();
    });
    expect(await slow.consume("a")).to.include({ consumedPoints: 2, msBeforeNext: 10_000 });
  });
}

function testFailures(): void {
  it("reject an unknown option, and take those for Redis and numbers as text", async () => {
    expect(() => limiterOf({ blockDurtion: 5 } as never)).to.throw("did you mean blockDuration?");
    expect(() => limiterOf({ tableName: "logins" })).to.throw("does not take tableName");
    const limiter = limiterOf({ points: "3", duration: "20", rejectIfRedisNotReady: true } as never);
    expect(await limiter.consume("a")).to.include({ remainingPoints: 2, msBeforeNext: 20_000 });
  });

  it("accepts any key, with permissions only for its prefix", async () => {
    const { token } = await cluster.client.tokens.create("app", { read: ["own/"], write: ["own/"] });
    const limiter = limiterOf({ storeClient: cluster.connect({ token }), prefix: "own/", keyPrefix: "" });
    for (const key of [...awkwardKeys, 7]) expect(await limiter.consume(key)).to.include({ consumedPoints: 1 });
    for (const key of [...awkwardKeys, "7"]) expect(await limiter.delete(key)).to.equal(true);
  });

  it("names no key in an error", async () => {
    const { token } = await cluster.client.tokens.create("app", { read: ["other/"] });
    const limiter = limiterOf({ storeClient: cluster.connect({ token }) });
    const key = "private-id";
    await cluster.client.put(`rate-limiter/rlflx:${key}`, "no count");
    const calls = [
      limiter.consume(key),
      limiter.get(key),
      limiter.block(key, 1),
      limiter.delete(key),
      limiterOf().get(key),
    ];
    for (const failure of await Promise.all(calls.map((call) => failureOf(call))))
      expect(inspect(failure)).to.include("RateLimiterBalsa: ").and.not.include(key);
  });

  it("rejects a wrong client, option or number of points", async () => {
    for (const options of [undefined, {}, { storeClient: cluster }, { storeClient: Promise.resolve(cluster.client) }])
      expect(() => Reflect.construct(RateLimiterBalsa, [options])).to.throw("storeClient has to be a Balsa client");
    expect(() => limiterOf({ prefix: "" })).to.throw("prefix is");
    expect(() => limiterOf({ timeoutMs: 0 })).to.throw("timeoutMs is");
    for (const points of [0.5, Number.NaN, 2 ** 53])
      expect(await failureOf(limiterOf().consume("a", points))).to.include({ code: "BAD_REQUEST" });
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });

  it("does not repeat a write whose outcome is unknown", async () => {
    await limiterOf().consume("a");
    const lossy = intercepted((send) =>
      send().then(() => Promise.reject(new BalsaError("TIMEOUT", "lost", "unknown"))),
    );
    expect(await failureOf(lossy.consume("a"))).to.include({ outcome: "unknown" });
    expect(await limiterOf().get("a")).to.include({ consumedPoints: 2 });
  });
}

function testFeatures(): void {
  it("insuranceLimiter takes over after timeoutMs", async () => {
    const insuranceLimiter = new RateLimiterMemory({ points: 9, duration: 0 });
    cluster.disconnect(cluster.client);
    const consumed = limiterOf({ insuranceLimiter, timeoutMs: 200 }).consume("a");
    await cluster.advance(1_500);
    expect(await consumed).to.include({ remainingPoints: 8 });
  });

  it("inMemoryBlockOnConsumed spares the cluster", async () => {
    const limiter = limiterOf({ inMemoryBlockOnConsumed: 2, duration: 3_600 });
    await limiter.consume("a", 2);
    const requests = countRequests(cluster.client);
    expect(await failureOf(limiter.consume("a"))).to.be.instanceOf(RateLimiterRes);
    expect(requests).to.deep.equal({ reads: 0, writes: 0 });
  });

  it("execEvenly delays a call by its share of the window", async () => {
    const limiter = limiterOf({ execEvenly: true, points: 10_000 });
    await limiter.consume("a");
    expect(await limiter.consume("a")).to.include({ msBeforeNext: 9_999 });
  });

  it("the wrappers take it", async () => {
    const [small, large] = [limiterOf({ keyPrefix: "small" }), limiterOf({ keyPrefix: "large", points: 9 })];
    expect(await failureOf(new RateLimiterUnion(small, large).consume("a", 3))).to.have.keys("small");
    await new BurstyRateLimiter(small, large).consume("a");
    expect(await new RateLimiterQueue(large).removeTokens(1, "a")).to.equal(4);
  });
}
