/**
 * @module
 * The work queue without faults: order, delays, attempts, dead items, arguments, and what it costs.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { textOf, type WorkOptions } from "../../../../../src/client/index.ts";
import { QueueLayout } from "../../../../../src/client/recipes/queue/layout.ts";
import * as transitions from "../../../../../src/client/recipes/queue/transitions.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

describe("a work queue", () => {
  const stage = queueStage();
  const takes = (): string[] => stage.requests.filter((request) => request.startsWith("POST /queue/take"));

  it("gives a job the limit of its attempts", async () => {
    await stage.cluster.client.queue("q").addMany([{ value: 1 }, { value: 2, attempts: 7 }]);
    const { runs } = stage.hold({ attempts: 3, concurrency: 2 });
    await stage.settle();
    expect(runs.map(({ job }) => job.attemptsMax)).to.deep.equal([3, 7]);
  });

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

  it("acknowledges finished items and fills all free slots in one request", async () => {
    await Promise.all(numbers(64).map((at) => stage.queue.add(at)));
    const { runs } = stage.hold({ concurrency: 16 });
    for (const round of numbers(4)) {
      await stage.settle();
      expect([runs.length, takes().length]).to.deep.equal([16 * (round + 1), round + 1]);
      for (const { finish } of runs) finish();
    }
    await stage.settle();
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 0, running: 0, dead: 0 });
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
      const [ending] = transitions.fail(
        layout,
        { key: "q/running/w/0", modRevision: 1, running },
        { error: "no" },
        0,
      ).then;
      const operation = ending !== undefined && "txn" in ending ? ending.txn.else?.[0] : undefined;
      return operation !== undefined && "put" in operation
        ? layout.dueTimeOf(String(operation.put.key)) / 3_600_000
        : Number.NaN;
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

  it("has idle workers that only renew their leases, and take new items", async () => {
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
  });

  it("has busy workers that never try the same item, and watch nothing", async () => {
    await Promise.all(numbers(120).map((at) => stage.queue.add(at)));
    const workers = numbers(8).map(() => stage.hold({}, stage.cluster.connect()));
    for (const _ of numbers(15)) {
      await stage.settle();
      if (workers[0]?.runs.length !== 15) for (const { runs } of workers) runs.at(-1)?.finish();
    }
    expect(workers.flatMap(({ runs }) => runs.map(({ value }) => value))).to.have.members(numbers(120));
    expect(takes()).to.have.length(120);
    expect(stage.requests.filter((request) => request.includes("/watch"))).to.deep.equal([]);
  });

  it("counts without listing keys", async () => {
    await Promise.all(numbers(5).map((at) => stage.queue.add(at)));
    stage.hold({ concurrency: 2 });
    await stage.settle();
    stage.requests.length = 0;
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 3, running: 2, dead: 0 });
    expect(stage.requests.filter((request) => !request.startsWith("GET /count?"))).to.deep.equal([]);
  });

  it("looks for departed workers and for repeats without an entry at the current revision only", async () => {
    await stage.queue.add(1);
    await stage.queue.repeat("r", "@daily", 2);
    stage.requests.length = 0;
    stage.hold();
    await stage.settle();
    const counted = stage.requests.filter((request) => request.startsWith("GET /count?")).map(decodeURIComponent);
    expect([...new Set(counted)]).to.have.members([
      "GET /count?prefix=balsa/queue/q/&folders=running/,held/&level=linearizable ",
      "GET /count?prefix=balsa/queue/q/&folders=repeat/rule/,repeat/time/&level=linearizable ",
    ]);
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
