/**
 * @module
 * One test for each feature that a program uses, across the three nodes of one shared cluster.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { RateLimiterBalsa } from "../../src/adapters/rate-limiter-flexible.ts";
import { type BalsaClient, historyOf, textOf } from "../../src/client/index.ts";
import { type Cluster, startCluster } from "../../src/index.ts";
import { callCli } from "../support/cluster/call-cli.ts";
import { connectEtcd } from "../support/etcd/node.ts";
import { failureOf, until, untilTrue } from "../support/until.ts";

let cluster: Cluster;
/** The clients of `n1`, `n2` and `n3`. */
let first: BalsaClient;
let second: BalsaClient;
let third: BalsaClient;
let loads = 0;

function urlAt(id: string, path = ""): string {
  return `${cluster.node(id).httpUrl}${path}`;
}

describe("three nodes", () => {
  before(async () => {
    cluster = await startCluster({ etcd: true, caches: { greetings: (name) => `hello ${name} ${++loads}` } });
    await Promise.all(cluster.nodes.map((node) => node.ready()));
    [first, second, third] = [cluster.node("n1").client, cluster.node("n2").client, cluster.node("n3").client];
  });

  after(() => cluster.close());

  describe("store keys", testKeys);
  describe("report and expire keys", testChanges);
  describe("coordinate programs", testRecipes);
  describe("run jobs", testQueues);
  describe("run batches of jobs", testBatches);
  describe("have other interfaces", testInterfaces);
});

function testKeys(): void {
  it("rate limits: three instances that consume one key at once admit exactly its points", async () => {
    const calls = [first, second, third].flatMap((storeClient) => {
      const limiter = new RateLimiterBalsa({ storeClient, points: 50, duration: 3_600 });
      return Array.from({ length: 40 }, () => limiter.consume("hot"));
    });
    const results = await Promise.allSettled(calls);
    expect(results.filter(({ status }) => status === "fulfilled")).to.have.length(50);
    expect(await first.getText("rate-limiter/rlflx:hot")).to.equal("120");
  });

  it("HTTP: every node serves writes and reads", async () => {
    expect((await fetch(urlAt("n2", "/key/http"), { method: "PUT", body: "1" })).status).to.equal(204);
    expect(await (await fetch(urlAt("n3", "/key/http"))).text()).to.equal("1");
    expect((await fetch(urlAt("n3", "/key/http"), { method: "DELETE" })).status).to.equal(204);
    expect((await fetch(urlAt("n1", "/key/http"))).status).to.equal(404);
  });

  it("transactions: of three that compare the same value, one succeeds", async () => {
    await first.put("txn", "free");
    const isFree = { key: "txn", target: "value", op: "=", operand: "free" } as const;
    const results = await Promise.all(
      cluster.nodes.map(({ client, id }) => client.txn({ if: [isFree], then: [{ put: { key: "txn", value: id } }] })),
    );
    const winners = cluster.nodes.filter((_, at) => results[at]?.succeeded === true).map(({ id }) => id);
    expect(winners).to.deep.equal([await second.getText("txn")]);
  });

  it("transact: of three that claim an address, one writes its user and adds its job", async () => {
    const claims = cluster.nodes.map(({ client, id }) =>
      client.transact(async (tx) => {
        if (await tx.get("transact/address")) return [];
        tx.put("transact/address", id);
        tx.put(`transact/users/${id}`, "");
        tx.add(client.queue("transact"), id);
        return [id];
      }),
    );
    expect((await Promise.all(claims)).flat()).to.deep.equal([await second.getText("transact/address")]);
    expect(await third.count({ prefix: "transact/users/" })).to.equal(1);
    expect(await first.queue("transact").count("waiting")).to.equal(1);
  });

  it("ranges: a listing is sorted, and a deletion removes only its range", async () => {
    await first.putAll({ "range/b": "2", "range/a": "1", ranger: "3" });
    const { items } = await second.listPage({ prefix: "range/" });
    expect(items.map(({ key }) => textOf(key))).to.deep.equal(["range/a", "range/b"]);
    expect(await third.deleteRange({ prefix: "range/" })).to.include({ deleted: 2 });
    expect(await first.getText("ranger")).to.equal("3");
  });

  it("counters: every increment gets its own sum", async () => {
    const sums = await Promise.all([first, second, third, first, second, third].map((each) => each.increment("sum")));
    expect(sums).to.have.members([1, 2, 3, 4, 5, 6]);
  });

  it("idempotency keys: a write that is repeated at every node is applied once", async () => {
    const request = { method: "PUT", body: "1", headers: { "Idempotency-Key": "features-once" } };
    for (const { id } of cluster.nodes) expect((await fetch(urlAt(id, "/key/once"), request)).status).to.equal(204);
    expect(await first.getItem("once")).to.include({ version: 1 });
  });
}

