/**
 * @module
 * No call to a work queue drops work: changes of running and dead items, other libraries' options, and extra arguments.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type AddOptions, PermanentError, type Task } from "../../../../../src/client/index.ts";
import { type HeldRun, queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

const replacing = { id: "a", replace: true };
const valuesOf = (runs: readonly HeldRun[]): unknown[] => runs.map(({ value }) => value);

describe("a change of a running item", () => {
  const stage = queueStage();
  const keys = async (): Promise<number> => (await stage.cluster.client.listPage({ prefix: "balsa/" })).items.length;

  /** Runs a new worker for a minute, and returns each value with its attempt. */
  async function drained(): Promise<string[]> {
    const seen: string[] = [];
    const task = stage.work((value, { attempt }) => seen.push(`${String(value)} ${attempt}`));
    await stage.cluster.advance("1m");
    await task.stop();
    return seen;
  }

  /** Leaves "final" as the change of a running "draft". */
  async function change(...worker: Parameters<typeof stage.hold>): Promise<{ runs: HeldRun[]; task: Task }> {
    await stage.queue.add("draft", { id: "a", priority: 7 });
    const held = stage.hold(...worker);
    await stage.settle();
    for (const value of ["second", "final"]) await stage.queue.add(value, replacing);
    await stage.settle();
    return held;
  }

  const ends: Record<string, (run: HeldRun) => unknown> = {
    returns: (run) => run.finish(),
    "calls done": (run) => run.job.done().then(run.finish),
    throws: (run) => run.fail(new Error("no")),
    "throws a PermanentError": (run) => run.fail(new PermanentError("no")),
    "times out": () => stage.cluster.advance("1m"),
  };
  for (const [how, end] of Object.entries(ends)) {
    it(`runs once after an attempt that ${how}`, async () => {
      const { runs, task } = await change({ concurrency: 2, timeout: "1m", backoff: "0s" });
      expect(await stage.queue.get("a")).to.deep.equal({ state: "running", value: "draft", attempts: 1 });
      expect(await stage.queue.counts()).to.deep.equal({ waiting: 1, running: 1, dead: 0 });
      expect(await stage.queue.remove("a")).to.equal(false);
      for (const run of runs.slice(0, 1)) await end(run);
      await stage.settle();
      expect(runs.map(({ value, job }) => `${String(value)} ${job.attempt}`)).to.deep.equal(["draft 1", "final 1"]);
      for (const run of runs) run.finish();
      await task.stop();
      expect(await keys()).to.equal(0);
    });
  }

  it("runs once after a crash in the last attempt", async () => {
    const crashing = stage.cluster.connect();
    await change({ attempts: 1 }, crashing);
    stage.cluster.disconnect(crashing);
    crashing.close();
    await stage.cluster.advance("1m");
    expect(await stage.queue.get("a")).to.deep.equal({ state: "waiting", value: "final", attempts: 0 });
    expect([await stage.queue.counts(), await stage.dead()]).to.deep.equal([{ waiting: 1, running: 0, dead: 0 }, []]);
    expect([await drained(), await keys()]).to.deep.equal([["final 1"], 0]);
  });

  /** The worker acknowledges "draft" and stops, so that nothing applies the change. */
  async function leaveChange(): Promise<void> {
    const { runs, task } = await change();
    const stopped = task.stop();
    runs[0]?.finish();
    await stopped;
  }

  it("is a waiting item once its worker has stopped, and keeps the priority", async () => {
    await stage.queue.add("low", { priority: -1, delay: "1ms" });
    await leaveChange();
    await stage.queue.add("normal");
    expect(await stage.queue.addMany([{ value: "ignored", id: "a" }])).to.deep.equal([{ id: "a", added: false }]);
    await stage.queue.add("ignored", { deduplication: { id: "a" } } as AddOptions);
    expect(await drained()).to.deep.equal(["final 1", "normal 1", "low 1"]);
  });

  it("can be removed once its attempt has ended", async () => {
    await leaveChange();
    expect([await stage.queue.remove("a"), await keys()]).to.deep.equal([true, 0]);
  });

  it("gives way to a newer item that an earlier release adds", async () => {
    await leaveChange();
    await stage.cluster.client.put("balsa/queue/q/item/a", '"newer"');
    await stage.cluster.client.put("balsa/queue/q/index/waiting/000000000000001-1-x", '{"id":"a","attempts":0}');
    expect(await stage.queue.get("a")).to.include({ value: "newer" });
    expect([await stage.queue.remove("a"), await keys()]).to.deep.equal([true, 0]);
  });

  it("waits for its own delay", async () => {
    const { runs } = await change();
    await stage.queue.add("late", { ...replacing, delay: "1m" });
    runs[0]?.finish();
    await stage.cluster.advance(59_999);
    expect(valuesOf(runs)).to.deep.equal(["draft"]);
    await stage.cluster.advance(1);
    expect(valuesOf(runs)).to.deep.equal(["draft", "late"]);
  });

  it("reaches an idle worker when the item's worker goes on with another item", async () => {
    await stage.queue.add("draft", { id: "a" });
    const busy = stage.hold();
    await stage.cluster.advance("2s");
    await stage.queue.add("final", replacing);
    await stage.queue.add("long");
    busy.runs[0]?.finish();
    await stage.settle();
    const idle = stage.hold({}, stage.cluster.connect());
    await stage.settle();
    expect([valuesOf(busy.runs), valuesOf(idle.runs)]).to.deep.equal([["draft", "long"], ["final"]]);
  });

  it("is not lost when it arrives as the attempt ends", async () => {
    const { runs } = stage.hold();
    await stage.queue.add("draft", replacing);
    await stage.settle();
    const added = stage.queue.add("final", replacing);
    runs[0]?.finish();
    await added;
    await stage.cluster.advance("1s");
    expect(valuesOf(runs)).to.deep.equal(["draft", "final"]);
  });
});

