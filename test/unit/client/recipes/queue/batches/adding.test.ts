/**
 * @module
 * `addBatch`: its checks, and that it adds each item once, whatever happens during the call.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { drain, itemsOf, numbersBelow, queueKeys, withFinally } from "../../../../../support/client/batch-stage.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

/** More than two transactions hold. */
const many = 800;
const laterWrite = 'POST /txn {"if":[{"key":"balsa/queue/q/batch/Yg/added"';
const isWrite = (request: string): boolean => request.startsWith("POST /txn") && request.includes('"put"');

describe("addBatch", () => {
  const stage = queueStage();
  const add = (count: number, client = stage.cluster.client) =>
    client.queue("q").addBatch("b", itemsOf(count), withFinally(client));
  const finished = (total: number) => [["end", { id: "b", total, done: total, dead: 0, removed: 0 }]];

  /** Starts a call of another client, and holds the response to its first write. */
  async function startAndHold(): Promise<{ call: Promise<void>; release: () => void }> {
    const release = stage.holdNextResponse(
      'POST /txn {"if":[{"key":"balsa/queue/q/batch/Yg/counts","target":"version"',
    );
    const call = add(many, stage.cluster.connect());
    await stage.settle();
    return { call, release };
  }

  it("adds nothing again, even after the items have finished, and ignores the options of a repeat", async () => {
    await add(3);
    await add(3);
    expect(await drain(stage)).to.deep.equal([0, 1, 2]);
    await stage.queue.addBatch("b", itemsOf(3), { ...withFinally(stage.cluster.client, "other"), keep: "1m" });
    expect(await drain(stage)).to.deep.equal([]);
    expect(await drain(stage, "last")).to.deep.equal(finished(3));
    await stage.cluster.advance("2m");
    expect(await stage.queue.batch("b")).to.include({ finished: true });
  });

  it("takes the queue of its finally from any client, as addOperation does", async () => {
    const options = withFinally(stage.cluster.connect());
    const clients = [stage.cluster.client, stage.cluster.connect()];
    await Promise.all(clients.map((client) => client.queue("q").addBatch("b", itemsOf(3), options)));
    expect(await drain(stage)).to.deep.equal([0, 1, 2]);
    expect(await drain(stage, "last")).to.deep.equal(finished(3));
  });

  it("rejects a repeat with another length", async () => {
    await add(3);
    const failure = await failureOf(add(4));
    expect(failure).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    expect(String(failure)).to.include('queue("q").addBatch("b"): a batch of this id has 3 items, and this call has 4');
    expect(await stage.queue.count("waiting")).to.equal(3);
  });

  it("rejects a repeat with other values, but not one with other options", async () => {
    const batchOf = (...values: unknown[]) =>
      stage.queue.addBatch(
        "b",
        values.map((value) => ({ value })),
      );
    await batchOf(1, 23, { a: "é" });
    for (const values of [
      [12, 3, { a: "é" }],
      [23, 1, { a: "é" }],
      [1, 23, { a: "è" }],
      [1, "23", { a: "é" }],
    ]) {
      const failure = await failureOf(batchOf(...values));
      expect(failure).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
      expect(String(failure)).to.include("that batch is intact");
    }
    await stage.queue.addBatch("b", [{ value: 1, delay: "1h" }, { value: 23, attempts: 2 }, { value: { a: "é" } }]);
    expect(await drain(stage)).to.deep.equal([1, 23, { a: "é" }]);
    expect(await failureOf(batchOf(1, 2, 3))).to.include({ code: "BAD_REQUEST" });
  });

  it("accepts a repeat whose objects have their keys in another order, but not one with moved values", async () => {
    const repeat = (value: unknown) => stage.queue.addBatch("b", [{ value }]);
    const text = '\\",}{[\\';
    await repeat({ a: 1, b: 2, text, list: [{ c: 3, d: {} }, { c: 4 }] });
    await repeat({ list: [{ d: {}, c: 3 }, { c: 4 }], text, b: 2, a: 1 });
    for (const value of [
      { a: 2, b: 1, text, list: [{ c: 3, d: {} }, { c: 4 }] },
      { a: 1, b: 2, text, list: [{ c: 4 }, { c: 3, d: {} }] },
      { a: 1, b: 2, text, list: [{ c: 3 }, { c: 4, d: {} }] },
      { a: 1, text, list: [{ c: 3, d: { b: 2 } }, { c: 4 }] },
    ])
      expect(await failureOf(repeat(value))).to.include({ code: "BAD_REQUEST" });
  });

  it("stores a digest that never changes, and accepts any values for a record without one", async () => {
    const [key, { client }] = ["balsa/queue/q/batch/Yg/counts", stage.cluster];
    await add(3);
    const { digest, ...record } = (await client.getJson<Record<string, unknown>>(key)) ?? {};
    expect(digest).to.equal("394a7caec26ec468");
    await client.queue("other").addBatch("b", [{ value: { b: [1, { c: '"' }], a: 2 } }]);
    expect(await client.getJson("balsa/queue/other/batch/Yg/counts")).to.include({ digest: "12ef590991b6cb9a" });
    await client.putJson(key, record);
    await stage.queue.addBatch("b", itemsOf(3).toReversed());
    expect(await drain(stage)).to.deep.equal([0, 1, 2]);
  });

  it("completes a half-added batch with other values", async () => {
    const { call, release } = await startAndHold();
    await stage.queue.addBatch(
      "b",
      numbersBelow(many).map(() => ({ value: "other" })),
    );
    release();
    await call;
    const ran = await drain(stage);
    expect([ran.length, ran[0], ran.at(-1)]).to.deep.equal([many, 0, "other"]);
  });

  it("says how far a failed call has come, and a repeat adds the rest", async () => {
    let writes = 0;
    stage.losesRequest = (request) => isWrite(request) && ++writes > 1;
    const failing = failureOf(add(many));
    await stage.cluster.advance("2m");
    stage.losesRequest = () => false;
    const ran = await drain(stage);
    expect(ran.length).to.be.within(1, many - 1);
    expect(await failing).to.include({ outcome: "unknown" });
    expect(String(await failing)).to.include(`the first ${ran.length} items were added`);
    await stage.cluster.advance("2d");
    expect(await stage.queue.batch("b")).to.include({ total: many, added: ran.length, finished: false });
    expect(await drain(stage, "last")).to.deep.equal([]);

    await add(many, stage.cluster.connect());
    expect([...ran, ...(await drain(stage))]).to.deep.equal(numbersBelow(many));
    expect(await drain(stage, "last")).to.deep.equal(finished(many));
  });

  it("outlasts a lost response to each write", async () => {
    let writes = 0;
    stage.losesResponse = (request) => isWrite(request) && ++writes % 2 === 1;
    await Promise.all([add(many), stage.cluster.advance("10s")]);
    stage.losesResponse = () => false;
    expect(await drain(stage)).to.deep.equal(numbersBelow(many));
    expect(await drain(stage, "last")).to.deep.equal(finished(many));
  });

  it("adds each item once, and in order, beside concurrent calls", async () => {
    const { call, release } = await startAndHold();
    const holdsSecond = stage.holdNextResponse(laterWrite);
    const second = add(many);
    await stage.settle();
    release();
    await call;
    expect(await stage.queue.batch("b")).to.include({ added: many });
    holdsSecond();
    await Promise.all([second, add(many), add(many)]);
    expect(await drain(stage)).to.deep.equal(numbersBelow(many));
    expect(await drain(stage, "last")).to.deep.equal(finished(many));
  });

  it("sends a second transaction before the response to the first, and no third", async () => {
    const release = stage.holdNextResponse(laterWrite);
    const call = add(many);
    await stage.settle();
    expect(stage.requests.filter((request) => request.startsWith(laterWrite))).to.have.length(2);
    release();
    await call;
    expect(await drain(stage)).to.deep.equal(numbersBelow(many));
  });

  it("keeps the order if one transaction overtakes another", async () => {
    let writes = 0;
    stage.losesRequest = (request) => request.startsWith(laterWrite) && ++writes === 1;
    await Promise.all([add(many), stage.cluster.advance("10s")]);
    expect(await drain(stage)).to.deep.equal(numbersBelow(many));
    expect(await drain(stage, "last")).to.deep.equal(finished(many));
  });

  it("keeps the order if a transaction that was sent ahead arrives after another call's items", async () => {
    // Two transactions of the first call are delayed. The second call adds the items of the first one, and stalls.
    let writes = 0;
    stage.losesRequest = (request) => request.startsWith(laterWrite) && ++writes !== 3;
    const calls = [add(many)];
    await stage.settle();
    const delayed = stage.requests.filter((request) => request.startsWith(laterWrite));
    calls.push(add(many));
    await stage.settle();
    stage.losesRequest = (request) => request.startsWith(laterWrite) && !delayed.includes(request);
    await stage.cluster.advance("1s");
    expect(stage.requests.filter((request) => request === delayed[1])).to.have.length.above(1);
    stage.losesRequest = () => false;
    await Promise.all([...calls, stage.cluster.advance("10s")]);
    expect(await drain(stage)).to.deep.equal(numbersBelow(many));
  });

  it("adds a small batch in one transaction", async () => {
    await add(3);
    expect(stage.requests.filter((request) => request.startsWith("POST /txn"))).to.have.length(1);
  });

  it("adds the values as they were at the call", async () => {
    const value = { at: 0 };
    const items = numbersBelow(many).map(() => ({ value }));
    const call = stage.queue.addBatch("b", items);
    [value.at, items.length] = [1, 0];
    await call;
    expect(await drain(stage)).to.deep.equal(numbersBelow(many).map(() => ({ at: 0 })));
  });

  const endings: Record<string, () => Promise<unknown>> = {
    "is removed": () => stage.queue.removeBatch("b"),
    "is replaced": () => stage.queue.removeBatch("b").then(() => add(many)),
    "is finished by another call, and expires": async () => {
      await add(many);
      await drain(stage);
      await stage.cluster.advance("25h");
    },
  };
  for (const [name, end] of Object.entries(endings)) {
    it(`adds no more if the batch ${name} during the call`, async () => {
      const { call, release } = await startAndHold();
      const failure = failureOf(call);
      await end();
      const waiting = await stage.queue.count("waiting");
      release();
      expect(await failure).to.include({ code: "KEY_NOT_FOUND", outcome: "unknown" });
      expect(await stage.queue.count("waiting")).to.equal(waiting);
    });
  }

  for (const options of [{ orderingKey: "a" }, { group: { id: "a", concurrency: 1 } }]) {
    it(`keeps the order of items with ${JSON.stringify(options)}`, async () => {
      await stage.queue.addBatch("b", itemsOf(400, options), withFinally(stage.cluster.client));
      expect(await drain(stage)).to.deep.equal(numbersBelow(400));
      expect(await drain(stage, "last")).to.deep.equal(finished(400));
    });
  }

  it("obeys an item's delay and priority", async () => {
    await stage.queue.addBatch("b", [{ value: 0, delay: "1m" }, { value: 1 }, { value: 2, priority: 1 }]);
    expect(await drain(stage)).to.deep.equal([2, 1]);
    await stage.cluster.advance("1m");
    expect(await drain(stage)).to.deep.equal([0]);
    expect(await stage.queue.batch("b")).to.include({ done: 3, finished: true });
  });

  it("rejects a later replace of an item", async () => {
    await add(1);
    for await (const { id } of stage.queue.list("waiting"))
      expect(await failureOf(stage.queue.add(1, { id, replace: true }))).to.include({ code: "BAD_REQUEST" });
    expect(await drain(stage)).to.deep.equal([0]);
  });
});