function testChanges(): void {
  it("watches: the changes at other nodes arrive in order", async () => {
    const { revision } = await first.put("watch/a", "1");
    const watch = third.watch({ prefix: "watch/" }, { since: revision });
    await second.put("watch/b", "2");
    await first.delete("watch/a");
    const changes: string[] = [];
    for await (const { kind, key } of watch) if (changes.push(`${kind} ${textOf(key)}`) === 2) break;
    expect(changes).to.deep.equal(["put watch/b", "delete watch/a"]);
  });

  it("history: every node lists a key's changes, across its deletion", async () => {
    await first.put("history", "1");
    await second.delete("history");
    await third.put("history", "2");
    for (const { client } of cluster.nodes) {
      const values: unknown[] = [];
      for await (const change of historyOf(client, { key: "history" }))
        values.push(change.kind === "put" ? textOf(change.item.value) : null);
      expect(values).to.deep.equal(["2", null, "1"]);
    }
  });

  it("leases: a revocation deletes the lease's keys", async () => {
    const { id } = await first.leases.grant("1h");
    await second.put("leased", "1", { lease: id });
    expect(await third.getItem("leased")).to.include({ lease: id });
    await third.leases.revoke(id);
    expect(await first.get("leased")).to.equal(undefined);
  });

  it("expiry: keys go when they are due, and others stay", async () => {
    await second.put("expiry/ttl", "1", { ttl: "2s" });
    await second.put("expiry/soon", "1", { expires: new Date(Date.now() + 2_000) });
    await second.put("expiry/later", "1", { expires: new Date(Date.now() + 3_600_000) });
    const left = await until("two keys have expired", async () => {
      const { items } = await third.listPage({ prefix: "expiry/" });
      return items.length <= 1 ? items : undefined;
    });
    expect(left.map(({ key }) => textOf(key))).to.deep.equal(["expiry/later"]);
  });

  it("compaction: a watch from before it is rejected at every node", async () => {
    const { revision: since } = await first.put("compacted", "1");
    await first.put("compacted", "2");
    await second.compact((await first.put("compacted", "3")).revision);
    for (const { client } of cluster.nodes) {
      // A linearizable read waits until this node has applied the compaction.
      await client.get("compacted");
      const changes = client.watch({ prefix: "compacted" }, { since })[Symbol.asyncIterator]();
      expect(await failureOf(changes.next())).to.include({ code: "COMPACTED" });
    }
  });
}

function testRecipes(): void {
  it("locks: a waiter takes over, and the former holder is fenced", async () => {
    const lock = await first.lock("lock");
    const waiting = second.lock("lock");
    expect((await third.txn({ if: [lock.held] })).succeeded).to.equal(true);
    await lock.release();
    const next = await waiting;
    expect(next.fence).to.be.above(lock.fence);
    expect((await third.txn({ if: [lock.held] })).succeeded).to.equal(false);
    await next.release();
  });

  it("elections: all nodes name the leader until it resigns", async () => {
    const leadership = await first.elect("election", { value: "first" });
    expect((await second.leaderOf("election"))?.fence).to.equal(leadership.fence);
    await leadership.resign();
    expect(await third.leaderOf("election")).to.equal(undefined);
  });

  it("singletons: the turn passes on when its holder stops", async () => {
    const turns: string[] = [];
    const holder = first.singleton("mailer", () => turns.push("first"));
    await untilTrue("the first turn", () => turns.length > 0);
    const waiter = second.singleton("mailer", () => turns.push("second"));
    await holder.stop();
    await untilTrue("the second turn", () => turns.length > 1);
    await waiter.stop();
    expect(turns).to.deep.equal(["first", "second"]);
  });

  it("schedules: each tick runs in one program", async () => {
    const ticks: number[] = [];
    const tasks = [first, second, third].map((each) =>
      each.schedule("report", "* * * * * *", ({ tick }) => ticks.push(tick.getTime())),
    );
    await untilTrue("three ticks", () => ticks.length >= 3);
    await Promise.all(tasks.map((task) => task.stop()));
    expect(ticks).to.deep.equal([...new Set(ticks)]);
  });

  it("services: an instance is discovered until it stops", async () => {
    const instances = await third.discover("api");
    const registration = await second.register("api", { port: 1 });
    await untilTrue("the instance is discovered", () => instances.size === 1);
    expect([...instances.values()]).to.deep.equal([{ port: 1 }]);
    await registration.stop();
    await untilTrue("the instance is gone", () => instances.size === 0);
    instances.close();
  });
}

