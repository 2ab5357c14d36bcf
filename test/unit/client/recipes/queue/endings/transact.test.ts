/**
 * @module
 * `tx.done`, which acknowledges a job in the commit of `transact`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { BalsaClient, Job, OpenTransaction, WorkOptions } from "../../../../../../src/client/index.ts";
import { memoryCluster } from "../../../../../../src/testing/index.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

const lost = { code: "PRECONDITION_FAILED", outcome: "not-applied" };
const empty = { waiting: 0, running: 0, dead: 0 };
const isCommit = (request: string): boolean => request.includes('"put"') && request.includes("held/");

async function charge(tx: OpenTransaction, job: Job): Promise<void> {
  tx.putJson("usage", ((await tx.getJson<number>("usage")) ?? 0) + 1);
  tx.done(job);
}

describe("tx.done", () => {
  const stage = queueStage();
  const usage = () => stage.cluster.client.getJson("usage");
  const chargeFor = (job: Job, client: BalsaClient = stage.cluster.client) =>
    client.transact((tx) => charge(tx, job), { timeoutMs: 2_000 });

  async function holdOne(options?: WorkOptions) {
    await stage.queue.add(1, { id: "a" });
    const { runs } = stage.hold(options);
    await stage.settle();
    return { runs, ...(runs[0] ?? expect.fail("nothing has run")) };
  }

  it("stores the last result in the commit, in place of what run returns", async () => {
    await stage.queue.add(1, { id: "a" });
    const { client } = stage.cluster;
    const finish = (tx: OpenTransaction, job: Job): string => {
      tx.done(job, { result: 1 });
      tx.put("receipt", "");
      tx.done({ ...job }, { result: 2 });
      return "later";
    };
    stage.work((_, job) => client.transact((tx) => finish(tx, job)), { keep: "1h" });
    expect(await stage.queue.finished("a")).to.equal(2);
    const [written, done] = await Promise.all(["receipt", "balsa/queue/q/done/a"].map((key) => client.getItem(key)));
    expect([written?.modRevision, stage.errors]).to.deep.equal([done?.modRevision, []]);
  });

  it("counts each job once under contention, and advances lines, groups and batches", async () => {
    const options = [{ orderingKey: "k" }, { group: { id: "g", concurrency: 2 } }, {}];
    const items = options.flatMap((option) => [1, 2, 3, 4].map((value) => ({ value, ...option })));
    await stage.queue.addBatch("may", items, { finally: { queue: stage.queue, value: 0 } });
    stage.work((_, job) => chargeFor(job), { concurrency: 5, attempts: 1 });
    await stage.cluster.advance("5s");
    expect([await usage(), await stage.queue.counts(), stage.errors]).to.deep.equal([13, empty, []]);
    expect(await stage.queue.batch("may")).to.include({ done: 12 });
  });

  it("leaves the job open through a conflict, and runs the function again", async () => {
    const { job } = await holdOne();
    const states: unknown[] = [];
    await stage.cluster.client.transact(async (tx) => {
      await charge(tx, job);
      if (states.push((await stage.queue.get("a"))?.state) === 1) await stage.cluster.client.putJson("usage", 10);
    });
    expect([states, await usage(), await stage.queue.counts()]).to.deep.equal([["running", "running"], 11, empty]);
  });

  const losses: Record<string, (job: Job) => Promise<unknown>> = {
    "was cancelled": () => stage.queue.cancel("a"),
    "has timed out": () => stage.cluster.advance("11s"),
    "is done": (job) => job.done(),
    "is done by another transact": (job) => stage.cluster.connect().transact((tx) => tx.done(job)),
    "is postponed": (job) => job.postpone("1h"),
  };
  for (const [title, lose] of Object.entries(losses)) {
    it(`writes nothing, and does not run again despite a conflict, if the job ${title}`, async () => {
      const { job } = await holdOne({ timeout: "10s" });
      await lose(job);
      let calls = 0;
      const call = stage.cluster.client.transact(async (tx) => {
        await charge(tx, job);
        await stage.cluster.client.putJson("usage", 10 * ++calls);
      });
      expect(await failureOf(call)).to.include(lost);
      expect(await usage()).to.equal(10);
    });
  }

  it("keeps a later done or postpone from taking effect, and does not fire the signal", async () => {
    const { job } = await holdOne();
    await chargeFor(job, stage.cluster.connect());
    for (const end of [() => job.done(), () => job.postpone("1s")]) expect(await failureOf(end())).to.include(lost);
    await stage.cluster.advance("11s");
    expect([job.signal.aborted, await stage.queue.counts()]).to.deep.equal([false, empty]);
  });

  it("acknowledges several jobs or none, in any order", async () => {
    await stage.queue.addMany(["a", "b", "c"].map((id) => ({ id, value: 1, group: { id: "g", concurrency: 3 } })));
    const { runs } = stage.hold({ concurrency: 3 });
    await stage.settle();
    const jobs = runs.map(({ job }) => job);
    const finish = (some: Job[]) => failureOf(stage.cluster.client.transact((tx) => some.map((job) => tx.done(job))));
    await stage.queue.cancel("c");
    expect(await finish(jobs)).to.include(lost);
    expect(await stage.queue.count("running")).to.equal(2);
    const failures = await Promise.all([finish(jobs.slice(0, 2)), finish(jobs.slice(0, 2).reverse())]);
    expect(failures.map((failure) => failure === undefined)).to.deep.equal([true, false]);
    expect((await stage.cluster.client.keysPage({ prefix: "balsa/queue/q/group/" })).items).to.deep.equal([]);
  });

  for (const [fault, runCount] of [
    ["losesResponse", 1],
    ["losesRequest", 2],
  ] as const) {
    it(`acknowledges nothing by run's return after an unknown outcome: ${fault}`, async () => {
      const { runs, job, finish } = await holdOne();
      stage[fault] = isCommit;
      const failure = failureOf(chargeFor(job));
      await stage.cluster.advance("11s");
      expect(await failure).to.include({ outcome: "unknown" });
      stage[fault] = () => false;
      finish();
      await stage.cluster.advance("2s");
      expect([runs.length, await usage()]).to.deep.equal([runCount, runCount === 1 ? 1 : undefined]);
    });

    it(`commits once if it is repeated after an unknown outcome: ${fault}`, async () => {
      const { runs, job, finish } = await holdOne();
      stage[fault] = isCommit;
      await Promise.all([failureOf(chargeFor(job)), stage.cluster.advance("3s")]);
      stage[fault] = () => false;
      const failure = await failureOf(chargeFor(job));
      if (fault === "losesRequest") expect(failure).to.equal(undefined);
      else expect(failure).to.include({ outcome: "unknown" });
      finish();
      await stage.cluster.advance("2s");
      expect([runs.length, await usage(), await stage.queue.counts()]).to.deep.equal([1, 1, empty]);
    });
  }

  for (const [fault, isCancelled] of [
    ["losesRequest", true],
    ["losesResponse", false],
  ] as const)
    it(`fires the signal after an unknown outcome only if the job is cancelled: ${fault}`, async () => {
      const { job } = await holdOne();
      stage[fault] = isCommit;
      await Promise.all([failureOf(chargeFor(job)), stage.cluster.advance("3s")]);
      stage[fault] = () => false;
      expect(await stage.queue.cancel("a")).to.equal(isCancelled);
      await stage.cluster.advance("10s");
      expect(job.signal.aborted).to.equal(isCancelled);
    });

  it("is not assumed of a transact that the job leaves running, which may wait for the job's end", async () => {
    await stage.queue.add(1, { id: "a" });
    const store = async (tx: OpenTransaction) => tx.putJson("usage", await stage.queue.finished("a"));
    const start = (): number => {
      void stage.cluster.client.transact(store);
      return 7;
    };
    stage.work(start, { keep: "1h" });
    await stage.cluster.advance("1s");
    expect([await usage(), await stage.queue.counts(), stage.errors]).to.deep.equal([7, empty, []]);
  });

  it("lets no later ending deny a commit of unknown outcome, also after the timeout", async () => {
    const { job } = await holdOne({ timeout: "10s" });
    stage.losesResponse = isCommit;
    await Promise.all([failureOf(chargeFor(job)), stage.cluster.advance("3s")]);
    stage.losesResponse = () => false;
    for (const pause of ["1s", "11s"] as const) {
      await stage.cluster.advance(pause);
      for (const end of [() => chargeFor(job), () => job.done(), () => job.postpone("1s")])
        expect(await failureOf(end())).to.include({ outcome: "unknown" });
    }
    expect(await usage()).to.equal(1);
  });

  it("is rejected beside an addition of the job's own id, which would be lost", async () => {
    const { job } = await holdOne();
    const { client } = stage.cluster;
    const steps = [(tx: OpenTransaction) => tx.done(job), (tx: OpenTransaction) => tx.add(stage.queue, 2, { id: "a" })];
    for (const order of [steps, steps.toReversed()]) {
      const failure = await failureOf(client.transact((tx) => order.map((step) => step(tx))));
      expect(failure).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
      expect(String(failure)).to.include('tx.done and tx.add both have the item "a"').and.not.include("balsa/");
    }
    expect(await stage.queue.count("running")).to.equal(1);
    await client.transact((tx) => [tx.done(job), tx.add(client.queue("other"), 2, { id: "a" })]);
    expect(await client.queue("other").count("waiting")).to.equal(1);
  });

  it("asks for an await if the worker's function has returned first, as done and postpone do", async () => {
    const { job, finish } = await holdOne();
    finish();
    await stage.settle();
    for (const end of [() => chargeFor(job), () => job.done(), () => job.postpone("1s")]) {
      const failure = await failureOf(end());
      expect(failure).to.include(lost);
      expect(String(failure)).to.include("await this call in that function");
    }
    expect([await usage(), await stage.queue.counts()]).to.deep.equal([undefined, empty]);
  });

  it("waits for a done in flight only until its own timeout", async () => {
    const { job } = await holdOne();
    stage.setFreeSpace("scarce");
    const done = job.done([{ put: { key: "receipt", value: "" } }]);
    const [failure] = await Promise.all([failureOf(chargeFor(job)), stage.cluster.advance("3s")]);
    expect(failure).to.include({ code: "TIMEOUT", outcome: "not-applied" });
    stage.setFreeSpace("ample");
    await Promise.all([done, stage.cluster.advance("2s")]);
    expect([await usage(), await stage.queue.counts()]).to.deep.equal([undefined, empty]);
  });

  it("keeps no record on a nearly full disk, and fails there if it has a put", async () => {
    const { job } = await holdOne({ keep: "1h" });
    stage.setFreeSpace("scarce");
    expect(await failureOf(chargeFor(job))).to.include({ code: "STORAGE_FULL" });
    await stage.cluster.client.transact((tx) => tx.done(job));
    expect(await stage.queue.get("a")).to.equal(undefined);
  });

  it("leaves the job open after a bad argument, an error of the function, or a call to another cluster", async () => {
    const { job } = await holdOne({ keep: "1h" });
    const calls = [[], ["a"], [{ id: "a" }], [job, { result: 1n }], [job, { reslut: 1 }], [job, [1]], [job, {}, 1]];
    for (const given of calls) {
      const call = stage.cluster.client.transact((tx) => tx.done(...(given as [Job])));
      expect(await failureOf(call)).to.include({ code: "BAD_REQUEST" });
    }
    await failureOf(stage.cluster.client.transact((tx) => charge(tx, job).then(() => Promise.reject(new Error("no")))));
    await using other = await memoryCluster();
    expect(await failureOf(chargeFor(job, other.client))).to.include(lost);
    await chargeFor(job);
    expect([await usage(), await other.client.getJson("usage")]).to.deep.equal([1, undefined]);
  });
});
