/**
 * @module
 * A load of a queue with lines: beside workers, beside other lines, and after an interruption.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { KeyLoader, type LoadedKey } from "../../../../src/cli/import/key-loader.ts";
import { QueueOrder } from "../../../../src/cli/import/queue-order.ts";
import { textOf } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { collect } from "../../../support/streams.ts";
import { failureOf } from "../../../support/until.ts";

let source: MemoryCluster;
let target: MemoryCluster;

/** The first letter of an id is its ordering key. */
async function add({ client }: MemoryCluster, ...ids: string[]): Promise<void> {
  await client.queue("q").addMany(ids.map((id) => ({ id, value: id, orderingKey: id[0] })));
}

/** Stores one key at a time, and calls `afterKey` after each. */
async function load(afterKey: () => unknown = () => undefined): Promise<QueueOrder> {
  class StepLoader extends KeyLoader {
    override async add(item: LoadedKey): Promise<void> {
      await super.add(item);
      await this.flush();
      await afterKey();
    }
  }
  const order = new QueueOrder(target.client, new StepLoader(target.client));
  for (const { key, value, lease } of await collect(source.client.list({ prefix: "" })))
    if (lease === null) await order.add({ key, value });
  await order.finish();
  return order;
}

/** Runs a new worker, which also recovers running items, and returns its values. */
async function drain(): Promise<string[]> {
  const ran: string[] = [];
  const task = target.client.queue<string>("q").work((value) => void ran.push(value), { concurrency: 4 });
  await target.advance(3_000);
  await task.stop();
  return ran;
}

async function kill(cluster: MemoryCluster): Promise<void> {
  const options = { attempts: 1, onError: () => undefined };
  const task = cluster.client.queue("q").work(() => Promise.reject(new Error("dead")), options);
  await cluster.advance(1_000);
  await task.stop();
}

async function keys(): Promise<string[]> {
  return (await collect(target.client.keys({ prefix: "" }))).map(({ key }) => textOf(key));
}

function useClusters(): void {
  beforeEach(async () => {
    const now = new Date("2030-01-01T00:00:00Z");
    [source, target] = [await memoryCluster({ now }), await memoryCluster({ now })];
    await add(source, "a1", "a2", "a3", "a4");
    await source.client.queue("q").remove("a2");
  });
  afterEach(() => Promise.all([source.close(), target.close()]));
}

describe("a load of a line", () => {
  useClusters();

  for (const front of ["waiting", "running"]) {
    it(`is complete before a worker can end its ${front} front`, async () => {
      if (front === "running") {
        source.client.queue("q").work((_, { signal }) => new Promise((end) => signal.addEventListener("abort", end)));
        await source.advance(10);
      }
      const ran: string[] = [];
      await load(async () => ran.push(...(await drain())));
      expect([ran, await keys()]).to.deep.equal([["a1", "a3", "a4"], []]);
    });
  }

  it("can be repeated after an interruption at any key", async () => {
    const count = (await collect(source.client.keys({ prefix: "" }))).length;
    for (let last = 1; last <= count; last++) {
      let stored = 0;
      await failureOf(load(() => ++stored === last && Promise.reject(new Error("interrupted"))));
      await load();
      expect([await drain(), await keys()]).to.deep.equal([["a1", "a3", "a4"], []]);
    }
  });

  it("leaves the line if it has advanced since an earlier load, and keeps its dead items", async () => {
    const more = Array.from({ length: 60 }, (_, at) => `a${at + 5}`);
    await add(source, ...more);
    await load();
    const queue = target.client.queue<string>("q");
    const run = (value: string): void => {
      if (value === "a3") throw new Error("dead");
      if (value === "a60") void task.stop();
    };
    const task = queue.work(run, { attempts: 1, onError: () => undefined });
    await target.advance(1_000);
    const before = await keys();
    expect((await load()).outdated).to.be.above(0);
    expect(await keys()).to.deep.equal(before);
    await queue.retry("a3");
    expect([await drain(), await keys()]).to.deep.equal([["a61", "a62", "a63", "a64", "a3"], []]);
  });

  it("revives items that have died since, so that they still run one at a time", async () => {
    await load();
    await kill(target);
    await load();
    await add(target, "a5", "a6");
    expect(await target.client.queue("q").counts()).to.deep.equal({ waiting: 5, running: 0, dead: 0 });
    expect([await drain(), await keys()]).to.deep.equal([["a1", "a3", "a4", "a5", "a6"], []]);
  });

  it("leaves dead items that are back in their line", async () => {
    await kill(source);
    await load();
    for (const id of ["a1", "a3"]) await target.client.queue("q").retry(id);
    await load();
    expect(await target.client.queue("q").counts()).to.deep.equal({ waiting: 2, running: 0, dead: 1 });
    await target.client.queue("q").retry("a4");
    expect([await drain(), await keys()]).to.deep.equal([["a1", "a3", "a4"], []]);
  });

  it("leaves the cluster's other lines", async () => {
    await add(target, "b1", "b2");
    await load();
    expect(await drain()).to.have.members(["a1", "a3", "a4", "b1", "b2"]);
  });
});

describe("a load of a line is rejected", () => {
  useClusters();

  for (const live of [["a7"], ["a7", "a8", "a9"], ["a1", "a2"]]) {
    it(`until the cluster's items ${live.join(", ")} have run`, async () => {
      await add(target, ...live);
      expect(String(await failureOf(load()))).to.include('the cluster has other items with the orderingKey "a"');
      expect(await drain()).to.deep.equal(live);
      await load();
      expect([await drain(), await keys()]).to.deep.equal([["a1", "a3", "a4"], []]);
    });
  }

  it("if it has further items for a line that has advanced", async () => {
    await load();
    await target.client.queue("q").remove("a1");
    await add(source, "a5");
    expect(await failureOf(load())).to.include({ code: "PRECONDITION_FAILED" });
    expect(await drain()).to.deep.equal(["a3", "a4"]);
  });
});
