/**
 * @module
 * No public method drops an argument. A new method does not compile until its table here lists it.
 */

import { EventEmitter } from "node:events";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { StoreCache } from "../../../../src/adapters/cache/index.ts";
import { runCoordinator } from "../../../../src/adapters/node-cron.ts";
import { BalsaClient as FetchClient } from "../../../../src/client/fetch-client.ts";
import { auto, BalsaClient, startCluster, startNode } from "../../../../src/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { expectGuard, expectGuards } from "../../../support/client/extra-arguments.ts";
import { failureOf } from "../../../support/until.ts";
import { warningsDuring } from "../../../support/warnings.ts";

describe("public methods", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;

  beforeEach(async () => {
    cluster = await memoryCluster();
    client = cluster.client;
  });
  afterEach(() => cluster.close());

  it("of the client reject extra arguments", async () => {
    await expectGuards(client.leases, { grant: 2, keepAlive: 2, get: 2, list: 1, revoke: 2, hold: 2 });
    await expectGuards(client.members, {
      list: "warns",
      endpoints: "warns",
      add: 2,
      remove: 2,
      promote: 2,
      update: 3,
      transfer: 2,
    });
    await expectGuards(client.tokens, { create: 3, list: "warns", whoami: "warns", revoke: 2 });
    await expectGuards(client.caches, { list: 1, get: 2, put: 3, delete: 2 });
    await expectGuards(client, {
      ...{ get: 2, getText: 2, getJson: 2, getItem: 2, list: 2, keys: 2, listPage: 2, keysPage: 2, count: 2, watch: 2 },
      ...{ put: 3, putJson: 3, update: 3, increment: 3, putAll: 2, delete: 2, deleteRange: 2 },
      ...{ transact: 2, txn: 2, txnJson: 2, compact: 2, cache: 1, snapshot: 1, status: 2 },
      ...{ follow: 1, singleton: 3, schedule: 4, register: 3, discover: 1, queue: 1, channel: 2 },
      ...{ lock: 2, elect: 2, leaderOf: 1 },
      close: "ends",
    });
  });

  it("of what the client returns reject extra arguments", async () => {
    await expectGuards(client.cache("a"), { get: 2, getWithType: 2, getText: 2, forget: 2 });
    await expectGuards(client.channel("a"), { publish: 1, subscribe: 2 });
    await expectGuards(client.queue("a"), {
      ...{ add: 2, addMany: 1, work: 2, get: 1, remove: 1, cancel: 1, clear: 1, retry: 1 },
      ...{ addBatch: 3, batch: 1, watchBatch: 2, cancelBatch: 1, removeBatch: 1 },
      ...{ list: 2, count: 1, finished: 2, isPaused: 0, repeat: 4, unrepeat: 1, repeats: 0 },
      ...{ counts: 0, dead: 0, pause: 0, resume: 0, oldestWaitMs: 0 },
      ...{ group: 1, updateGroup: 1, pauseGroup: 2, resumeGroup: 1 },
    });
    await expectGuards(await client.lock("a"), { release: "ends" });
    await expectGuards(await client.elect("a"), { proclaim: 1, resign: "ends" });
    await expectGuards(await client.leases.hold("10s"), { release: "ends" });
    await expectGuards(await client.register("a", 1), { stop: "ends" });
    await expectGuards(await client.follow("a/"), {
      ...({ get: "standard", has: "standard", forEach: "standard" } as const),
      ...({ keys: "standard", values: "standard", entries: "standard" } as const),
      onChange: 1,
      close: "ends",
    });
    expect((await client.keysPage({ prefix: "" })).items).to.deep.equal([]);
  });

  it("of balsa/cache, balsa/node-cron and balsa/testing reject extra arguments", async () => {
    await expectGuards(new StoreCache({ client, prefix: "a/" }), { get: 2, put: 3, delete: 2, close: "ends" });
    await expectGuards(runCoordinator(client), { shouldRun: "standard" });
    await expectGuards(cluster, { connect: 1, disconnect: 1, reconnect: 1, advance: 1, close: "ends" });
  });

  it("that create something reject extra arguments", async () => {
    for (const create of [auto, startNode, startCluster, memoryCluster])
      await expectGuard(create.name, 1, (given) => Reflect.apply(create, undefined, given));
    await expectGuard("runCoordinator", 2, (given) => Reflect.apply(runCoordinator, undefined, given));
    for (const type of [FetchClient, StoreCache])
      await expectGuard(type.name, 1, (given) => Reflect.construct(type, given));
    const options = { endpoints: client.endpoints.map(String) };
    expect(() => Reflect.construct(BalsaClient, [options, { token: "a" }])).to.throw("argument 2 is one too many");
  });

  const callback = (): void => undefined;
  const mistakes: readonly (readonly [keyof BalsaClient, ...unknown[]])[] = [
    ["put", "a", "2", "EX", 10],
    ["put", "a", "2", 10],
    ["put", "a", "2", new Date(0)],
    ["put", "a", "2", callback],
    ["put", "a", "2", Promise.resolve({ condition: "absent" })],
    ["delete", "a", "b"],
    ["delete", "a", Uint8Array.of(98)],
    ["get", "a", "b"],
    ["queue", "a", 5_000],
    ["get", "a", callback],
    ["get", "a", new AbortController().signal],
    ["schedule", "a", "* * * * *", { to: "ada" }, { tz: "UTC" }],
    ["snapshot", { tokens: "true" }],
  ];
  for (const [index, [name, ...given]] of mistakes.entries()) {
    it(`reject mistake ${index + 1} in ${String(name)}, and write nothing`, async () => {
      const { revision } = await client.put("a", "1");
      const call = async (): Promise<unknown> => await Reflect.apply(client[name] as () => void, client, given);
      expect(await call().catch((cause: unknown) => cause)).to.include({ code: "BAD_REQUEST" });
      expect((await client.get("a"))?.revision).to.equal(revision);
    });
  }

  it("for members and tokens honour a signal", async () => {
    const signal = AbortSignal.abort();
    for (const call of [client.members.list({ signal }), client.tokens.create("app", { admin: true }, { signal })])
      expect(await call.then(() => "succeeded").catch(() => "failed")).to.equal("failed");
    expect(await client.tokens.list({ timeoutMs: 1_000 })).to.deep.equal([]);
  });

  it("without options reject a timeoutMs or a limit", async () => {
    const queue = client.queue("a");
    const added = Reflect.apply(queue.addMany.bind(queue), queue, [[{ value: 1 }], { timeoutMs: 1_000 }]);
    expect(String(await failureOf(added))).to.contain("argument 2 is one too many; use addMany(");
    const dead = Reflect.apply(queue.dead.bind(queue), queue, [{ limit: 1 }]) as AsyncGenerator;
    expect(await failureOf(dead.next())).to.include({ code: "BAD_REQUEST" });
    expect(await queue.count("waiting")).to.equal(0);
  });

  it("reject options for a queue's clear, also after destructuring", async () => {
    const queue = client.queue("destructured");
    await queue.add(1);
    const cleared = Reflect.apply(Reflect.get(queue, "clear"), undefined, ["waiting", { olderThan: "1d" }]);
    expect(String(await failureOf(cleared))).to.contain("argument 2 is one too many; use clear(state)");
    expect(await queue.count("waiting")).to.equal(1);
  });

  it("of a queue reject an age, a delay, a duration, a filter and rows, and change nothing", async () => {
    const queue = client.queue("a");
    await queue.add(1);
    const call = (name: keyof typeof queue, ...given: unknown[]) =>
      Reflect.apply(Reflect.get(queue, name), queue, given) as Promise<unknown> & AsyncGenerator;
    const failures = {
      "use clear(state)": () => call("clear", "waiting", 3_600_000),
      "use addMany(": () => call("addMany", [{ value: 2 }], 60_000),
      "use pause()": () => call("pause", "1s"),
      "use dead()": () => call("dead", 10).next(),
      "use list(state)": () => call("list", "waiting", 10).next(),
      "list does not take tenant": () => call("list", "waiting", { tenant: "acme" }).next(),
      "an item has no value": () => call("addMany", [{ value: 2 }, { email: "ada@example.com" }]),
    };
    for (const [message, fail] of Object.entries(failures)) expect(String(await failureOf(fail()))).to.contain(message);
    expect([await queue.count("waiting"), await queue.isPaused()]).to.deep.equal([1, false]);
  });

  it("may be bound, and get an index or a result", async () => {
    const queue = client.queue("a");
    await client.putAll({ a: "1", b: "2", c: "3" });
    await warningsDuring(async () => {
      const addMany: (items: { value: number }[]) => Promise<unknown> = queue.addMany.bind(queue);
      await Promise.all(Array.from([[{ value: 1 }], [{ value: 2 }], [{ value: 3 }]], addMany));
      await Promise.resolve("1s").then(queue.pause.bind(queue));
      const read = (getText: (key: string) => Promise<unknown>) => Promise.all(["a", "b", "c"].values().map(getText));
      expect(await read(client.getText.bind(client))).to.deep.equal(["1", "2", "3"]);
      expect(await client.transact((tx) => read(tx.getText))).to.deep.equal(["1", "2", "3"]);
      const reads: Promise<unknown>[] = [];
      new Map([[700, "a"]]).forEach((...given) => reads.push(client.getText(...(given as unknown as [string]))));
      expect(await Promise.all(reads)).to.deep.equal(["1"]);
    });
    expect([await queue.count("waiting"), await queue.isPaused()]).to.deep.equal([3, true]);
  });

  it("read with the indexes that a wrapper passes on, although it skips some", async () => {
    await client.putAll({ a: "1", b: "2" });
    const read = async (key: string, options: unknown) => (key === "" ? "" : client.getText(key, options as never));
    const open = (name: string, options: unknown) => name && client.channel(name, options as never);
    const names = [...Array<string>(1_000).fill(""), "a", "b"];
    await warningsDuring(async () => {
      expect((await Promise.all(names.map(read))).join("")).to.equal("12");
      expect(names.map(open).filter(Boolean)).to.have.length(2);
    });
  });

  it("of a queue list states that are mapped with them, in any order", async () => {
    const queue = client.queue("a");
    await queue.add(1);
    const states = [...Array<"dead">(100).fill("dead"), "waiting"] as const;
    const lists: unknown[] = [Reflect.get(queue, "list"), queue.list.bind(queue)];
    await warningsDuring(async () => {
      for (const list of lists as ((state: string) => AsyncGenerator)[]) {
        const listings = [Array.from(states, list).at(-1)];
        new Map([["key", "waiting"]]).forEach((...given) => listings.push(Reflect.apply(list, undefined, given)));
        for (const listing of listings) expect((await listing?.next())?.value).to.include({ value: 1 });
      }
    });
  });

  it("reject a flag of a watch that would be ignored", async () => {
    const watch = client.watch({ key: "a" }, { previous: 1 as never });
    expect(await watch.next().catch((cause: unknown) => cause)).to.include({ code: "BAD_REQUEST" });
  });

  it("of a StoreCache check their options, also for a cached key", async () => {
    expect(() => new StoreCache({ client, prefix: "", ...{ ttl: "1s" } })).to.throw("StoreCache does not take ttl");
    await using cache = new StoreCache({ client, prefix: "" });
    await cluster.advance(1);
    await cache.get("a");
    await cache.get("a");
    expect(cache.counts.hits).to.equal(1);
    expect(await cache.get("a", "b" as never).catch((cause: unknown) => cause)).to.include({ code: "BAD_REQUEST" });
  });

  it("may be passed to then, and as the function of a task", async () => {
    const queue = client.queue<string>("a");
    const channel = client.channel<string>("a");
    const seen: string[] = [];
    await channel.subscribe((text) => seen.push(text));
    queue.work(channel.publish.bind(channel));
    await queue.add("welcome");
    await cluster.advance("1s");
    expect(seen).to.deep.equal(["welcome"]);
    expect(await client.put("a", "1").then(queue.counts.bind(queue))).to.include({ waiting: 0 });
    await queue.counts().then(queue.resume.bind(queue));
  });

  it("may be the listeners of events and changes, whose arguments they ignore", async () => {
    const [queue, channel] = [client.queue("a"), client.channel("a")];
    const seen: unknown[] = [];
    await channel.subscribe((key) => seen.push(key));
    await queue.add(1, { id: "b" });
    await warningsDuring(async () => {
      const publish: (key: string) => unknown = channel.publish.bind(channel);
      (await client.follow("flags/")).onChange(publish);
      await client.putJson("flags/a", { isOn: true });
      await cluster.advance("1s");
      const events = new EventEmitter();
      const listeners: unknown[] = [
        Reflect.get(queue, "remove"),
        Reflect.get(queue, "pause"),
        Reflect.get(channel, "publish"),
      ];
      for (const listener of listeners) events.on("removed", listener as () => void);
      events.emit("removed", "b", { by: "ada" });
      await cluster.advance("1s");
      const list: () => Promise<unknown> = client.tokens.list.bind(client.tokens);
      expect(await Promise.resolve("text").then(list)).to.deep.equal([]);
    });
    expect([seen, await queue.get("b")]).to.deep.equal([["a", "b"], undefined]);
    expect(await client.getText("balsa/queue/a/index/paused")).to.equal("");
    const open: (name: string) => unknown = client.channel.bind(client);
    expect(["a", "b"].map(open)).to.have.length(2);
  });

  it("may be passed to map and forEach", async () => {
    const channel = client.channel<string>("a");
    const publish: (text: string) => unknown = channel.publish.bind(channel);
    const seen: string[] = [];
    await channel.subscribe((text) => seen.push(text));
    ["a", "b"].map(publish);
    new Set(["c"]).forEach(publish);
    new Map([[1, "d"]]).forEach(publish);
    await cluster.advance("1s");
    expect(seen).to.deep.equal(["a", "b", "c", "d"]);
  });
});
