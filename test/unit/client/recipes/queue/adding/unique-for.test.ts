import { expect } from "chai";
import { describe, it } from "mocha";
import { type AddOptions, addOperation } from "../../../../../../src/client/index.ts";
import { inGroup, keysOfQueue } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

const unique = { id: "x", uniqueFor: "1h" };

describe("the option uniqueFor", () => {
  const stage = queueStage();
  const isAdded = async (options: AddOptions = unique): Promise<boolean | undefined> =>
    (await stage.queue.addMany([{ value: 1, ...options }]))[0]?.added;

  for (const beside of [{}, inGroup("a", 1), { orderingKey: "a" }]) {
    it(`holds a done item's id for that time, beside ${JSON.stringify(beside)}`, async () => {
      const options = { ...unique, ...beside };
      const ran: unknown[] = [];
      stage.work((value) => void ran.push(value));
      await stage.queue.add("first", options);
      await stage.cluster.advance("3599s");
      await stage.queue.add("add", options);
      await stage.cluster.client.txn({ then: [addOperation(stage.queue, "addOperation", options)] });
      expect(await isAdded(options)).to.equal(false);
      await stage.cluster.advance("1s");
      await stage.cluster.client.txn({ then: [addOperation(stage.queue, "later", options)] });
      await stage.settle();
      expect([ran, await isAdded(options)]).to.deep.equal([["first", "later"], false]);
    });
  }

  it("holds a removed item's id, counts from the add and not from its delay, and leaves no key", async () => {
    await stage.queue.add(1, { ...unique, delay: "1d" });
    await stage.queue.clear("waiting");
    expect(await isAdded()).to.equal(false);
    await stage.cluster.advance("61m");
    expect(await keysOfQueue(stage)).to.deep.equal([]);
  });

  it("concerns only adds that have it, and those that have added", async () => {
    const results = [await isAdded({ id: "x" }), await isAdded()];
    for (const options of [unique, { id: "x" }]) {
      await stage.queue.remove("x");
      results.push(await isAdded(options));
    }
    expect(results).to.deep.equal([true, false, true, true]);
  });

  it("makes addMany safe to repeat after its items are done", async () => {
    const items = Array.from({ length: 300 }, (_, at) => ({ value: at, id: `row/${at}`, uniqueFor: "1h" }));
    let runs = 0;
    stage.work(
      () => {
        runs++;
      },
      { concurrency: 50 },
    );
    await stage.queue.addMany(items.slice(0, 200));
    await stage.settle();
    const results = await stage.queue.addMany(items);
    await stage.settle();
    expect([runs, results.map(({ added }) => added)]).to.deep.equal([300, items.map((_, at) => at >= 200)]);
  });

  for (const isRemoved of [false, true]) {
    it(`holds against removeOnFail if the dead item is ${isRemoved ? "removed" : "kept"}`, async () => {
      const options = { ...unique, attempts: 1, removeOnFail: true };
      stage.work(() => Promise.reject(new Error("down")));
      await stage.queue.add(1, options);
      await stage.settle();
      if (isRemoved) await stage.queue.remove("x");
      expect(await isAdded(options)).to.equal(false);
      await stage.cluster.advance("1h");
      expect(await isAdded(options)).to.equal(true);
      await stage.settle();
      expect(await isAdded(options)).to.equal(false);
    });
  }

  it("needs an id and a duration, and excludes replace", async () => {
    const rejections = [
      [{ uniqueFor: "1h" }, "uniqueFor needs the id"],
      [{ ...unique, replace: true }, "uniqueFor and replace exclude each other"],
      [{ jobKey: "x", uniqueFor: "1h" }, "uniqueFor and jobKey exclude each other"],
      [{ ...unique, uniqueFor: 3_600 }, "uniqueFor is 3600"],
      [{ ...unique, uniqueFor: "0s" }, "uniqueFor"],
    ] as const;
    for (const [options, message] of rejections)
      expect(String(await failureOf(stage.queue.add(1, options as never)))).to.include(message);
    expect(stage.requests).to.deep.equal([]);
  });
});
