/**
 * @module
 * A batch's own items: `batchId`, `list` with `batch`, and `cancelBatch`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { contextOfQueue } from "../../../../../../src/client/recipes/queue/adding/add-operation.ts";
import { waitingKeyPages } from "../../../../../../src/client/recipes/queue/listing/waiting-keys.ts";
import { drain, itemsOf, numbersBelow, queueKeys, withFinally } from "../../../../../support/client/batch-stage.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { collect } from "../../../../../support/streams.ts";
import { failureOf } from "../../../../../support/until.ts";

/** More than two pages hold. */
const many = 600;
const group = { id: "g", concurrency: 3 };
const isRemoval = (request: string): boolean =>
  /^POST \/txn \{"if":\[\{"key":"balsa\/queue\/q\/(?:ticket|index\/waiting)\//.test(request);

describe("the items of a batch", () => {
  const stage = queueStage();
  const listed = (...given: Parameters<typeof stage.queue.list>) => collect(stage.queue.list(...given));
  const valuesOf = async (...given: Parameters<typeof listed>) => (await listed(...given)).map(({ value }) => value);

  it("have batchId while they wait, run or are dead, also after a retry", async () => {
    await stage.queue.addBatch("é/b", itemsOf(4));
    await stage.queue.add("plain");
    const { runs } = stage.hold({ attempts: 1, keep: "1h" });
    await stage.settle();
    runs[0]?.fail(new Error("no"));
    await stage.settle();
    runs[1]?.finish();
    await stage.settle();
    const expected = { dead: ["é/b"], done: [undefined], running: ["é/b"], waiting: ["é/b", undefined] };
    for (const state of ["dead", "done", "running", "waiting"] as const) {
      const items = await listed(state);
      expect(items.map(({ batchId }) => batchId)).to.deep.equal(expected[state]);
      for (const { id, ...item } of items) expect(await stage.queue.get(id)).to.deep.equal(item);
    }
    expect(runs.map(({ job }) => [job.batchId, job.batch])).to.deep.equal(runs.map(() => ["é/b", undefined]));
    const id = runs[0]?.job.id ?? "";
    await stage.queue.retry(id);
    expect(await stage.queue.get(id)).to.include({ state: "waiting", batchId: "é/b" });
    runs[2]?.finish();
  });

  it("give batchId only to their own jobs, and a worker reads no ticket for it", async () => {
    await stage.queue.addBatch("b", itemsOf(1, { group }), { finally: { queue: stage.queue, value: "end" } });
    await stage.queue.add("grouped", { group });
    const seen: unknown[] = [];
    stage.requests.length = 0;
    stage.work((value, job) => void seen.push([value, "batchId" in job && job.batchId]));
    await stage.settle();
    expect(seen).to.have.deep.members([
      [0, "b"],
      ["grouped", false],
      ["end", false],
    ]);
    expect(stage.requests.filter((request) => request.includes("ticket"))).to.deep.equal([]);
  });

  it("cannot be added again after cancelBatch, even on a full disk, until removeBatch", async () => {
    await stage.queue.addBatch("b", itemsOf(2));
    stage.setFreeSpace("scarce");
    await stage.queue.cancelBatch("b");
    stage.setFreeSpace("ample");
    for (const count of [2, 3]) {
      const error = await failureOf(stage.queue.addBatch("b", itemsOf(count)));
      expect(error).to.include({ code: "PRECONDITION_FAILED", outcome: "not-applied" });
      expect(error).to.have.property("message").that.includes("removeBatch");
    }
    await stage.queue.removeBatch("b");
    await stage.queue.addBatch("b", itemsOf(2));
    expect(await drain(stage)).to.deep.equal([0, 1]);
    // A finished batch gets no mark.
    await stage.queue.cancelBatch("b");
    await stage.queue.addBatch("b", itemsOf(2));
  });

  it("are listed apart from those of others", async () => {
    await stage.queue.addBatch("a", [{ value: "a" }, { value: "later", delay: "1h" }, { value: "grouped", group }]);
    await stage.queue.addBatch("b", itemsOf(many, { group }));
    await stage.queue.addBatch("c", [{ value: "c", priority: 1 }]);
    expect(await valuesOf("waiting", { batch: "b" })).to.have.members(numbersBelow(many));
    expect(await valuesOf("waiting", { batch: "c" })).to.deep.equal(["c"]);
    expect(await valuesOf("waiting", { batch: "a", group: "g" })).to.deep.equal(["grouped"]);
    expect(await valuesOf("delayed", { batch: "a" })).to.deep.equal(["later"]);
    expect(await valuesOf("waiting", { batch: "unknown" })).to.deep.equal([]);
  });

  it("are listed in the queue's order without its other waiting keys, if they are few", async () => {
    const options = [{}, { priority: 2 }, { delay: "1h" }, { orderingKey: "line" }, { group }, { priority: -1 }];
    await stage.queue.addMany(itemsOf(many));
    await stage.queue.addBatch(
      "b",
      numbersBelow(30).map((value) => ({ value, ...options[value % options.length] })),
    );
    const { runs } = stage.hold();
    await stage.settle();
    for (const state of ["waiting", "delayed"] as const) {
      const expected = (await listed(state)).filter(({ batchId }) => batchId === "b");
      expect(expected).to.have.length(state === "waiting" ? 29 : 5);
      stage.requests.length = 0;
      expect(await listed(state, { batch: "b" })).to.deep.equal(expected);
      expect(stage.requests.filter((request) => /^GET \/keys.*waiting/.test(request))).to.deep.equal([]);
    }
    runs[0]?.finish();
  });

  it("are found by the command line without the other waiting keys too", async () => {
    await stage.queue.addMany(itemsOf(many));
    await stage.queue.addBatch("b", itemsOf(3));
    const context = contextOfQueue.get(stage.queue) ?? expect.fail("the queue has no context");
    const selection = { orderingKey: undefined, group: undefined, batch: "b" };
    expect((await collect(waitingKeyPages(context, selection, ""))).flat()).to.have.length(3);
  });

  it("are listed and cancelled with those of an earlier batch of this id, among many tickets", async () => {
    await stage.queue.addBatch("b", [{ value: "earlier" }]);
    await stage.queue.removeBatch("b");
    await stage.queue.addBatch("other", itemsOf(1_400));
    await stage.cluster.advance("1s");
    await stage.queue.addBatch("b", [{ value: "later" }]);
    expect(await valuesOf("waiting", { batch: "b" })).to.deep.equal(["earlier", "later"]);
    stage.requests.length = 0;
    expect(await stage.queue.cancelBatch("b")).to.equal(2);
    expect(stage.requests.filter((request) => /^GET \/keys.*ticket/.test(request))).to.have.length(3);
  });

  it("are all listed if many have outlived the record of their batch", async () => {
    await stage.queue.addBatch("b", itemsOf(many));
    await stage.queue.removeBatch("b");
    expect(await valuesOf("waiting", { batch: "b" })).to.have.members(numbersBelow(many));
  });

  it("are not listed as done, or by an unusable id", async () => {
    expect(await failureOf(listed("done", { batch: "b" }))).to.include({ code: "BAD_REQUEST" });
    for (const batch of ["", null, 7] as string[])
      expect(await failureOf(listed("dead", { batch }))).to.include({ code: "BAD_REQUEST" });
  });
});

describe("cancelBatch", () => {
  const stage = queueStage();
  const add = (items: ReturnType<typeof itemsOf>, client = stage.cluster.client) =>
    client.queue("q").addBatch("b", items, withFinally(client));
  const ended = (total: number, counts = {}) => [
    ["end", { id: "b", total, done: 0, dead: 0, removed: total, ...counts }],
  ];

  it("cancels waiting and running items, and leaves dead ones and those of others", async () => {
    await add([...itemsOf(4), { value: 4, delay: "1h", priority: 1 }]);
    await stage.queue.addBatch("other", [{ value: "other", delay: "1h" }]);
    const { runs } = stage.hold({ attempts: 1 });
    await stage.settle();
    runs[0]?.fail(new Error("no"));
    await stage.settle();
    runs[1]?.finish();
    await stage.settle();
    expect(await stage.queue.cancelBatch("b")).to.equal(3);
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 1, running: 0, dead: 1 });
    await stage.cluster.advance("10s");
    expect(runs.map(({ job }) => job.signal.aborted).slice(2)).to.deep.equal([true]);
    runs[2]?.finish();
    expect(await stage.queue.cancelBatch("b")).to.equal(0);
    expect(await drain(stage, "last")).to.deep.equal(ended(5, { done: 1, dead: 1, removed: 3 }));
  });

  for (const [options, started] of [
    [{ group }, 3],
    [{ orderingKey: "a" }, 1],
  ] as const) {
    it(`makes no item start with ${JSON.stringify(options)}`, async () => {
      await add(itemsOf(many, options));
      const { runs, task } = stage.hold({ concurrency: 20 });
      await stage.settle();
      expect(await stage.queue.cancelBatch("b")).to.equal(many);
      await stage.cluster.advance("10s");
      expect(runs).to.have.length(started);
      for (const { finish } of runs) finish();
      await task.stop();
      expect(await drain(stage, "last")).to.deep.equal(ended(many));
      expect((await queueKeys(stage)).filter((key) => !key.includes("/cancelled/"))).to.deep.equal([
        "q/batch/Yg/counts",
      ]);
    });
  }

  it("makes no item start in a group that waits for its rate", async () => {
    await add(itemsOf(many, { group: { ...group, rate: { max: 2, per: "1m" } } }));
    expect(await drain(stage)).to.deep.equal([0, 1]);
    const { runs } = stage.hold({ concurrency: 20 });
    expect(await stage.queue.cancelBatch("b")).to.equal(many - 2);
    await stage.cluster.advance("2m");
    expect(runs).to.deep.equal([]);
    expect(await drain(stage, "last")).to.deep.equal(ended(many, { done: 2, removed: many - 2 }));
  });

  it("removes the items behind a front before it, even if they are older", async () => {
    await add(itemsOf(2, { orderingKey: "a", attempts: 1 }));
    const { runs } = stage.hold();
    await stage.settle();
    runs[0]?.fail(new Error("no"));
    await stage.settle();
    await stage.queue.retry(runs[0]?.job.id ?? "");
    stage.requests.length = 0;
    expect(await stage.queue.cancelBatch("b")).to.equal(2);
    const removed = stage.requests.filter(isRemoval).map((request) => /item\/([^"]+)/.exec(request)?.[1]);
    expect(removed).to.deep.equal(runs.map(({ job }) => job.id));
    runs[1]?.finish();
  });

  it("counts each item once beside a busy worker, and despite lost responses", async () => {
    await add(itemsOf(many, { group }));
    let [runs, removals] = [0, 0];
    stage.losesResponse = (request) => isRemoval(request) && ++removals === 1;
    const worker = stage.work(() => runs++, { concurrency: 2 });
    const [cancelled] = await Promise.all([stage.queue.cancelBatch("b"), stage.cluster.advance("5s")]);
    await worker.stop();
    expect(runs).to.be.within(many - cancelled, many - cancelled + 2);
    expect(await drain(stage, "last")).to.deep.equal(ended(many, { done: many - cancelled, removed: cancelled }));
  });

  it("stops an adder, and counts the items that it has not added", async () => {
    const release = stage.holdNextResponse(
      'POST /txn {"if":[{"key":"balsa/queue/q/batch/Yg/counts","target":"version"',
    );
    const adding = add(itemsOf(many), stage.cluster.connect());
    await stage.settle();
    const { added = 0 } = (await stage.queue.batch("b")) ?? {};
    expect(added).to.be.within(1, many - 1);
    expect(await stage.queue.cancelBatch("b")).to.equal(added);
    release();
    await adding;
    expect(await failureOf(add(itemsOf(many)))).to.include({ code: "PRECONDITION_FAILED" });
    expect(await stage.queue.batch("b")).to.include({ added: many, removed: many, finished: true });
    expect(await drain(stage)).to.deep.equal([]);
    expect(await drain(stage, "last")).to.deep.equal(ended(many));
    await stage.cluster.advance("25h");
    expect(await stage.queue.batch("b")).to.equal(undefined);
  });

  it("says how far a failed call has come, and a repeat completes it", async () => {
    await add(itemsOf(many));
    let removals = 0;
    stage.losesRequest = (request) => isRemoval(request) && ++removals > 1;
    const failing = failureOf(stage.queue.cancelBatch("b"));
    await stage.cluster.advance("2m");
    stage.losesRequest = () => false;
    const left = await stage.queue.count("waiting");
    expect(await failing).to.include({ outcome: "unknown" });
    expect(String(await failing)).to.include(`at least ${many - left} items are cancelled; repeat the call`);
    expect(await stage.queue.cancelBatch("b")).to.equal(left);
    expect(await drain(stage, "last")).to.deep.equal(ended(many));
  });

  it("cancels an orphan, and counts one that shows as dead", async () => {
    await add([
      { value: 0, attempts: 1 },
      { value: 1, attempts: 2 },
    ]);
    const crashing = stage.cluster.connect();
    stage.hold({ concurrency: 2 }, crashing);
    await stage.settle();
    stage.cluster.disconnect(crashing);
    crashing.close();
    await stage.cluster.advance("1m");
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 1, running: 0, dead: 1 });
    expect(await stage.queue.cancelBatch("b")).to.equal(1);
    expect(await stage.queue.batch("b")).to.include({ dead: 1, removed: 1, finished: true });
  });

  it("removes an item that has lost its waiting key", async () => {
    await add(itemsOf(2));
    await stage.cluster.client.deleteRange({ prefix: "balsa/queue/q/index/waiting/" });
    expect(await stage.queue.cancelBatch("b")).to.equal(0);
    expect(await drain(stage, "last")).to.deep.equal(ended(2));
  });

  it("rejects an id without a record, and leaves its items", async () => {
    await add(itemsOf(1));
    await stage.queue.removeBatch("b");
    expect(await failureOf(stage.queue.cancelBatch("b"))).to.include({ code: "KEY_NOT_FOUND" });
    expect(await stage.queue.count("waiting")).to.equal(1);
  });
});