describe("addBatch with invalid arguments", () => {
  const stage = queueStage();
  const last = (value: unknown = 1, more = {}) => ({ finally: { queue: stage.queue, value, ...more } });
  const afterMany = (item: unknown) => ["b", [...itemsOf(many), item]];

  const cases: Record<string, () => unknown[]> = {
    "the id of the batch is empty": () => ["", []],
    "the id of the batch is 7": () => [7, []],
    "the id of the batch has 129 bytes": () => [`${"é".repeat(64)}a`, []],
    "the items are a Set, and have to be an array": () => ["b", new Set()],
    "the batch has 100001 items": () => ["b", itemsOf(100_001)],
    "items[800]: it is 7": () => afterMany(7),
    "items[800]: the value is undefined": () => afterMany({ value: undefined }),
    "items[800]: an item has no value": () => afterMany({ id: 7, email: "ada@example.com" }),
    "items[800]: an item of a batch takes no id": () => afterMany({ value: 1, id: "a" }),
    "items[0]: an item of a batch takes no id": () => ["b", [{ value: 1, jobId: "a" }]],
    "takes no replace": () => afterMany({ value: 1, replace: true }),
    "takes no uniqueFor": () => afterMany({ value: 1, uniqueFor: "1d" }),
    "items[800]: an item does not take dealy": () => afterMany({ value: 1, dealy: "1s" }),
    'keep is "59s"': () => ["b", [], { keep: "59s" }],
    "addBatch does not take finaly": () => ["b", [], { finaly: last().finally }],
    "finally has to be like { queue, value }": () => ["b", [], { finally: stage.queue }],
    'finally.queue is "last"': () => ["b", [], last(1, { queue: "last" })],
    "finally does not take delay": () => ["b", [], last(1, { delay: "1s" })],
    "finally.value: the value is undefined": () => ["b", [], { finally: { queue: stage.queue } }],
    "finally.value has 8193 bytes": () => ["b", [], last("x".repeat(8_191))],
  };
  for (const [message, argumentsOf] of Object.entries(cases)) {
    it(`sends nothing: ${message}`, async () => {
      const failure = await failureOf(Reflect.apply(stage.queue.addBatch.bind(stage.queue), undefined, argumentsOf()));
      expect(failure).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
      expect(String(failure)).to.include(message);
      expect(stage.requests).to.deep.equal([]);
    });
  }

  it("writes nothing if the last value is too large for the nodes", async () => {
    const large = ["x".repeat(600_000), "é".repeat(2 ** 19)].map((value) => ({ value }));
    const failure = await failureOf(stage.queue.addBatch("b", [...itemsOf(many), ...large]));
    expect(failure).to.include({ code: "VALUE_TOO_LARGE", outcome: "not-applied" });
    expect(String(failure)).to.include("items[801] has 1048578 bytes");
    expect(await queueKeys(stage)).to.deep.equal([]);
  });

  it("accepts the largest id, values and finally", async () => {
    const [id, value, lastValue] = ["é".repeat(64), "x".repeat(2 ** 20 - 2), "x".repeat(8_190)];
    await stage.queue.addBatch(id, [{ value }, { value }], last(lastValue));
    const counts = { id, total: 2, done: 2, dead: 0, removed: 0 };
    expect(await drain(stage)).to.deep.equal([value, value, [lastValue, counts]]);
  });
});
