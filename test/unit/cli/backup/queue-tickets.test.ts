/**
 * @module
 * A load of a queue with groups and batches: key by key, after an interruption, and over other items.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { firstPutOf, resolveConflicts } from "../../../../src/cli/backup/existing-keys.ts";
import { KeyLoader, type LoadedKey } from "../../../../src/cli/import/key-loader.ts";
import { QueueOrder } from "../../../../src/cli/import/queue-order.ts";
import { textOf } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { collect } from "../../../support/streams.ts";
import { failureOf } from "../../../support/until.ts";

let source: MemoryCluster;
let target: MemoryCluster;

const group = { id: "g", concurrency: 2 };
const values = ["a", "b", "c", "d"];
const counts = { id: "batch", total: 5, done: 4, dead: 1, removed: 0 };

function addBatch({ client }: MemoryCluster, ...ids: string[]): Promise<void> {
  const items = ids.map((value) => ({ value, group }));
  return client.queue("q").addBatch("batch", items, { finally: { queue: client.queue("last"), value: "end" } });
}

/** Stores one key at a time, and calls `afterKey` after each. */
async function load(afterKey: () => unknown = () => undefined, prefix = ""): Promise<QueueOrder> {
  class StepLoader extends KeyLoader {
    override async add(item: LoadedKey): Promise<void> {
      await super.add(item);
      await this.flush();
      await afterKey();
    }
  }
  const order = new QueueOrder(target.client, new StepLoader(target.client));
  for (const { key, value, lease } of await collect(source.client.list({ prefix })))
    if (lease === null) await order.add({ key, value });
  await order.finish();
  return order;
}

/** Runs both queues, and returns the values of the first, and then the counts that each last step got. */
async function drain(): Promise<unknown[]> {
  const ran: unknown[] = [];
  for (const name of ["q", "last"]) {
    const task = target.client.queue(name).work((value, job) => void ran.push(job.batch ?? value), { concurrency: 4 });
    await target.advance(3_000);
    await task.stop();
  }
  return ran;
}

async function foldersOf({ client }: MemoryCluster): Promise<string[]> {
  return [...new Set((await collect(client.keys({ prefix: "" }))).map(({ key }) => textOf(key).split("/")[3] ?? ""))];
}

/** Lets the first item die, and runs no other. */
async function killFirst(cluster: MemoryCluster): Promise<void> {
  const run = (): never => {
    void task.stop();
    throw new Error("dead");
  };
  const task = cluster.client.queue("q").work(run, { attempts: 1, onError: () => undefined });
  await cluster.advance(1_000);
}

function useClusters(): void {
  beforeEach(async () => {
    const now = new Date("2030-01-01T00:00:00Z");
    [source, target] = [await memoryCluster({ now }), await memoryCluster({ now })];
    await addBatch(source, "bad", ...values);
    await killFirst(source);
  });
  afterEach(() => Promise.all([source.close(), target.close()]));
}

describe("a load of a group with a rate", () => {
  const rate = { max: 1, per: "1m" } as const;

  /** Adds the values, and runs the first. */
  async function startWindow(cluster: MemoryCluster, ...ids: string[]): Promise<void> {
    const queue = cluster.client.queue("q");
    await queue.addMany(ids.map((value) => ({ value, group: { ...group, rate } })));
    const task = queue.work(() => undefined);
    await cluster.advance(0);
    await task.stop();
  }

  async function runAll(): Promise<unknown[]> {
    const ran: unknown[] = [];
    const task = target.client.queue("q").work((value) => void ran.push(value));
    await target.advance("5m");
    await task.stop();
    return ran;
  }

  beforeEach(async () => {
    const now = new Date("2030-01-01T00:00:00Z");
    [source, target] = [await memoryCluster({ now }), await memoryCluster({ now })];
  });
  afterEach(() => Promise.all([source.close(), target.close()]));

  for (const command of ["import", "restore"] as const) {
    it(`by ${command} replaces the window of the cluster's idle group, and keeps the rate and the order`, async () => {
      await source.advance("1d");
      await startWindow(source, ...values);
      await target.advance("1d");
      await startWindow(target, "other");
      if (command === "import") await load();
      else {
        const loader = new KeyLoader(target.client, (puts) =>
          resolveConflicts(target.client, puts, { overwrite: false }),
        );
        const order = new QueueOrder(target.client, loader);
        for await (const { key, value } of source.client.list({ prefix: "" }))
          await order.add(firstPutOf({ key, value }));
        await order.finish();
      }
      expect(await target.client.getText("balsa/queue/q/group/Zw")).to.include('"rateMax":1');
      expect([await runAll(), await foldersOf(target)]).to.deep.equal([["b", "c", "d"], []]);
    });
  }

  it("leaves out the window of an idle group, which the cluster may be using", async () => {
    await startWindow(source, "a");
    await startWindow(target, ...values);
    const order = new QueueOrder(target.client, new KeyLoader(target.client));
    for await (const { key, value } of source.client.list({ prefix: "" })) await order.add({ key, value });
    await order.finish();
    expect(await runAll()).to.deep.equal(["b", "c", "d"]);
  });
});

