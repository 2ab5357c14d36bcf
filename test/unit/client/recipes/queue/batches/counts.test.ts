/**
 * @module
 * How the items of a batch count, its `finally`, the end of its record, and the permissions.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { drain, itemsOf, queueKeys, withFinally } from "../../../../../support/client/batch-stage.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

describe("a batch", () => {
  const stage = queueStage();
  const add = (count: number, options = {}) =>
    stage.queue.addBatch("b", itemsOf(count), { ...withFinally(stage.cluster.client), ...options });
  const progress = () => stage.queue.batch("b");
  const fail = () => Promise.reject(new Error("down"));

  async function idsOf(state: "waiting" | "dead"): Promise<string[]> {
    const ids: string[] = [];
    for await (const { id } of stage.queue.list(state)) ids.push(id);
    return ids;
  }

  it("counts each way in which an item ends, and adds its finally with the last", async () => {
    expect(await progress()).to.equal(undefined);
    await add(7);
    expect(await progress()).to.deep.equal({ total: 7, added: 7, done: 0, dead: 0, removed: 0, finished: false });
    const { runs } = stage.hold({ concurrency: 4, attempts: 1 });
    await stage.settle();
    await stage.queue.pause();
    runs[0]?.finish();
    await runs[1]?.job.done();
    runs[2]?.fail(new Error("down"));
    await stage.queue.cancel(runs[3]?.job.id ?? "");
    await stage.queue.remove((await idsOf("waiting"))[0] ?? "");
    await stage.settle();
    expect(await progress()).to.include({ done: 2, dead: 1, removed: 2, finished: false });
    expect(await drain(stage, "last")).to.deep.equal([]);

    await stage.queue.clear("waiting");
    const counts = { total: 7, done: 2, dead: 1, removed: 4 };
    expect(await progress()).to.deep.equal({ ...counts, added: 7, finished: true });
    runs[3]?.finish();
    expect(await drain(stage, "last")).to.deep.equal([["end", { id: "b", ...counts }]]);
    expect(runs.filter(({ job }) => "batch" in job)).to.deep.equal([]);
    for (const { finish } of runs) finish();
  });

  it("counts an item as done whose worker keeps it, and not again when it is removed", async () => {
    await add(2);
    const worker = stage.work((value) => value === 0 || fail(), { keep: "1h", backoff: "1h" });
    await stage.settle();
    await worker.stop();
    expect(await stage.queue.clear("done")).to.equal(1);
    expect(await progress()).to.include({ done: 1, dead: 0, removed: 0, finished: false });
  });

  it("does not count a dead item again that is retried or removed", async () => {
    await add(3);
    const worker = stage.work(fail, { attempts: 1 });
    await stage.settle();
    await worker.stop();
    const [retried = "", removed = ""] = await idsOf("dead");
    await stage.queue.retry(retried);
    await stage.queue.remove(removed);
    expect(await drain(stage)).to.deep.equal([0]);
    expect(await drain(stage, "last")).to.deep.equal([["end", { id: "b", total: 3, done: 0, dead: 3, removed: 0 }]]);
  });

  it("adds the finally of an empty batch at once, and once", async () => {
    await add(0);
    await add(0);
    expect(await progress()).to.deep.equal({ total: 0, added: 0, done: 0, dead: 0, removed: 0, finished: true });
    expect(await drain(stage, "last")).to.deep.equal([["end", { id: "b", total: 0, done: 0, dead: 0, removed: 0 }]]);
  });

  it("gives job.batch to each attempt of a finally in its own queue", async () => {
    const queue = stage.cluster.client.queue("a/é");
    await queue.addBatch("x/é", [{ value: "item" }], { finally: { queue, value: "end" } });
    const seen: unknown[] = [];
    const options = { attempts: 2, onError: () => undefined };
    queue.work((value, job) => value === "end" && (seen.push(job.batch), fail()), options);
    await stage.cluster.advance("5s");
    for await (const { id } of queue.dead()) await queue.retry(id);
    await stage.cluster.advance("5s");
    expect(seen).to.deep.equal(Array(4).fill({ id: "x/é", total: 1, done: 1, dead: 0, removed: 0 }));
  });

  for (const [keep, ms] of [
    [undefined, 86_400_000],
    ["1m", 60_000],
  ] as const) {
    it(`expires ${ms} ms after it has finished, and leaves no key`, async () => {
      await add(2, { keep });
      await stage.cluster.advance("2d");
      await drain(stage);
      await drain(stage, "last");
      await stage.cluster.advance(ms - 1_000);
      expect(await progress()).to.include({ finished: true });
      await stage.cluster.advance(2_000);
      expect(await progress()).to.equal(undefined);
      expect(await queueKeys(stage)).to.deep.equal([]);
      await add(1);
      expect(await drain(stage)).to.deep.equal([0]);
    });
  }

  it("is removed with its finally, and its items count in no later batch", async () => {
    expect(await stage.queue.removeBatch("b")).to.equal(false);
    await add(2);
    expect(await stage.queue.removeBatch("b")).to.equal(true);
    expect(await progress()).to.equal(undefined);
    expect((await queueKeys(stage)).filter((key) => /batch|finally/.test(key))).to.deep.equal([]);
    await stage.queue.addBatch("b", itemsOf(2, { delay: "1h" }), withFinally(stage.cluster.client));
    expect(await drain(stage)).to.deep.equal([0, 1]);
    expect(await progress()).to.include({ done: 0, finished: false });
    expect(await drain(stage, "last")).to.deep.equal([]);
  });

  it("is removed while its counts change", async () => {
    await add(2, { keep: "1m" });
    const release = stage.holdNextResponse("GET ");
    const removal = stage.queue.removeBatch("b");
    await stage.settle();
    await drain(stage);
    release();
    expect(await removal).to.equal(true);
    expect(await drain(stage, "last")).to.have.length(1);
    expect(await queueKeys(stage)).to.deep.equal([]);
  });
});

describe("the permissions for a batch", () => {
  const stage = queueStage();
  const [own, other] = ["balsa/queue/q/", "balsa/queue/last/"];

  async function connect(read: string[], write: string[]) {
    const { token } = await stage.cluster.client.tokens.create("app", { read, write });
    return stage.cluster.connect({ token });
  }

  const lacking: Record<string, [read: string[], write: string[]]> = {
    "read its queue": [[other], [own, other]],
    "write its queue": [[own, other], [other]],
    "read the queue of its finally": [[own], [own, other]],
    "write the queue of its finally": [[own, other], [own]],
  };
  for (const [name, [read, write]] of Object.entries(lacking)) {
    it(`include that to ${name}`, async () => {
      const client = await connect(read, write);
      const failure = await failureOf(client.queue("q").addBatch("b", itemsOf(2), withFinally(client)));
      expect(failure).to.include({ code: "FORBIDDEN", outcome: "not-applied" });
      expect(await queueKeys(stage)).to.deep.equal([]);
      await stage.queue.addBatch("b", itemsOf(2), withFinally(stage.cluster.client));
      expect(await failureOf(client.queue("q").removeBatch("b"))).to.include({ code: "FORBIDDEN" });
      expect(await stage.queue.batch("b")).to.include({ total: 2 });
    });
  }

  it("are no more than those", async () => {
    const client = await connect([own, other], [own, other]);
    await client.queue("q").addBatch("b", itemsOf(2), withFinally(client));
    expect(await client.queue("q").removeBatch("b")).to.equal(true);
  });

  it("let a worker with a token for one queue finish it", async () => {
    await stage.queue.addBatch("b", itemsOf(2), withFinally(stage.cluster.client));
    stage.work(() => undefined, {}, await connect([own], [own]));
    await stage.settle();
    expect(await drain(stage, "last")).to.deep.equal([["end", { id: "b", total: 2, done: 2, dead: 0, removed: 0 }]]);
  });

  it("let such a token release a stored finally early, but add nothing else", async () => {
    const worker = await connect([own], [own]);
    await stage.queue.addBatch("b", itemsOf(2), withFinally(stage.cluster.client));
    const record = { token: "t", total: 0, done: 0, dead: 0, removed: 0, keepMs: 60_000, createdAt: 0 };
    const finish = (name: string, queue: string) => {
      const value = JSON.stringify({ ...record, finally: queue, value: "forged" });
      return worker.txn({ then: [{ put: { key: `${own}batch/${name}/counts`, value, track: true } }] });
    };
    await finish("other", "last");
    await finish("Yg", "third");
    expect((await queueKeys(stage)).filter((key) => !key.startsWith("q/"))).to.deep.equal(["last/finally/q/Yg"]);
    await finish("Yg", "last");
    await finish("Yg", "last");
    expect(await drain(stage, "last")).to.deep.equal([["end", { id: "b", total: 0, done: 0, dead: 0, removed: 0 }]]);
  });
});
