import { EventEmitter, once } from "node:events";
import rateLimit, { type RateLimitPluginOptions } from "@fastify/rate-limit";
import { expect } from "chai";
import fastify, { type FastifyInstance } from "fastify";
import { afterEach, beforeEach, describe, it } from "mocha";
import { rateLimitStore } from "../../../src/adapters/fastify.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { warningsDuring } from "../../support/warnings.ts";

describe("rateLimitStore under @fastify/rate-limit", () => {
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster({ now: new Date("2030-01-01") });
  });

  afterEach(() => cluster.close());

  /** The app is wrapped, since it has a `then`. */
  async function start(options: RateLimitPluginOptions = {}, client = cluster.connect()) {
    const app = fastify();
    await app.register(rateLimit, { store: rateLimitStore(client, { timeoutMs: 200 }), max: 1, ...options });
    app.get("/", () => "ok");
    return { app };
  }

  async function statusesOf(app: FastifyInstance, ...urls: string[]): Promise<number[]> {
    const statuses: number[] = [];
    for (const url of urls) statuses.push((await app.inject(url)).statusCode);
    return statuses;
  }

  it("shares a count between instances until the window ends", async () => {
    const { app: first } = await start();
    const { app: second } = await start();
    expect(await statusesOf(first, "/")).to.eql([200]);
    await cluster.advance("15s");
    const { statusCode, headers } = await second.inject("/");
    expect([statusCode, headers["retry-after"]]).to.eql([429, "45"]);
    await cluster.advance("45s");
    expect(await statusesOf(second, "/")).to.eql([200]);
  });

  it("counts each route by itself, and a group together", async () => {
    const { app } = await start();
    for (const url of ["/a", "/b"]) app.get(url, { config: { rateLimit: {} } }, () => "ok");
    for (const url of ["/c", "/d"]) app.get(url, { config: { rateLimit: { groupId: "g" } } }, () => "ok");
    expect(await statusesOf(app, "/", "/a", "/b", "/c", "/d", "/a")).to.eql([200, 200, 200, 200, 429, 429]);
  });

  /** An app with a registration for each URL. */
  function startParts(parts: Readonly<Record<string, number>>, prefix?: string): { app: FastifyInstance } {
    const app = fastify();
    const client = cluster.connect();
    for (const [url, max] of Object.entries(parts))
      void app.register(async (part) => {
        await part.register(rateLimit, { store: rateLimitStore(client, { prefix }), max });
        part.get(url, () => "ok");
      });
    return { app };
  }

  it("counts registrations with different limits separately, in any order", async () => {
    const { app: first } = startParts({ "/api": 3, "/login": 1 });
    const { app: second } = startParts({ "/login": 1, "/api": 3 });
    expect(await statusesOf(first, "/api", "/api", "/login")).to.eql([200, 200, 200]);
    expect(await statusesOf(second, "/login", "/api", "/api")).to.eql([429, 200, 429]);
  });

  it("counts a route's request once under nested registrations", async () => {
    const client = cluster.connect();
    const { app } = await start({}, client);
    await app.register(async (part) => {
      await part.register(rateLimit, { store: rateLimitStore(client), max: 9 });
      part.get("/a", { config: { rateLimit: { max: 2 } } }, () => "ok");
    });
    expect(await statusesOf(app, "/a", "/a", "/a")).to.eql([200, 200, 429]);
  });

  it("counts limiters separately whose max are different functions", async () => {
    const { app } = await start({ global: false });
    app.get("/login", { preHandler: app.rateLimit({ max: () => 1 }) }, () => "ok");
    app.get("/api", { preHandler: app.rateLimit({ max: () => 600 }) }, () => "ok");
    expect(await statusesOf(app, "/api", "/api", "/login", "/login")).to.eql([200, 200, 200, 429]);
  });

  it("continues the stored count of the only limiter whose max is a function", async () => {
    await cluster.client.put(`rate-limits/60000/${Date.parse("2030-01-01T00:01Z")}:limiter 127.0.0.1`, "1");
    const { app } = await start({ global: false });
    app.get("/login", { preHandler: app.rateLimit({ max: () => 2 }) }, () => "ok");
    expect(await statusesOf(app, "/login", "/login")).to.eql([200, 429]);
  });

  it("warns that registrations with equal limits share their counts", async () => {
    const { app } = startParts({ "/a": 1, "/b": 1 }, "equal/");
    const warnings = await warningsDuring(async () => expect(await statusesOf(app, "/a", "/b")).to.eql([200, 429]));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.match(/"equal\/".* its own prefix/);
  });

  it("continues the count of 0.5 for one registration, also in an app that is built again", async () => {
    const { client } = cluster;
    await client.put(`rate-limits/60000/${cluster.now.getTime() + 60_000}:global 127.0.0.1`, "1");
    const warnings = await warningsDuring(async () => {
      for (const status of [200, 429]) {
        const { app } = await start({ max: 2 }, client);
        expect(await statusesOf(app, "/")).to.eql([status]);
        await app.close();
      }
    });
    expect(warnings).to.eql([]);
  });

  it("takes max and timeWindow from each request", async () => {
    const { app } = await start({
      keyGenerator: ({ url }) => url,
      max: (_, key) => (key === "/?paid" ? 2 : 1),
      timeWindow: (_, key) => (key === "/?paid" ? 1_000 : 60_000),
    });
    expect(await statusesOf(app, "/", "/", "/?paid", "/?paid", "/?paid")).to.eql([200, 429, 200, 200, 429]);
    await cluster.advance("1s");
    expect(await statusesOf(app, "/", "/?paid")).to.eql([429, 200]);
  });

  it("limits until the end that a varying timeWindow gave the first request", async () => {
    const timeWindow = () => 60_000 - (cluster.now.getTime() % 60_000);
    const { app: first } = await start({ timeWindow });
    const { app: second } = await start({ timeWindow });
    await cluster.advance("5s");
    expect(await statusesOf(first, "/")).to.eql([200]);
    await cluster.advance("40s");
    const { statusCode, headers } = await second.inject("/");
    expect([statusCode, headers["retry-after"]]).to.eql([429, "15"]);
    await cluster.advance("15s");
    expect(await statusesOf(second, "/", "/")).to.eql([200, 429]);
    const key = "rate-limits/variable/global 127.0.0.1";
    expect(await cluster.client.getJson(key)).to.eql([
      { windowMs: 60_000, hits: 2, resetAt: cluster.now.getTime() + 60_000 },
    ]);
    await cluster.advance("62s");
    expect(await cluster.client.get(key)).to.equal(undefined);
  });

  /** The number of requests that are admitted, of `count` at the same time of the cluster. */
  async function admittedOf(app: FastifyInstance, url: string, count: number): Promise<number> {
    const statuses = await statusesOf(app, ...Array.from({ length: count }, () => url));
    return statuses.filter((status) => status === 200).length;
  }

  const countdowns = {
    "in whole hours": () => (24 - cluster.now.getUTCHours()) * 3_600_000,
    "with a spread": () => 86_400_000 - (cluster.now.getTime() % 86_400_000) + cluster.now.getUTCHours() * 2_000,
  };
  for (const [kind, timeWindow] of Object.entries(countdowns)) {
    it(`keeps a daily quota if a function without parameters counts down ${kind}`, async () => {
      const admitted: number[] = [];
      for (let burst = 0; burst < 6; burst += 1) {
        const { app } = await start({ max: 2, timeWindow });
        admitted.push(await admittedOf(app, "/", 3));
        await cluster.advance("310m");
      }
      expect(admitted).to.eql([2, 0, 0, 0, 0, 2]);
    });
  }

  it("keeps the limit of an exact countdown that depends on the request", async () => {
    const { app } = await start({ timeWindow: ({ url }) => Number(url.slice(2)) - (cluster.now.getTime() % 60_000) });
    expect(await admittedOf(app, "/?60000", 2)).to.equal(1);
    await cluster.advance("45s");
    expect(await admittedOf(app, "/?60000", 2)).to.equal(0);
  });

  for (const longMs of [90_000, 3_600_000]) {
    it(`counts a minute apart from ${longMs} ms, if one function returns both for a key`, async () => {
      const { app } = await start({
        max: ({ url }) => (url === "/?write" ? 2 : 4),
        timeWindow: ({ url }) => (url === "/?write" ? longMs : 60_000),
      });
      expect([await admittedOf(app, "/", 5), await admittedOf(app, "/?write", 3)]).to.eql([4, 2]);
      await cluster.advance("1m");
      expect([await admittedOf(app, "/", 5), await admittedOf(app, "/?write", 3)]).to.eql([4, 0]);
    });
  }

  for (const jitterMs of [1_000, 12_000, 30_000, 60_000]) {
    it(`keeps the limit of a minute with up to ${jitterMs} ms of jitter, beside that of an hour`, async () => {
      let calls = 0;
      const { app } = await start({
        max: 5,
        timeWindow: ({ url }) => (url === "/?write" ? 3_600_000 : 60_000 + ((calls++ * 0.618) % 1) * jitterMs),
      });
      expect([await admittedOf(app, "/", 30), await admittedOf(app, "/?write", 6)]).to.eql([5, 5]);
    });
  }

  it("merges a key's windows at the fifth length", async () => {
    const { app } = await start({ max: 4, timeWindow: ({ url }) => 1_000 * 10 ** Number(url.slice(2)) });
    expect(await statusesOf(app, "/?1", "/?2", "/?3", "/?4", "/?5", "/?1")).to.eql([200, 200, 200, 200, 429, 429]);
  });

  it("continues the windows of 0.6, also those of similar lengths and merged ones", async () => {
    const resetAt = cluster.now.getTime() + 30_000;
    const store = (key: string, ...windows: (readonly [number | null, number])[]) =>
      cluster.client.put(
        `rate-limits/variable/global ${key}`,
        JSON.stringify(windows.map(([windowMs, hits]) => ({ windowMs, hits, resetAt }))),
      );
    await store("a", [60_000, 1], [60_001, 2]);
    await store("b", [null, 3]);
    const { app } = await start({
      max: 4,
      keyGenerator: ({ url }) => url.charAt(2),
      timeWindow: ({ url }) => Number(url.slice(3)),
    });
    for (const [url, admitted] of Object.entries({ "/?a60000": 3, "/?a60001": 2, "/?b5000": 1 }))
      expect(await admittedOf(app, url, 4), url).to.equal(admitted);
  });

  const limitOf = (max: number, windowMs: number) => ({ max: () => max, timeWindow: () => windowMs });
  const written = [
    { max: () => 2, timeWindow: () => 1_000 },
    { max: () => 3, timeWindow: () => 86_400_000 },
  ];

  /** The number of requests that are admitted, if five come at intervals of two seconds. */
  async function countAdmitted(app: FastifyInstance): Promise<number> {
    const statuses: number[] = [];
    for (let sent = 0; sent < 5; sent += 1) {
      statuses.push(...(await statusesOf(app, "/quota")));
      await cluster.advance("2s");
    }
    return statuses.filter((status) => status === 200).length;
  }

  for (const [kind, limits] of Object.entries({ written, generated: [limitOf(2, 1_000), limitOf(3, 86_400_000)] })) {
    it(`keeps a daily quota beside a burst limit, with ${kind} functions`, async () => {
      const { app } = await start({ global: false });
      const limiters = limits.map((limit) => app.createRateLimit(limit));
      app.get("/both", async (request) => {
        const results = [];
        for (const limiter of limiters) results.push(await limiter(request));
        return results.map((result) => "remaining" in result && result.remaining);
      });
      expect((await app.inject("/both")).json()).to.eql([1, 2]);
      await cluster.advance("2s");
      expect((await app.inject("/both")).json()).to.eql([1, 1]);
    });
  }

  it("does not take a closure's burst limit for a countdown to the end of another closure's window", async () => {
    const { app } = await start({ global: false });
    const limiters = [limitOf(2, 1_000), limitOf(100, 5_000)].map((limit) => app.createRateLimit(limit));
    app.get("/quota", async (request, reply) => {
      const results = await Promise.all(limiters.map((limiter) => limiter(request)));
      return reply.code(results.some((result) => "isExceeded" in result && result.isExceeded) ? 429 : 200).send();
    });
    expect(await countAdmitted(app)).to.equal(5);
  });

  it("keeps a daily quota beside another registration's burst limit", async () => {
    const app = fastify();
    const client = cluster.connect();
    for (const limit of written) await app.register(rateLimit, { store: rateLimitStore(client), ...limit });
    app.get("/quota", () => "ok");
    expect(await countAdmitted(app)).to.equal(3);
  });

  it("limits with a limiter that each request creates anew", async () => {
    const { app } = await start({ global: false });
    app.get("/quota", async (request, reply) => {
      const result = await app.createRateLimit(limitOf(3, 86_400_000))(request);
      return reply.code("isExceeded" in result && result.isExceeded ? 429 : 200).send();
    });
    expect(await warningsDuring(async () => expect(await countAdmitted(app)).to.equal(3))).to.eql([]);
  });

  for (const when of ["in two registrations", "after the first request"]) {
    it(`keeps a daily quota beside a burst limit, with closures of one source that are created ${when}`, async () => {
      const app = fastify();
      const client = cluster.connect();
      const limits = [limitOf(2, 1_000), limitOf(3, 86_400_000)];
      const parts: FastifyInstance[] = [];
      const register = async (part: FastifyInstance): Promise<void> => {
        await part.register(rateLimit, { store: rateLimitStore(client) });
        part.get(`/${parts.push(part)}`, () => "ok");
      };
      await app.register(register).register((part) => register(part));
      const create = (isLate: boolean) =>
        limits.flatMap((limit, at) => parts[isLate ? 0 : at]?.createRateLimit(limit) ?? []);
      let limiters = when === "in two registrations" ? create(false) : undefined;
      app.get("/quota", async (request, reply) => {
        limiters ??= create(true);
        const results = await Promise.all(limiters.map((limiter) => limiter(request)));
        return reply.code(results.some((result) => "isExceeded" in result && result.isExceeded) ? 429 : 200).send();
      });
      await statusesOf(app, "/2");
      expect(await countAdmitted(app)).to.equal(3);
    });
  }

  it("limits after four lengths if each request creates a limiter with another window", async () => {
    const { app } = await start({ global: false });
    let windowMs = 86_400_000;
    app.get("/quota", async (request, reply) => {
      const result = await app.createRateLimit(limitOf(1, ++windowMs))(request);
      return reply.code("isExceeded" in result && result.isExceeded ? 429 : 200).send();
    });
    expect([await countAdmitted(app), await countAdmitted(app)]).to.eql([4, 0]);
  });

  it("merges the windows of two closures of one source once one of them varies", async () => {
    const client = cluster.connect();
    let windowMs = 60_000;
    const startOne = () => start({ max: 3, timeWindow: () => ++windowMs }, client);
    const [{ app: first }, { app: second }] = [await startOne(), await startOne()];
    const statuses: number[] = [];
    const warnings = await warningsDuring(async () => {
      for (const app of [first, second, first, second, first]) statuses.push(...(await statusesOf(app, "/")));
    });
    expect(statuses).to.eql([200, 200, 200, 429, 429]);
    expect(warnings.join()).to.include("share their counts");
  });

  it("counts concurrent requests of two instances exactly, if timeWindow is a function", async () => {
    const options = { max: 5, timeWindow: () => 60_000 };
    const apps = [await start(options), await start(options)];
    const responses = Promise.all(apps.flatMap(({ app }) => Array.from({ length: 6 }, () => statusesOf(app, "/"))));
    expect((await responses).flat().filter((status) => status !== 429)).to.eql([200, 200, 200, 200, 200]);
  });

  for (const timeWindow of [60_000, () => 60_000])
    it(`reads and refunds for createRateLimit, apart from other limiters, with a ${typeof timeWindow}`, async () => {
      const { app } = await start({ global: false, timeWindow });
      const limiter = app.createRateLimit({ max: 5 });
      const other = app.createRateLimit({ max: 6 });
      app.get("/remaining", async (request) => {
        const results = [await other(request)];
        for (const call of [{ refund: true }, {}, {}, { increment: false }, { refund: true }])
          results.push(await limiter(request, call));
        return results.map((result) => !result.isAllowed && result.remaining);
      });
      expect((await app.inject("/remaining")).json()).to.eql([5, 5, 4, 3, 3, 4]);
    });

  for (const [skipOnError, status] of [
    [false, 500],
    [true, 200],
  ] as const) {
    it(`responds with ${status} after timeoutMs of an outage, if skipOnError is ${skipOnError}`, async () => {
      const client = cluster.connect();
      const asked = new EventEmitter();
      const { app } = await start({ skipOnError, keyGenerator: () => String(asked.emit("key")) }, client);
      cluster.disconnect(client);
      const statuses = statusesOf(app, "/");
      await once(asked, "key");
      await cluster.advance("1s");
      expect(await statuses).to.eql([status]);
    });
  }

  for (const options of [{ continueExceeding: true }, { exponentialBackoff: true }, { timeWindow: 0 }]) {
    it(`rejects ${JSON.stringify(options)} at the start, also for a route`, async () => {
      const message = new RegExp(`rateLimitStore: .*${Object.keys(options).join()}`);
      expect(await start(options).catch(String)).to.match(message);
      const { app } = await start();
      expect(() => app.get("/a", { config: { rateLimit: options } }, () => "ok")).to.throw(message);
    });
  }
});
