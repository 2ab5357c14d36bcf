import { rejects } from "node:assert/strict";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { firstDataKey } from "../../../src/cli/backup/existing-keys.ts";
import { KeyLoader } from "../../../src/cli/import/key-loader.ts";
import { QueueOrder } from "../../../src/cli/import/queue-order.ts";
import { ValueCheck } from "../../../src/cli/import/queue-values.ts";
import { type Item, textOf } from "../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { collect } from "../../support/streams.ts";

describe("a load of a queue beside an idle worker", () => {
  let source: MemoryCluster;
  let target: MemoryCluster;

  beforeEach(async () => {
    const now = new Date("2030-01-01T00:00:00Z");
    source = await memoryCluster({ now });
    target = await memoryCluster({ now });
  });
  afterEach(() => Promise.all([source.close(), target.close()]));

  /** Lets the worker act after each key. Returns the values that it has run. */
  async function copy(): Promise<string[]> {
    const seen: string[] = [];
    target.client.queue<string>("q").work((value) => void seen.push(value));
    const loader = new KeyLoader(target.client);
    const order = new QueueOrder(target.client, loader);
    for await (const { key, value, lease } of source.client.list({ prefix: "" })) {
      if (lease === null) await order.add({ key, value });
      await loader.flush();
      await target.advance(10);
    }
    await order.finish();
    await target.advance(5_000);
    return seen;
  }

  async function importKeys(keys: readonly Item[]): Promise<void> {
    const order = new QueueOrder(target.client, new KeyLoader(target.client), new ValueCheck());
    for (const { key, value, lease } of keys) if (lease === null) await order.add({ key, value });
    await order.finish();
  }

  /** Resolves once an item runs, until its cluster is closed. */
  function startItem(): Promise<void> {
    return new Promise((started) => {
      source.client.queue("q").work((_, { signal }) => {
        started();
        return new Promise((resolve) => signal.addEventListener("abort", resolve));
      });
    });
  }

  it("runs each waiting item with its value", async () => {
    for (const value of ["a", "b"]) await source.client.queue("q").add(value, { attempts: 1 });
    expect(await copy()).to.deep.equal(["a", "b"]);
  });

  it("leaves a queue complete if the load stops at a later key", async () => {
    await source.client.queue("q").add("a");
    await source.client.put("later", "");
    const order = new QueueOrder(target.client, new KeyLoader(target.client));
    for await (const { key, value } of source.client.list({ prefix: "" })) await order.add({ key, value });
    const seen: string[] = [];
    target.client.queue<string>("q").work((value) => void seen.push(value));
    await target.advance(5_000);
    expect(seen).to.deep.equal(["a"]);
  });

  for (const options of [{}, { orderingKey: "k" }]) {
    it(`runs every item with ${JSON.stringify(options)} if a truncated load is repeated in full`, async () => {
      for (const id of ["a", "b", "c"]) await source.client.queue("q").add(id, { id, attempts: 1, ...options });
      const keys = await collect(source.client.list({ prefix: "" }));
      const queue = target.client.queue<string>("q");
      const seen: string[] = [];
      queue.work((value) => void seen.push(value), { onError: () => undefined });
      for (const cut of keys.keys()) {
        for (const part of [keys.slice(0, cut), keys]) {
          seen.length = 0;
          const has = (folder: string) => part.some(({ key }) => textOf(key).includes(folder));
          if (has("/waiting/") && !has("/item/c")) await rejects(importKeys(part), /lacks the value/);
          else await importKeys(part);
          await target.advance(1_000);
        }
        expect(seen, `cut after ${cut} keys`).to.deep.equal(["a", "b", "c"]);
        expect(await queue.counts()).to.deep.equal({ waiting: 0, running: 0, dead: 0 });
      }
    });
  }

  for (const state of ["waiting", "running", "dead"]) {
    it(`rejects a ${state} item without its value, and queues no item of its queue`, async () => {
      const queue = source.client.queue("q");
      await queue.add("a", { id: "é" });
      if (state === "running") await startItem();
      if (state === "dead")
        queue.work(() => Promise.reject(new Error("dead")), { attempts: 1, onError: () => undefined });
      await source.advance(100);
      expect(await queue.counts()).to.include({ [state]: 1 });
      await queue.add("b", { delay: "1h" });
      await source.client.put("later", "");
      const keys = await collect(source.client.list({ prefix: "" }));
      const others = keys.filter(({ key }) => !textOf(key).endsWith("/item/é"));
      await rejects(importKeys(others), /no item of balsa\/queue\/q\/ was queued: .* the item "é"\./);
      expect(await target.client.queue("q").counts()).to.deep.equal({ waiting: 0, running: 0, dead: 0 });
      await importKeys(keys);
      expect(await target.client.queue("q").get("é")).to.include({ value: "a" });
    });
  }

  it("runs an item that was running", async () => {
    await source.client.queue("q").add("a");
    await startItem();
    expect(await copy()).to.deep.equal(["a"]);
    expect(await firstDataKey(target.client, "")).to.equal(undefined);
  });

  it("runs the pending value of an item that was running", async () => {
    await source.client.queue("q").add("old", { id: "a" });
    await startItem();
    await source.client.queue("q").add("new", { id: "a", replace: true });
    expect(await copy()).to.deep.equal(["new"]);
  });
});
