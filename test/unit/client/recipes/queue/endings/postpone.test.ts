/**
 * @module
 * `job.postpone`, beside each other feature of queues, and under faults.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type Job, PermanentError, type WorkOptions } from "../../../../../../src/client/index.ts";
import { parseWaiting } from "../../../../../../src/client/recipes/queue/layout.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

const lost = { code: "PRECONDITION_FAILED", outcome: "not-applied" };

describe("job.postpone", () => {
  const stage = queueStage();

  /** Starts a worker that postpones the first run of "a" by 30 s. Returns its runs as `value attempt second`. */
  function postponeOnce(options?: WorkOptions): string[] {
    const [runs, start] = [[] as string[], stage.cluster.now.getTime()];
    let isPostponed = false;
    stage.work(async (value, job) => {
      runs.push(`${String(value)} ${job.attempt} ${Math.floor((stage.cluster.now.getTime() - start) / 1_000)}`);
      if (value !== "a" || isPostponed) return;
      isPostponed = true;
      await job.postpone("30s");
    }, options);
    return runs;
  }

  async function holdOne(options?: WorkOptions) {
    await stage.queue.add("a", { id: "a" });
    const { runs } = stage.hold(options);
    await stage.settle();
    return { runs, ...(runs[0] ?? expect.fail("nothing has run")) };
  }

  it("is counted through failures and death, until a retry or a replacement", async () => {
    const { runs } = await holdOne({ attempts: 2, backoff: "0s", keep: "1h" });
    const end = async (how: "postpone" | "fail" | "finish"): Promise<unknown> => {
      const { job, fail, finish } = runs.at(-1) ?? expect.fail("nothing has run");
      if (how === "postpone") await job.postpone("0s");
      if (how === "fail") fail(new Error("down"));
      else finish();
      await stage.settle();
      return (await stage.queue.get("a"))?.postponements;
    };
    const counted = [await end("postpone"), await end("fail"), await end("postpone"), await end("fail")];
    expect(counted).to.deep.equal([1, 1, 2, 2]);
    await stage.queue.retry("a");
    await stage.settle();
    await end("postpone");
    await stage.queue.add("b", { id: "a", replace: true });
    await end("postpone");
    await stage.cluster.advance("1s");
    await end("postpone");
    await end("finish");
    expect(runs.map(({ job }) => job.postponements)).to.deep.equal([0, 1, 1, 2, 0, 1, 0, 1]);
    expect(await Array.fromAsync(stage.queue.list("done"))).to.have.nested.property("0.postponements", 1);
  });

  it("keeps the last error, and marks the item until its next attempt ends", async () => {
    const { runs, fail } = await holdOne({ backoff: "1s" });
    const stored = async () => {
      const { items } = await stage.cluster.client.listPage({ prefix: "balsa/queue/q/index/waiting/" });
      return parseWaiting(items[0]?.value ?? expect.fail("nothing waits"));
    };
    fail(new Error("dówn \ud83d"));
    await stage.cluster.advance("1s");
    const error = "dówn \ud83d";
    for (const postponements of [1, 2]) {
      await runs.at(-1)?.job.postpone("1s");
      runs.at(-1)?.finish();
      expect(await stage.queue.get("a")).to.include({ attempts: 1, postponements, error });
      expect(await stored()).to.include({ isPostponed: true });
      await stage.cluster.advance("1s");
    }
    runs.at(-1)?.fail(new Error("again"));
    await stage.settle();
    expect(await stored())
      .to.include({ error: "again" })
      .and.not.have.property("isPostponed");
  });

  it("keeps the start of a long error on a nearly full disk", async () => {
    const { runs, fail } = await holdOne({ backoff: "0s" });
    fail(new Error("界".repeat(4_000)));
    await stage.settle();
    stage.setFreeSpace("scarce");
    await runs[1]?.job.postpone("1m");
    runs[1]?.finish();
    expect(await stage.queue.get("a")).to.include({ error: "界".repeat(512), postponements: 1 });
  });

  it("counts no attempt, and neither stores an error nor acknowledges", async () => {
    await stage.queue.add("a", { id: "a" });
    const runs = postponeOnce({ attempts: 1, keep: "1h" });
    await stage.cluster.advance("29s");
    const at = new Date(stage.cluster.now.getTime() + 1_000);
    expect(await stage.queue.get("a")).to.deep.equal({
      state: "waiting",
      value: "a",
      attempts: 0,
      postponements: 1,
      at,
    });
    expect(await stage.queue.count("delayed")).to.equal(1);
    await stage.cluster.advance("2s");
    expect([runs, stage.errors]).to.deep.equal([["a 1 0", "a 1 30"], []]);
  });

  it("keeps the item's earlier attempts, its options and its priority", async () => {
    await stage.queue.add("a", { id: "a", attempts: 7, backoff: 0, priority: 5 });
    const { runs } = stage.hold();
    await stage.settle();
    runs[0]?.fail(new Error("no"));
    await stage.settle();
    await runs[1]?.job.postpone(new Date(stage.cluster.now.getTime() + 10_000));
    await stage.queue.add("b");
    await stage.cluster.advance("11s");
    runs[1]?.finish();
    await stage.settle();
    expect(runs[2]?.job).to.include({ id: "a", attempt: 2, attemptsMax: 7 });
  });

  it("puts the item behind the due ones for a time that has passed", async () => {
    const { runs, job, finish } = await holdOne();
    await stage.queue.add("b");
    await job.postpone(new Date(0));
    expect([await stage.queue.count("delayed"), await stage.queue.oldestWaitMs()]).to.deep.equal([0, 0]);
    finish();
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal(["a", "b"]);
  });

  it("keeps the front of a line", async () => {
    await stage.queue.addMany(["a", "b"].map((value) => ({ value, orderingKey: "k" })));
    const runs = postponeOnce({ concurrency: 2 });
    await stage.cluster.advance("31s");
    expect(runs).to.deep.equal(["a 1 0", "a 1 30", "b 1 30"]);
  });

  it("frees a group's place, and does not end the item for its batch", async () => {
    const items = ["a", "b"].map((value) => ({ value, group: { id: "g", concurrency: 1 } }));
    await stage.queue.addBatch("may", items, { finally: { queue: stage.queue, value: "last" } });
    const runs = postponeOnce({ concurrency: 2 });
    await stage.cluster.advance("31s");
    expect(runs).to.deep.equal(["a 1 0", "b 1 0", "a 1 30", "last 1 30"]);
    expect(await stage.queue.batch("may")).to.include({ done: 2, removed: 0 });
  });

  it("blocks the ticks of a repeat", async () => {
    await stage.queue.repeat("r", "*/7 * * * * *", "a");
    const runs = postponeOnce();
    await stage.cluster.advance("40s");
    expect(runs).to.deep.equal(["a 1 7", "a 1 37"]);
  });

  it("gives way to a pending value", async () => {
    const { runs, job, finish } = await holdOne();
    await stage.queue.add("new", { id: "a", replace: true });
    await job.postpone("1h");
    finish();
    await stage.cluster.advance("2s");
    runs[1]?.finish();
    await stage.settle();
    expect([runs.map(({ value }) => value), await stage.queue.get("a")]).to.deep.equal([["a", "new"], undefined]);
  });

  const endings = { done: (job: Job) => job.done(), postpone: (job: Job) => job.postpone("1h") };
  for (const [first, endFirst] of Object.entries(endings)) {
    for (const [second, endSecond] of Object.entries(endings)) {
      it(`lets only the first of ${first} and ${second} take effect`, async () => {
        const { job } = await holdOne();
        const [, failure] = await Promise.all([endFirst(job), failureOf(endSecond(job))]);
        expect(failure).to.include(lost);
        expect(await stage.queue.count("waiting")).to.equal(first === "done" ? 0 : 1);
      });
    }
  }

  it("does not bring back a cancelled item, nor move one that has timed out", async () => {
    const { runs, job } = await holdOne({ timeout: "1m", backoff: "0s" });
    await stage.cluster.advance("61s");
    expect(await failureOf(job.postpone("1h"))).to.include(lost);
    await stage.queue.cancel("a");
    expect(await failureOf(runs[1]?.job.postpone("1h") ?? expect.fail("no second run"))).to.include(lost);
    expect(await stage.queue.get("a")).to.equal(undefined);
  });

  it("stands if run does not await it, or throws afterwards", async () => {
    await stage.queue.addMany(["a", "b"].map((id) => ({ id, value: id })));
    stage.work((value, job) => {
      if (value === "a") return void job.postpone("1h");
      return job.postpone("1h").then(() => Promise.reject(new PermanentError("late")));
    });
    await stage.settle();
    expect([await stage.queue.count("delayed"), stage.errors.map(String)]).to.deep.equal([2, ["PermanentError: late"]]);
  });

  it("takes effect once if its responses are lost for longer than a call's timeout", async () => {
    const { job } = await holdOne({ ttl: "5m" });
    stage.losesResponse = (request) => request.includes("index/waiting/");
    const failure = failureOf(job.postpone("1h"));
    await stage.cluster.advance("40s");
    stage.losesResponse = () => false;
    await stage.cluster.advance("20s");
    expect([await failure, job.signal.aborted]).to.deep.equal([undefined, false]);
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 1, running: 0, dead: 0 });
  });

  it("works on a nearly full disk", async () => {
    await stage.queue.add("a", { priority: 1 });
    stage.setFreeSpace("scarce");
    const runs = postponeOnce();
    await stage.cluster.advance("31s");
    expect([runs, stage.errors]).to.deep.equal([["a 1 0", "a 1 30"], []]);
  });

  it("rejects an unusable time, and can be called again", async () => {
    const { job } = await holdOne();
    for (const when of [undefined, 30, "30", "-1s", "2y", new Date(Number.NaN), new Date(8e15), { delay: "1s" }])
      expect(await failureOf(job.postpone(when as never))).to.include({ code: "BAD_REQUEST" });
    await job.postpone("1s");
    expect(await stage.queue.count("delayed")).to.equal(1);
  });

  it("keeps the batch of a finally, as replace does in each state", async () => {
    await stage.queue.addBatch("may", [], { finally: { queue: stage.queue, value: "first" } });
    const { runs } = stage.hold();
    await stage.settle();
    const id = runs[0]?.job.id;
    const replace = (value: string) => stage.queue.add(value, { id, replace: true });
    const steps = [
      (job: Job) => job.postpone("0s"),
      () => replace("running"),
      (job: Job) => job.postpone("1h").then(() => replace("waiting")),
    ];
    for (const step of steps) {
      const { job, finish } = runs.at(-1) ?? expect.fail("nothing has run");
      await step(job);
      finish();
      await stage.cluster.advance("2s");
    }
    runs.at(-1)?.fail(new PermanentError("no"));
    await stage.settle();
    await replace("dead");
    await stage.settle();
    const batch = { id: "may", total: 0, done: 0, dead: 0, removed: 0 };
    const expected = ["first", "first", "running", "waiting", "dead"].map((value) => [value, batch]);
    expect(runs.map(({ value, job }) => [value, job.batch])).to.deep.equal(expected);
  });
});
