/**
 * @module
 * Items with an `orderingKey`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { addOperation, type ListedState, PermanentError, textOf } from "../../../../../src/client/index.ts";
import { parseListOptions } from "../../../../../src/client/recipes/queue/options/list-options.ts";
import { parseOrderingKey } from "../../../../../src/client/recipes/queue/options/ordering-key.ts";
import { ownFieldsOf } from "../../../../../src/kv/queue/keys.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

describe("the lines of a queue", () => {
  const stage = queueStage();
  const queue = () => stage.cluster.client.queue<string>("q");
  /** The first letter of an id is its ordering key, except for "p": a plain item. */
  const add = (...ids: string[]) =>
    queue().addMany(ids.map((id) => ({ id, value: id, orderingKey: id.startsWith("p") ? undefined : id[0] })));
  const keys = async (): Promise<string[]> =>
    (await stage.cluster.client.keysPage({ prefix: "balsa/queue/" })).items.map(({ key }) => textOf(key));

  async function drain(options = {}): Promise<unknown[]> {
    const ran: unknown[] = [];
    const task = stage.work((value) => void ran.push(value), options);
    await stage.settle();
    await task.stop();
    return ran;
  }

  async function listed(state: ListedState): Promise<unknown[]> {
    return await Array.fromAsync(queue().list(state));
  }

  for (const [how, options] of Object.entries({ "a take": {}, "a transaction": { keep: "1s" } })) {
    it(`send each new front to the back when ${how} acknowledges, and leave no key`, async () => {
      await add("a1", "a2", "a3", "b1", "b2");
      await stage.cluster.advance("1m");
      await add("p");
      expect(await drain(options)).to.deep.equal(["a1", "b1", "p", "a2", "b2", "a3"]);
      await stage.cluster.advance("10s");
      expect(await keys()).to.deep.equal([]);
    });
  }

  it("keep a failed item in front until it is dead", async () => {
    await add("a1", "a2", "a3");
    const { runs } = stage.hold({ concurrency: 4, attempts: 2, backoff: "1m" });
    await stage.settle();
    runs[0]?.fail(new Error("first"));
    await stage.cluster.advance("61s");
    runs[1]?.fail(new Error("second"));
    await stage.settle();
    await queue().retry("a1");
    for (const at of [2, 3, 4]) {
      await stage.settle();
      expect(runs).to.have.length(at + 1);
      runs[at]?.finish();
    }
    expect(runs.map(({ value }) => value)).to.deep.equal(["a1", "a1", "a2", "a3", "a1"]);
  });

  it("keep the order of addMany, with and without ids, across its transactions", async () => {
    const values = Array.from({ length: 50 }, (_, at) => String(at));
    const entries = values.map((value, at) => ({ value, orderingKey: "a", id: at % 3 === 1 ? value : undefined }));
    const results = await queue().addMany([...entries, { value: "again", id: "4", orderingKey: "a" }]);
    expect(results.map(({ added }) => added)).to.deep.equal([...values.map(() => true), false]);
    expect(await drain({ concurrency: 8 })).to.deep.equal(values);
  });

  it("get no item of addMany after one that fails", async () => {
    const entries = ["1", "x".repeat(1_100_000), "3"].map((value) => ({ value, orderingKey: "a" }));
    expect(await failureOf(queue().addMany(entries))).to.include({ outcome: "unknown" });
    expect(await drain()).to.deep.equal(["1"]);
  });

  it("get an item once if the response is lost", async () => {
    let losses = 0;
    stage.losesResponse = (request) => request.includes("joinsLine") && losses++ < 3;
    await Promise.all([queue().add("1", { orderingKey: "a" }), stage.cluster.advance("3s")]);
    expect([losses, await drain()]).to.deep.equal([4, ["1"]]);
  });

  it("show the key in every state, and the items behind as waiting without a delay", async () => {
    const orderingKey = `\ufeff/?${"ü".repeat(125)}~`;
    await queue().addMany(["1", "2", "3", "4"].map((id) => ({ id, value: id, orderingKey })));
    const { runs } = stage.hold({ keep: "1h" });
    await stage.settle();
    runs[0]?.finish();
    await stage.settle();
    runs[1]?.fail(new PermanentError("no"));
    await stage.cluster.advance("1s");
    expect(runs[0]?.job).to.include({ orderingKey });
    for (const [at, state] of (["done", "dead", "running", "waiting"] as const).entries()) {
      const id = String(at + 1);
      expect(await queue().get(id)).to.include({ state, orderingKey });
      expect(await listed(state)).to.deep.equal([{ id, ...(await queue().get(id)) }]);
    }
    expect([await listed("delayed"), await queue().count("delayed")]).to.deep.equal([[], 0]);
    expect(await queue().counts()).to.deep.equal({ waiting: 1, running: 1, dead: 1 });
    expect(await queue().oldestWaitMs()).to.equal(0);
  });

  it("count an item's wait from the front", async () => {
    await add("a1", "a2");
    await stage.cluster.advance("1m");
    await queue().remove("a1");
    await stage.cluster.advance("5s");
    expect(await queue().oldestWaitMs()).to.equal(5_000);
  });

  it("advance over removed items, and are cleared, on a disk without space", async () => {
    await add("a1", "a2", "a3", "a4", "a5", "b1", "b2");
    stage.setFreeSpace("none");
    for (const id of ["a2", "a3", "a1"]) expect(await queue().remove(id)).to.equal(true);
    expect(await keys()).to.include("balsa/queue/q/lead/a4");
    expect([await queue().clear("waiting"), await keys()]).to.deep.equal([4, []]);
  });

  it("lose to clear an item that reaches the front meanwhile, but none that is added meanwhile", async () => {
    await add("a1", "a2");
    const release = stage.holdNextResponse("GET /count");
    const cleared = queue().clear("waiting");
    await stage.settle();
    await add("a3", "b1", "b2");
    for (const id of ["a1", "b1"]) await queue().remove(id);
    release();
    expect([await cleared, await drain()]).to.deep.equal([1, ["b2", "a3"]]);
  });

  it("lose no other item to a slow removal, although a later line has the same numbers", async () => {
    await add("a1", "a2");
    const release = stage.holdNextResponse("GET /key/");
    const removed = queue().remove("a2");
    await stage.settle();
    const task = stage.work(() => Promise.reject(new PermanentError("no")));
    await stage.settle();
    await task.stop();
    await add("a3", "a4");
    release();
    expect([await removed, await drain()]).to.deep.equal([true, ["a3", "a4"]]);
  });

  it("wake no idle worker for an item behind the front", async () => {
    await add("a1");
    stage.hold({ concurrency: 2 });
    await stage.settle();
    stage.requests.length = 0;
    await add("a2");
    await stage.settle();
    expect(stage.requests.filter((request) => request.includes("/queue/take"))).to.deep.equal([]);
  });

  it("continue with the next add if the front was deleted from outside", async () => {
    await add("a1", "a2");
    await stage.cluster.client.deleteRange({ prefix: "balsa/queue/q/item/a1" });
    await stage.cluster.client.deleteRange({ prefix: "balsa/queue/q/index/waiting/0" });
    await add("a3");
    expect(await drain()).to.deep.equal(["a2", "a3"]);
  });

  it("continue with the next add if only the front's waiting key was deleted", async () => {
    await add("a1", "a2");
    await stage.cluster.client.deleteRange({ prefix: "balsa/queue/q/index/waiting/0" });
    await add("a3");
    expect(await drain()).to.deep.equal(["a2", "a3"]);
  });

  it("keep a front whose waiting key an import has not stored yet", async () => {
    await add("a1");
    const { client } = stage.cluster;
    const items = await Array.fromAsync(client.list({ prefix: "balsa/queue/q/" }));
    await client.deleteRange({ prefix: "balsa/queue/q/" });
    const load = async (isWaiting: boolean): Promise<void> => {
      for (const { key, value } of items)
        if (Buffer.from(key).includes("/index/waiting/") === isWaiting) await client.put(key, value);
    };
    await load(false);
    await add("a2");
    expect(await drain()).to.deep.equal([]);
    await load(true);
    expect(await drain()).to.deep.equal(["a1", "a2"]);
  });

  it("reject a transaction that changes their keys beside an item", async () => {
    await add("a1", "a2");
    const before = await keys();
    const then = ["item/a1", "at/a2"].map((name) => ({ delete: { key: `balsa/queue/q/${name}` } }));
    expect(await failureOf(stage.cluster.client.txn({ then }))).to.include({ code: "BAD_REQUEST" });
    expect(await keys()).to.deep.equal(before);
  });

  for (const orderingKey of [null as never, ""]) {
    it(`have no item whose key is ${JSON.stringify(orderingKey)}`, async () => {
      await queue().add("a", { id: "a", orderingKey });
      await queue().addMany([{ value: "b", id: "b", orderingKey, priority: 0 }]);
      await stage.cluster.client.txn({ then: [addOperation(queue(), "c", { orderingKey })] });
      const { runs } = stage.hold({ concurrency: 3 });
      await stage.settle();
      expect(runs.map(({ value }) => value)).to.have.members(["a", "b", "c"]);
      for (const run of runs) run.finish();
    });
  }

  it("do not filter a listing whose options have the fields of a job", () => {
    const options = { times: true, fence: undefined, orderingKey: "a", group: "a", batch: "a" };
    expect(parseListOptions(["dead", options])).to.deep.equal({
      batch: undefined,
      group: undefined,
      reverse: false,
      times: true,
      stacks: false,
      startTimes: false,
      orderingKey: undefined,
    });
  });

  it("reject a wrong key, and the options that would change the order", async () => {
    await add("a1", "a2");
    const wrongKeys = [0, 7, false, "ü".repeat(129), "\ud800"].map((orderingKey) => ({ orderingKey }));
    const times = [{ delay: "0s" }, { at: new Date() }, { delayMs: 5 }, { runAt: new Date() }, { priority: 0 }];
    const beside = [...times, { id: "x", replace: true }, { jobKey: "x" }].map((each) => ({
      ...each,
      orderingKey: "a",
    }));
    for (const options of [...wrongKeys, ...beside, { id: "a1", replace: true }, { id: "a2", replace: true }]) {
      const error = await failureOf(queue().add("x", options as never));
      expect(error).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
      expect(String(error)).to.include("orderingKey");
    }
    expect(await drain()).to.deep.equal(["a1", "a2"]);
  });

  it("reject joinsLine on any other put", async () => {
    const key = "balsa/queue/q/index/waiting/1";
    const recordOf = (id: string) => JSON.stringify({ id, attempts: 0, own: { line: "YQ" } });
    const value = recordOf("1");
    for (const wrong of [{ key: "other" }, { value: "{}" }, { ttl: "1m" }, { value: recordOf("x".repeat(4_096)) }]) {
      const then = [{ put: { key, value, joinsLine: true, ...wrong } }];
      expect(await failureOf(stage.cluster.client.txn({ then }))).to.include({ code: "BAD_REQUEST" });
    }
  });

  it("have names that a take copies beside the largest options and trace", () => {
    const retries = { attemptsMax: Number.MAX_SAFE_INTEGER, backoffMs: 31_536_000_000, isFixed: true };
    const own = {
      ...retries,
      traceparent: "0".repeat(55),
      tracestate: "x".repeat(512),
      line: parseOrderingKey("x".repeat(256)),
    };
    expect(ownFieldsOf({ id: "1", own })).to.deep.include({ own });
  });
});