function testQueues(): void {
  it("channels: a subscriber gets the messages of other nodes in order", async () => {
    const received: number[] = [];
    const subscription = await first.channel<number>("orders").subscribe((id) => void received.push(id));
    await second.channel<number>("orders").publish(1);
    await third.channel<number>("orders").publish(2);
    await until("both messages have arrived", () => received.at(1));
    await subscription.stop();
    expect(received).to.deep.equal([1, 2]);
  });

  it("queues: two workers complete each item once", async () => {
    const workers = [second, third].map((each) =>
      each.queue<string>("mails").work((to, job) => job.done([{ put: { key: `sent/${to}`, value: "" } }])),
    );
    for (const to of ["ada", "bob", "eve"]) await first.queue<string>("mails").add(to);
    const sent = await until("all items are done", async () => {
      const { items } = await first.listPage({ prefix: "sent/" });
      return items.length === 3 ? items : undefined;
    });
    await Promise.all(workers.map((worker) => worker.stop()));
    expect(sent.map(({ version }) => version)).to.deep.equal([1, 1, 1]);
  });

  it("queues: a line keeps its order across a failure and a removal", async () => {
    const queue = first.queue<string>("webhooks");
    await queue.addMany(["1", "2", "3", "4"].map((id) => ({ id, value: id, orderingKey: "ada", backoff: 1 })));
    await queue.remove("2");
    const ran: string[] = [];
    const run = (value: string): void => {
      if (ran.push(value) === 1) throw new Error("once");
    };
    const options = { concurrency: 4, onError: () => undefined };
    const workers = [second, third].map((each) => each.queue<string>("webhooks").work(run, options));
    await until("the last item has run", () => (ran.includes("4") ? true : undefined));
    await Promise.all(workers.map((worker) => worker.stop()));
    expect(ran).to.deep.equal(["1", "1", "3", "4"]);
  });

  it("queues: a group keeps its limit in two workers, and delays no other", async () => {
    const queue = first.queue<string>("exports");
    const tenants = ["ada", "ada", "ada", "ada", "bob"];
    await queue.addMany(tenants.map((id) => ({ value: id, group: { id, concurrency: 2 } })));
    const started: unknown[] = [];
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const workers = [second, third].map((each) =>
      each.queue("exports").work((_, { group }) => (started.push(group), finished), { concurrency: 4 }),
    );
    await until("three items have started", () => started.length >= 3 || undefined);
    const [early, counts] = [started.map(String).toSorted(), await queue.counts()];
    finish();
    await until("all items have started", () => started.length === 5 || undefined);
    await Promise.all(workers.map((worker) => worker.stop()));
    expect([early, counts]).to.deep.equal([["ada", "ada", "bob"], { waiting: 2, running: 3, dead: 0 }]);
  });
}

function testBatches(): void {
  it("queues: three nodes add one batch once, and its finally follows its last item", async () => {
    const items = Array.from({ length: 400 }, (_, value) => ({ value }));
    const add = (each: BalsaClient) =>
      each.queue("rows").addBatch("may", items, { finally: { queue: each.queue("imports"), value: "may" } });
    await Promise.all([first, second, third].map(add));
    let runs = 0;
    const ends: unknown[] = [];
    const workers = [second, third].flatMap((each) => [
      each.queue("rows").work(() => (runs += 1), { concurrency: 50 }),
      each.queue("imports").work((value, job) => ends.push([value, job.batch, runs])),
    ]);
    for await (const progress of first.queue("rows").watchBatch("may")) expect(progress.added).to.equal(400);
    await until("the finally has run", () => ends[0]);
    await Promise.all(workers.map((worker) => worker.stop()));
    expect(ends).to.deep.equal([["may", { id: "may", total: 400, done: 400, dead: 0, removed: 0 }, 400]]);
  });
}

function testInterfaces(): void {
  it("cache groups: one node loads a key for all", async () => {
    const values = await Promise.all([first, second, third].map((each) => each.cache("greetings").getText("ada")));
    expect(values).to.deep.equal(["hello ada 1", "hello ada 1", "hello ada 1"]);
  });

  it("etcd's API: its clients share the keys with Balsa's", async () => {
    const [writer, reader] = [connectEtcd(cluster.node("n2")), connectEtcd(cluster.node("n3"))];
    try {
      await writer.put("etcd").value("1");
      expect(await reader.get("etcd").string()).to.equal("1");
      expect(await first.getText("etcd")).to.equal("1");
    } finally {
      writer.close();
      reader.close();
    }
  });

  it("the command line: it writes at one node and reads at another", async () => {
    expect(await callCli(["put", "cli", "1", "--endpoints", urlAt("n2")])).to.include({ code: 0 });
    expect(String((await callCli(["get", "cli", "--endpoints", urlAt("n3")])).stdout).trim()).to.equal("1");
  });

  it("folders: a copy at one node is reverted at another", async () => {
    await first.put("staging/limit", "20");
    await first.put("production/limit", "10");
    const run = (id: string, ...args: string[]) => callCli([...args, "--endpoints", urlAt(id)]);
    expect(await run("n2", "copy", "staging/", "production/", "--yes")).to.include({ code: 0 });
    expect(await run("n3", "diff", "staging/", "production/")).to.include({ code: 0 });
    expect(await run("n3", "revert", "production/limit", "--yes")).to.include({ code: 0 });
    expect(String((await run("n1", "history", "production/limit")).stdout)).to.match(/^.* 10\n.* 20\n.* 10\n$/);
  });

  it("the console and the metrics: every node serves them", async () => {
    for (const { id } of cluster.nodes) {
      expect(await (await fetch(urlAt(id, "/ui"))).text()).to.include("<script");
      expect(await (await fetch(urlAt(id, "/metrics"))).text()).to.include("# TYPE balsa_");
    }
  });
}