describe("the options and arguments of a work queue", () => {
  const stage = queueStage();

  it("decide whether a dead item gives way", async () => {
    const kept = [{ id: "a" }, { jobId: "b" }, { jobKey: "c", jobKeyMode: "unsafe_dedupe" }];
    const freed = [{ id: "d", replace: true }, { jobKey: "e" }, { deduplication: { id: "f" } }, { singletonKey: "g" }];
    const add = (value: string) => stage.queue.addMany([...kept, ...freed].map((options) => ({ value, ...options })));
    await add("old");
    const task = stage.work(() => Promise.reject(new PermanentError("no")));
    await stage.settle();
    await task.stop();
    expect((await add("new")).filter(({ added }) => added).map(({ id }) => id)).to.deep.equal(["f", "g"]);
    expect((await stage.dead()).map(({ id }) => id)).to.deep.equal(["a", "b", "c"]);
    for (const id of "defg")
      expect(await stage.queue.get(id)).to.deep.equal({ state: "waiting", value: "new", attempts: 0 });
  });

  it("are rejected with an alternative if they would be honoured only in part", async () => {
    const fields = [{ ttl: 5_000 }, { extend: true }, { replace: true }, { keepLastIfActive: true }];
    for (const options of [
      ...fields.map((field) => ({ deduplication: { id: "a", ...field } })),
      { jobKey: "a", jobKeyMode: "preserve_run_at" },
      { jobKey: "a", jobKeyMode: "unsafe_dedupe", replace: true },
      { id: "a", jobKeyMode: "replace" },
    ]) {
      const failure = await failureOf(stage.queue.add(1, options as AddOptions));
      expect(failure).to.include({ code: "BAD_REQUEST" });
      expect(String(failure)).to.include("use { id, ");
    }
    const unknownMode = { jobKey: "a", jobKeyMode: "merge" } as AddOptions;
    expect(await failureOf(stage.queue.add(1, unknownMode))).to.include({ code: "BAD_REQUEST" });
    expect(stage.requests).to.deep.equal([]);
  });

  it("are accepted if they ask for nothing more, and rejected if they are unknown or would merge", async () => {
    await stage.queue.add(1, { deduplication: { id: "a", replace: false, ttl: undefined } } as AddOptions);
    const tagged = stage.queue.add(2, { deduplication: { id: "b", tag: 1 } } as AddOptions);
    expect(String(await failureOf(tagged))).to.include("does not take tag");
    const merged = stage.queue.add([2], { jobKey: "a", jobKeyMode: "replace" } as AddOptions);
    expect(String(await failureOf(merged))).to.include("cannot merge");
    expect((await stage.queue.get("a"))?.value).to.equal(1);
  });

  it("are rejected with where data belongs if they look like a name and data", async () => {
    const errorOf = async (value: unknown, options: object) => String(await failureOf(stage.queue.add(value, options)));
    expect(await errorOf("welcome", { to: "ada" })).to.include("data belongs in the first argument");
    expect(await errorOf("welcome", { dealy: "1s" })).to.include("did you mean delay?");
    expect(await errorOf({ to: "ada" }, { cc: "bob" })).to.include("does not take cc");
    expect(await stage.queue.counts()).to.include({ waiting: 0 });
    await stage.queue.add("welcome", { jobId: "a", delay: "1s", to: undefined } as AddOptions);
  });

  it("are rejected beyond a method's parameters", async () => {
    const run = (): void => undefined;
    const calls: [keyof typeof stage.queue, ...unknown[]][] = [
      ["add", "welcome", { to: "ada" }, { priority: 1 }],
      ["add", "welcome", { to: "ada" }, {}],
      ["addMany", [{ value: 1 }], { delay: "1h" }],
      ["work", "welcome", run],
      ["work", run, {}, { concurrency: 2 }],
      ["get", "a", { revision: 1 }],
      ["remove", "a", { removeChildren: true }],
      ["retry", "a", { delay: "1h" }],
      ["cancel", "a", "b"],
      ["clear", "waiting", "dead"],
    ];
    for (const [method, ...given] of calls) {
      const call = async (): Promise<unknown> => await Reflect.apply(stage.queue[method], stage.queue, given);
      expect(await failureOf(call()), method).to.include({ code: "BAD_REQUEST" });
    }
    expect(stage.requests).to.deep.equal([]);
  });

  it("are rejected beyond the operations of `done`, but not if `map` passes them", async () => {
    await stage.queue.addMany(["a", "b"].map((id) => ({ value: 1, id })));
    const { runs } = stage.hold();
    await stage.settle();
    for (const { job } of runs) {
      const done: Promise<void> = Reflect.apply(job.done.bind(job), undefined, [[], { results: 1 }]);
      expect(await failureOf(done)).to.include({ code: "BAD_REQUEST" });
    }
    expect(await Promise.all(["a", "b"].map(stage.queue.remove.bind(stage.queue)))).to.deep.equal([false, true]);
  });
});

describe("an item with the longest id", () => {
  const stage = queueStage();
  const id = "x".repeat(4096 - "balsa/queue/q/item/".length);

  it("can be replaced", async () => {
    await stage.queue.add("draft", { id });
    await stage.queue.add("final", { id, replace: true });
    expect(await stage.queue.get(id)).to.include({ state: "waiting", value: "final" });
  });

  it("gives way once it is dead, with removeOnFail", async () => {
    await stage.queue.add("first", { id });
    const task = stage.work(() => Promise.reject(new PermanentError("broken")));
    await stage.settle();
    await task.stop();
    expect(await stage.queue.get(id)).to.include({ state: "dead" });
    await stage.queue.add("second", { jobId: id, removeOnFail: true } as AddOptions);
    expect(await stage.queue.get(id)).to.include({ state: "waiting", value: "second" });
  });
});
