/**
 * @module
 * The work queue without faults: order, delays, attempts, dead items, arguments, and what it costs.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { linkOf } from "../../../../src/client/call/client-link.ts";
import { textOf, type WorkOptions } from "../../../../src/client/index.ts";
import { QueueLayout } from "../../../../src/client/recipes/queue/layout.ts";
import { QueueHead } from "../../../../src/client/recipes/queue/queue-head.ts";
import { TaskRuntime } from "../../../../src/client/tasks/runtime.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";
import { failureOf } from "../../../support/until.ts";

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

describe("a work queue", () => {
  const stage = queueStage();
  const takes = (): string[] =>
    stage.requests.filter((request) => request.includes('"get":{"key":"balsa/queue/q/item/'));

  it("gives a single worker its items in order, and keeps nothing", async () => {
    await Promise.all(numbers(20).map((at) => stage.queue.add(at)));
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 20, running: 0, dead: 0 });
    const seen: unknown[] = [];
    const task = stage.work((value) => seen.push(value));
    await stage.settle();
    await task.stop();
    expect(seen).to.deep.equal(numbers(20));
    expect((await stage.cluster.client.listPage({ prefix: "" })).items).to.deep.equal([]);
  });

  it("takes the next item in the transaction that acknowledges the last", async () => {
    await Promise.all(numbers(20).map((at) => stage.queue.add(at)));
    stage.work(() => undefined);
    await stage.settle();
    const acknowledgements = stage.requests.filter((request) =>
      request.includes('"delete":{"key":"balsa/queue/q/item/'),
    );
    expect(acknowledgements).to.have.length(20);
    expect(acknowledgements.slice(0, -1)).to.deep.equal(takes().slice(1));
  });

  it("runs `concurrency` items at a time, and hides them from other workers", async () => {
    for (const at of numbers(16)) await stage.queue.add(at);
    const first = stage.hold({ concurrency: 15 });
    await stage.settle();
    const second = stage.hold({ concurrency: 15 }, stage.cluster.connect());
    await stage.cluster.advance("40s");
    expect(first.runs.map(({ value }) => value)).to.deep.equal(numbers(15));
    expect(second.runs.map(({ value }) => value)).to.deep.equal([15]);
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 0, running: 16, dead: 0 });
  });

  it("ignores an id that is waiting, running or dead, and accepts it again once it is done", async () => {
    expect(await stage.queue.add("first", { id: "a" })).to.equal("a");
    await stage.queue.add("waiting", { id: "a" });
    const { runs } = stage.hold({ attempts: 1, concurrency: 2 });
    await stage.settle();
    await stage.queue.add("running", { id: "a" });
    runs[0]?.fail(new Error("no"));
    await stage.settle();
    await stage.queue.add("dead", { id: "a" });
    await stage.queue.retry("a");
    await stage.settle();
    runs[1]?.finish();
    await stage.settle();
    await stage.queue.add("again", { id: "a" });
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal(["first", "first", "again"]);
  });

  it("runs a delayed item when it is due, and others before it", async () => {
    const seen: unknown[] = [];
    stage.work((value) => seen.push(value));
    await stage.queue.add("later", { delay: "1d" });
    await stage.queue.add("soon", { delay: "1500ms" });
    await stage.queue.add("now");
    await stage.cluster.advance(1_499);
    expect(seen).to.deep.equal(["now"]);
    await stage.cluster.advance(1);
    expect(seen).to.deep.equal(["now", "soon"]);
  });

  it("is followed through a bounded head, which misses no item and never lists from the start again", async () => {
    const { client } = stage.cluster;
    const layout = new QueueLayout("balsa/queue/q/");
    const add = async (count: number, delayMs: number): Promise<void> => {
      for (const _ of numbers(count / 100))
        await client.txn({ then: numbers(100).map(() => layout.enqueue({ id: "a", attempts: 0 }, 0, delayMs)) });
    };
    await add(400, 1_000);
    const runtime = new TaskRuntime(linkOf(client), {});
    const head = new QueueHead({ client, runtime, layout }, new AbortController().signal, () => undefined);
    await head.load();
    await add(900, 0);
    await stage.settle();
    expect(head.due(999, 2_000).entries).to.have.length(900);
    expect(head.due(1_000, 2_000).entries).to.have.length(1_024);

    const keys: string[] = [];
    for (const _ of numbers(13)) {
      await head.update();
      const taken = head.due(1_000, 100).entries.map(({ key }) => key);
      await client.txn({ then: taken.map((key) => ({ delete: { key } })) });
      await stage.settle();
      keys.push(...taken);
    }
    head.close();
    expect(keys).to.have.length(1_300);
    expect(keys).to.deep.equal([...new Set(keys)].sort());
    expect(stage.requests.filter((request) => /start=[^&]*waiting%2F&/.test(request))).to.have.length(1);
  });

  it("doubles the backoff, and keeps the item dead after the last attempt until it is retried", async () => {
    const start = stage.cluster.now.getTime();
    const attempts: number[][] = [];
    const id = await stage.queue.add({ to: "ada" });
    stage.work((_, { attempt }) => {
      attempts.push([attempt, (stage.cluster.now.getTime() - start) / 1_000]);
      throw new Error(`failure ${attempt}`);
    });
    await stage.cluster.advance("1m");
    expect(attempts.join(" ")).to.equal("1,0 2,1 3,3 4,7 5,15");
    expect(stage.errors).to.have.length(5);
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 0, running: 0, dead: 1 });
    expect(await stage.dead()).to.deep.equal([{ id, value: { to: "ada" }, error: "failure 5" }]);
    await stage.queue.retry(id);
    await stage.settle();
    expect(attempts.at(-1)).to.deep.equal([1, 60]);
    for (const other of [id, "unknown"])
      expect(await failureOf(stage.queue.retry(other))).to.include({ code: "KEY_NOT_FOUND" });
  });

  it("records any thrown value as the error, and keeps its other items running", async () => {
    for (const id of ["a", "b", "c"]) await stage.queue.add(id, { id });
    const { runs } = stage.hold({ attempts: 1, concurrency: 3 });
    await stage.settle();
    runs[0]?.fail(Object.create(null));
    runs[1]?.fail(Object.assign(new Error(), { message: 404 }));
    await stage.settle();
    const errors: string[] = [];
    for await (const { error } of stage.queue.dead()) errors.push(error);
    expect(errors).to.deep.equal(["a value that cannot be converted to a string", "404"]);
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 0, running: 1, dead: 2 });
  });

  it("stops doubling the backoff at a day, and keeps a longer one", () => {
    const layout = new QueueLayout("q/");
    const hoursAfter = (attempt: number, backoffHours: number): number => {
      const running = { id: "a", attempt, attemptsMax: 10_000, backoffMs: backoffHours * 3_600_000 };
      const operation = layout.fail(running, "no", 0);
      return "put" in operation ? layout.dueTimeOf(String(operation.put.key)) / 3_600_000 : Number.NaN;
    };
    expect([1, 2, 3, 5_000].map((attempt) => hoursAfter(attempt, 10))).to.deep.equal([10, 20, 24, 24]);
    expect(hoursAfter(3, 48)).to.equal(48);
  });

  it("takes any text as name and id, and keeps such queues apart", async () => {
    const texts = ["a", "a/item", "a%2Fitem", "..", "ü \u{1F600}\n\0"];
    const seen: string[] = [];
    for (const name of texts) {
      const queue = stage.cluster.client.queue<string>(name);
      for (const id of texts) await queue.add(name, { id });
      queue.work(() => Promise.reject(new Error(name)), { attempts: 1, onError: () => undefined });
    }
    await stage.settle();
    for (const name of texts)
      for await (const { id, value, error } of stage.cluster.client.queue(name).dead())
        if (value === name && error === name) seen.push(id);
    expect(seen).to.have.members(texts.flatMap(() => texts));
  });

  it("carries a value of 1 MiB that grows when it is escaped, and rejects a larger one", async () => {
    const value = '"'.repeat(2 ** 19 - 1);
    await stage.queue.add(value);
    expect(await failureOf(stage.queue.add(`${value}x`))).to.include({ code: "VALUE_TOO_LARGE" });
    const { runs } = stage.hold();
    await stage.settle();
    expect(runs.map((run) => run.value === value)).to.deep.equal([true]);
  });

  it("rejects bad arguments before it sends anything", async () => {
    const { queue, cluster } = stage;
    const work = (options: WorkOptions) => () => queue.work(() => undefined, options);
    const calls: [RegExp, () => unknown][] = [
      [/name/, () => cluster.client.queue("")],
      [/undefined/, () => queue.add(undefined)],
      [/the id/, () => queue.add(1, { id: "" })],
      [/surrogate/, () => queue.add(1, { id: "\ud800" })],
      [/delay is 5/, () => queue.add(1, { delay: 5 as never })],
      [/did you mean delay/, () => queue.add(1, { dealy: "1s" } as never)],
      [/the id/, () => queue.retry(7 as never)],
      [/function/, () => queue.work("run" as never)],
      [/concurrency is 0/, work({ concurrency: 0 })],
      [/attempts is 1.5/, work({ attempts: 1.5 })],
      [/timeout is "0s"/, work({ timeout: "0s" })],
      [/backoff is "soon"/, work({ backoff: "soon" })],
      [/ttl/, work({ ttl: "1ms" })],
    ];
    for (const [message, call] of calls) {
      const error = await failureOf(Promise.resolve().then(call));
      expect(error, String(message))
        .to.include({ code: "BAD_REQUEST" })
        .and.have.property("message")
        .that.matches(message);
    }
    expect(stage.requests).to.deep.equal([]);
  });

  it("has idle workers that only renew their leases, and of which few try a new item", async () => {
    await stage.queue.add("later", { delay: "1h" });
    const workers = numbers(20).map(() => stage.hold({}, stage.cluster.connect()));
    await stage.settle();
    stage.requests.length = 0;
    await stage.cluster.advance("12s");
    expect(stage.requests.filter((request) => !/keep-?alive/i.test(request))).to.deep.equal([]);

    for (const at of numbers(20)) {
      await stage.queue.add(at);
      await stage.settle();
    }
    expect(workers.map(({ runs }) => runs.length)).to.deep.equal(numbers(20).map(() => 1));
    expect(takes().length).to.be.within(20, 60);
  });

  it("has busy workers that rarely try the same item", async () => {
    await Promise.all(numbers(120).map((at) => stage.queue.add(at)));
    const seen: unknown[] = [];
    for (const _ of numbers(8)) stage.work((value) => seen.push(value), {}, stage.cluster.connect());
    await stage.cluster.advance("3s");
    expect(seen.toSorted((a, b) => Number(a) - Number(b))).to.deep.equal(numbers(120));
    expect(takes().length).to.be.within(120, 360);
  });

  it("commits the operations of `done` with the acknowledgement, and only once", async () => {
    await stage.queue.add(1);
    const { runs } = stage.hold();
    await stage.settle();
    const [run] = runs;
    if (run === undefined) throw new Error("no run");
    const put = (value: string) => ({ put: { key: "result", value } });
    expect(await failureOf(run.job.done([{ put: {} } as never]))).to.include({ code: "BAD_REQUEST" });
    expect(await failureOf(run.job.done([put("a"), put("b")]))).to.include({ code: "BAD_REQUEST" });
    const [first, second] = await Promise.all(["1", "2"].map((value) => failureOf(run.job.done([put(value)]))));
    expect(first).to.equal(undefined);
    expect(second).to.include({ code: "PRECONDITION_FAILED" });
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 0, running: 0, dead: 0 });
    run.fail(new Error("after done"));
    await stage.cluster.advance("1m");
    expect(runs).to.have.length(1);
    const { items } = await stage.cluster.client.listPage({ prefix: "result" });
    expect(items.map(({ value, version }) => [textOf(value), version])).to.deep.equal([["1", 1]]);
  });
});
