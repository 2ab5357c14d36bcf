/**
 * @module
 * Uses of the client's calls, recipes and adapters. Each fails if a result is wrong, or if a write is applied twice.
 */

import { deepStrictEqual as equal } from "node:assert";
import { promisify } from "node:util";
import { rateLimitStore } from "../../../src/adapters/express-rate-limit.ts";
import { sessionStore } from "../../../src/adapters/express-session.ts";
import { sessionStore as fastifySessionStore } from "../../../src/adapters/fastify.ts";
import { keyvStore } from "../../../src/adapters/keyv.ts";
import { runCoordinator } from "../../../src/adapters/node-cron.ts";
import { RateLimiterBalsa } from "../../../src/adapters/rate-limiter-flexible.ts";
import { internalsOf } from "../../../src/client/internals.ts";
import type { StoreClient } from "../../../src/client/store-client.ts";
import { keysOf } from "./adapters.ts";

type Use = (client: StoreClient, name: string) => Promise<void>;

function channel(durable: boolean): Use {
  return async (client, name) => {
    const seen: unknown[] = [];
    let onEnd = (_hasGap: boolean): void => undefined;
    const hasGap = new Promise<boolean>((resolve) => (onEnd = resolve));
    const topic = client.channel(name, { durable });
    const subscription = await topic.subscribe((value) => (value === "last" ? onEnd(false) : seen.push(value)), {
      onGap: () => onEnd(true),
    });
    for (const value of [1, "last"]) await topic.publish(value);
    // A relayed message may be sent before the stream is open.
    if (await hasGap) equal(durable, false);
    else equal(seen, [1]);
    await subscription.stop();
  };
}

/** What the session stores of both frameworks have. */
interface Store {
  get(id: string, callback: (error: unknown, session?: unknown) => void): void;
  set(id: string, session: object, callback: (error?: unknown) => void): void;
  destroy(id: string, callback: (error?: unknown) => void): void;
}

function sessions(storeOf: (client: StoreClient) => Store): Use {
  return async (client, name) => {
    const store = storeOf(client);
    const get = promisify(store.get.bind(store)) as (id: string) => Promise<{ user?: string } | null | undefined>;
    await promisify(store.set.bind(store))(name, { cookie: {}, user: "ada" });
    equal((await get(name))?.user, "ada");
    await promisify(store.destroy.bind(store))(name);
    equal((await get(name))?.user, undefined);
  };
}

const uses: Readonly<Record<string, Use>> = {
  async key(client, name) {
    equal(await client.get(name), undefined);
    await client.put(name, "1");
    equal(await client.getText(name), "1");
    equal((await client.getItem(name))?.version, 1);
    equal((await client.delete(name)).deleted, 1);
  },
  async counter(client, name) {
    equal(await client.increment(name), 1);
    equal(await client.update<number>(name, (count) => (count ?? 0) + 1), 2);
    await client.txn({ then: [{ put: { key: name, value: "3" } }] });
    equal((await client.getItem(name))?.version, 3);
  },
  async transact(client, name) {
    const [from, to] = [`${name}/from`, `${name}/to`];
    await client.transact(async (tx) => {
      tx.putJson(from, ((await tx.getJson<number>(from)) ?? 0) - 1);
      tx.putJson(to, ((await tx.getJson<number>(to)) ?? 0) + 1);
    });
    equal(await client.transact((tx) => Promise.all([tx.getJson(from), tx.getJson(to)])), [-1, 1]);
    await client.transact(async (tx) => tx.putJson(name, (await tx.list({ prefix: `${name}/` })).length));
    equal(await client.getJson(name), 2);
  },
  async range(client, name) {
    const prefix = `${name}/`;
    await client.putAll({ [`${prefix}a`]: "1", [`${prefix}b`]: "2" });
    equal(await keysOf(client, prefix), [`${prefix}a`, `${prefix}b`]);
    equal(
      (await client.listPage({ prefix })).items.map(({ version }) => version),
      [1, 1],
    );
    equal((await client.deleteRange({ prefix })).deleted, 2);
  },
  async lease(client, name) {
    const { id } = await client.leases.grant("1h");
    await client.put(name, "1", { lease: id });
    equal([(await client.leases.keepAlive(id)).id, (await client.leases.get(id)).id], [id, id]);
    await client.leases.revoke(id);
    equal(await client.get(name), undefined);
  },
  async watch(client, name) {
    await using watch = client.watch({ key: name });
    await watch.started;
    const { revision } = await client.put(name, "1");
    equal((await watch[Symbol.asyncIterator]().next()).value?.revision, revision);
  },
  async lock(client, name) {
    equal(await client.lock(name, { ttl: "1m" }, () => client.increment(name)), 1);
  },
  async election(client, name) {
    await using leadership = await client.elect(name, { ttl: "1m" });
    equal((await client.leaderOf(name))?.fence, leadership.fence);
  },
  async registry(client, name) {
    const registration = await client.register(name, 7, { ttl: "1m" });
    const instances = await client.discover(name);
    equal([...instances.values()], [7]);
    instances.close();
    await registration.stop();
  },
  async queue(client, name) {
    const queue = client.queue<number>(name);
    const id = await queue.add(7);
    equal(await queue.count("waiting"), 1);
    let runs = 0;
    const worker = queue.work(() => ++runs, { keep: "1h", ttl: "1m" });
    equal([await queue.finished(id), runs], [1, 1]);
    await worker.stop();
  },
  durableChannel: channel(true),
  relayedChannel: channel(false),
  expressSession: sessions(sessionStore),
  fastifySession: sessions(fastifySessionStore),
  async keyv(client, name) {
    const store = keyvStore(client);
    await store.set(name, "1");
    equal([await store.get(name), await store.delete(name), await store.has(name)], ["1", true, false]);
  },
  async cron(client, name) {
    const tick = new Date(internalsOf(client).link.clock.now()).toISOString();
    const claim = () => runCoordinator(client).shouldRun(`${name}:${tick}`, 60_000);
    equal([await claim(), await claim()], [true, false]);
  },
  async rateLimit(client, name) {
    const store = rateLimitStore(client, { timeoutMs: 30_000 });
    store.init({ windowMs: 3_600_000 });
    for (const hits of [1, 2]) equal((await store.increment(name)).totalHits, hits);
  },
  async rateLimiter(storeClient, name) {
    const limiter = new RateLimiterBalsa({ storeClient, points: 9, duration: 3_600, timeoutMs: 30_000 });
    for (const points of [1, 2]) equal((await limiter.consume(name)).consumedPoints, points);
  },
};

/** Runs all uses together, on names that start with `tag`. Returns their failures. */
export async function failuresOfCalls(client: StoreClient, tag: string): Promise<string[]> {
  const failures: string[] = [];
  await Promise.all(
    Object.entries(uses).map(([name, use]) =>
      use(client, `${tag}-${name}`).catch((cause: unknown) => failures.push(`${tag} ${name}: ${String(cause)}`)),
    ),
  );
  return failures;
}