describe("a load of a batch in a group", () => {
  useClusters();

  it("stores the keys as they are, and counts a dead item no further", async () => {
    expect((await load()).notices).to.deep.equal([]);
    const [saved, loaded] = await Promise.all(
      [source, target].map(async ({ client }) =>
        (await collect(client.list({ prefix: "" }))).map(({ key, value }) => `${textOf(key)} ${textOf(value)}`),
      ),
    );
    expect(loaded).to.deep.equal(saved);
  });

  it("is complete before a worker can end an item", async () => {
    const ran: unknown[] = [];
    await load(async () => ran.push(...(await drain())));
    expect(ran).to.have.deep.members([...values, counts]);
    expect(await foldersOf(target)).to.not.include("group");
  });

  it("can be repeated after an interruption at any key", async () => {
    const count = (await collect(source.client.keys({ prefix: "" }))).length;
    for (let last = 1; last <= count; last++) {
      let stored = 0;
      await failureOf(load(() => ++stored === last && Promise.reject(new Error("interrupted"))));
      await load();
      expect(await drain(), `after ${last} keys`).to.deep.equal([...values, counts]);
      await target.client.queue("q").clear("dead");
      await target.client.queue("q").removeBatch("batch");
      expect(await foldersOf(target)).to.deep.equal([]);
    }
  });

  it("leaves the cluster's other groups and batches", async () => {
    await target.client.queue("q").addBatch("other", [{ value: "x", group: { id: "other", concurrency: 1 } }]);
    await load();
    expect(await drain()).to.have.deep.members([...values, "x", counts]);
    expect(await target.client.queue("q").batch("other")).to.include({ done: 1, finished: true });
  });

  it("names the queue of a last step that its input lacks", async () => {
    const { notices } = await load(undefined, "balsa/queue/q/");
    expect(notices.join()).to.include("load balsa/queue/last/ too");
    await load(undefined, "balsa/queue/last/");
    expect(await drain()).to.deep.equal([...values, counts]);
  });
});

describe("a load of a batch in a group is rejected", () => {
  useClusters();

  async function expectRejection(reason: string): Promise<void> {
    const failure = await failureOf(load());
    expect(failure).to.include({ code: "PRECONDITION_FAILED" });
    expect(String(failure)).to.include(reason);
  }

  it("until the cluster's items of that group have run", async () => {
    await target.client.queue("q").add("x", { group });
    await expectRejection('other items in the group "g"');
    expect(await drain()).to.deep.equal(["x"]);
    await load();
    expect(await drain()).to.deep.equal([...values, counts]);
  });

  it("if the cluster has another batch of that id", async () => {
    await addBatch(target, "x");
    await expectRejection('the batch "batch" in another state');
    expect(await drain()).to.deep.equal(["x", { ...counts, total: 1, done: 1, dead: 0 }]);
  });

  it("if the batch has finished since an earlier load", async () => {
    await load();
    await drain();
    await expectRejection('the batch "batch" in another state');
    expect(await drain()).to.deep.equal([]);
  });

  it("if the cluster's batch has further items", async () => {
    await load();
    const { items } = await source.client.listPage({ prefix: "balsa/queue/q/ticket/" });
    await target.client.put("balsa/queue/q/ticket/later", items.at(-1)?.value ?? "");
    await expectRejection('other items in the group "g"');
  });

  it("if its delayed item has joined the group since an earlier load", async () => {
    await source.client.deleteRange({ prefix: "" });
    await source.client.queue("q").add("x", { group, delay: "1s" });
    await load();
    await target.client.queue("q").addMany(values.map((value) => ({ value, group })));
    await expectRejection('other items in the group "g"');
  });

  for (const state of ["waiting", "dead"]) {
    it(`if its plain ${state} item has the id of one in a group`, async () => {
      await source.client.deleteRange({ prefix: "" });
      await source.client.queue("q").add("x", { id: "x" });
      if (state === "dead") await killFirst(source);
      for (const id of ["x", "y"]) await target.client.queue("q").add(id, { id, group: { ...group, concurrency: 1 } });
      await expectRejection('another item "x" in a group or batch');
      expect([await drain(), await foldersOf(target)]).to.deep.equal([["x", "y"], []]);
    });
  }
});
