/**
 * @module
 * The work queue under faults: timeouts, silent workers, lost responses, compaction, and `stop()`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { Job, Operation } from "../../../../../src/client/index.ts";
import { type HeldRun, queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

const empty = { waiting: 0, running: 0, dead: 0 };
const receipt: Operation[] = [{ put: { key: "receipt", value: "x" } }];

function at(runs: readonly HeldRun[], position: number): HeldRun {
  const run = runs[position];
  if (run === undefined) throw new Error(`there are only ${runs.length} runs`);
  return run;
}

describe("a work queue under faults", () => {
  const stage = queueStage();
  const receipts = async (): Promise<number> => (await stage.cluster.client.getItem("receipt"))?.version ?? 0;
  const holds = async ({ held }: Job): Promise<boolean> => (await stage.cluster.client.txn({ if: [held] })).succeeded;

  async function expectFormerHolder(job: Job): Promise<void> {
    expect(job.signal.aborted).to.equal(true);
    expect(await holds(job)).to.equal(false);
    expect(await failureOf(job.done(receipt))).to.include({ code: "PRECONDITION_FAILED" });
    expect(await receipts()).to.equal(0);
  }

  /** Loses the response to the first request that contains `text`. */
  function loseOnce(text: string, then: () => void = () => undefined): void {
    stage.losesResponse = (request) => {
      if (!request.includes(text)) return false;
      stage.losesResponse = () => false;
      then();
      return true;
    };
  }

  it("fails an attempt at its timeout, also for the same process and an id that is added again", async () => {
    await stage.queue.add("old", { id: "a" });
    const { runs } = stage.hold({ timeout: "5s" });
    await stage.cluster.advance(4_999);
    expect(at(runs, 0).job.signal.aborted).to.equal(false);
    await stage.cluster.advance(1_001);
    expect(at(runs, 1).job.attempt).to.equal(2);
    expect(at(runs, 1).job.fence).to.be.above(at(runs, 0).job.fence);
    await expectFormerHolder(at(runs, 0).job);
    expect(stage.errors).to.have.nested.property("[0].code", "TIMEOUT");

    at(runs, 1).finish();
    await stage.settle();
    await stage.queue.add("new", { id: "a" });
    await stage.settle();
    await expectFormerHolder(at(runs, 0).job);
    at(runs, 0).finish();
    await stage.settle();
    expect(await holds(at(runs, 2).job)).to.equal(true);
  });

  it("gives the item of a silent process to another, as its second attempt", async () => {
    const silent = stage.cluster.connect();
    await stage.queue.add(1);
    const first = stage.hold({}, silent);
    await stage.settle();
    const second = stage.hold();
    await stage.settle();
    stage.cluster.disconnect(silent);
    await stage.cluster.advance("29s");
    expect(second.runs).to.have.length(0);
    await stage.cluster.advance("5s");
    expect(at(second.runs, 0).job.attempt).to.equal(2);

    stage.cluster.reconnect(silent);
    await expectFormerHolder(at(first.runs, 0).job);
    at(first.runs, 0).finish();
    await stage.queue.add(2);
    await stage.cluster.advance("10s");
    expect(await holds(at(second.runs, 0).job)).to.equal(true);
    expect(at(first.runs, 1).value).to.equal(2);
  });

  it("counts, lists and retries the items of a dead process while no worker runs", async () => {
    for (const [id, attempts] of [["last", 1] as const, ["more", 2] as const]) {
      const client = stage.cluster.connect();
      await stage.queue.add(id, { id });
      stage.hold({ attempts }, client);
      await stage.settle();
      stage.cluster.disconnect(client);
    }
    await stage.cluster.advance("35s");
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 1, running: 0, dead: 1 });
    const dead = await stage.dead();
    expect(dead.map(({ id, value }) => [id, value])).to.deep.equal([["last", "last"]]);
    await stage.queue.retry("last");
    const { runs } = stage.hold({ concurrency: 2 });
    await stage.cluster.advance("2s");
    expect(runs.map(({ job }) => `${job.id} ${job.attempt}`)).to.have.members(["last 1", "more 2"]);
  });

  it("lets a new worker find the item of a process that died before it started", async () => {
    const dead = stage.cluster.connect();
    await stage.queue.add(1);
    stage.hold({}, dead);
    await stage.settle();
    dead.close();
    await stage.cluster.advance("35s");
    const { runs } = stage.hold();
    await stage.cluster.advance("1s");
    expect(at(runs, 0).job.attempt).to.equal(2);
  });

  it("does not leave an item to idle workers that are dead", async () => {
    const { runs } = stage.hold();
    await stage.settle();
    const others = Array.from({ length: 5 }, () => stage.cluster.connect());
    for (const client of others) stage.hold({}, client);
    await stage.settle();
    for (const client of others) stage.cluster.disconnect(client);
    await stage.queue.add(1);
    await stage.cluster.advance("2s");
    expect(runs).to.have.length(1);
  });

  for (const repeatWrites of [true, false]) {
    it(`takes and commits once when responses are lost, with repeatWrites ${repeatWrites}`, async () => {
      const value = "x".repeat(5_000);
      await stage.queue.add(value);
      loseOnce("/queue/take");
      const { runs } = stage.hold({}, stage.cluster.connect({ repeatWrites }));
      await stage.cluster.advance("2s");
      const { job, finish } = at(runs, 0);
      expect([job.attempt, at(runs, 0).value, await holds(job)]).to.deep.equal([1, value, true]);

      loseOnce("receipt");
      const done = failureOf(job.done(receipt));
      await stage.cluster.advance("2s");
      expect(await done).to.equal(undefined);
      finish();
      await stage.cluster.advance("1m");
      expect([runs.length, await receipts(), await stage.queue.counts()]).to.deep.equal([1, 1, empty]);
    });
  }

  it("reports an unknown outcome if the lease ends before `done` gets a response", async () => {
    const client = stage.cluster.connect();
    await stage.queue.add(1);
    const { runs } = stage.hold({}, client);
    await stage.settle();
    loseOnce("receipt", () => stage.cluster.disconnect(client));
    const done = failureOf(at(runs, 0).job.done(receipt));
    await stage.cluster.advance("40s");
    expect(await done).to.include({ outcome: "unknown" });
    expect([await receipts(), await stage.queue.counts()]).to.deep.equal([1, empty]);
  });

  it("fails the attempt if a `done` that `run` did not await fails", async () => {
    await stage.queue.add(1);
    stage.work((_, job) => void job.done([...receipt, ...receipt]).catch(() => undefined), { attempts: 1 });
    await stage.settle();
    expect(await stage.queue.counts()).to.deep.equal({ ...empty, dead: 1 });
  });

  it("keeps its running items through a short outage with a compaction", async () => {
    const client = stage.cluster.connect();
    await stage.queue.add(1);
    const { runs } = stage.hold({ concurrency: 2 }, client);
    await stage.settle();
    stage.cluster.disconnect(client);
    await stage.queue.add(2);
    await stage.cluster.client.put("other", "1");
    await stage.cluster.client.compact((await stage.cluster.client.put("other", "2")).revision);
    await stage.cluster.advance("2s");
    stage.cluster.reconnect(client);
    await stage.cluster.advance("10s");
    expect(runs.map(({ value, job }) => [value, job.signal.aborted]).join(" ")).to.equal("1,false 2,false");
  });

  it("gives up its items at once when it has a free slot and its lease is revoked, and goes on under a new one", async () => {
    await stage.queue.add(1);
    const { runs } = stage.hold({ concurrency: 2 });
    await stage.settle();
    const held = await stage.cluster.client.getItem(at(runs, 0).job.held.key);
    await stage.cluster.client.leases.revoke(held?.lease ?? "");
    await stage.settle();
    await expectFormerHolder(at(runs, 0).job);
    await stage.cluster.advance("5s");
    expect(at(runs, 1).job.attempt).to.equal(2);
  });

  it("awaits its runs at stop(): a return acknowledges, the abort does not count, and another error does", async () => {
    for (const id of ["returns", "aborts", "throws"]) await stage.queue.add(id, { id });
    const { runs, task } = stage.hold({ concurrency: 3 });
    await stage.settle();
    let isStopped = false;
    const stopped = task.stop().then(() => (isStopped = true));
    await stage.cluster.advance("1m");
    expect([isStopped, ...runs.map(({ job }) => job.signal.aborted)]).to.deep.equal([false, true, true, true]);
    expect(await holds(at(runs, 0).job)).to.equal(true);
    at(runs, 0).finish();
    at(runs, 1).fail(at(runs, 1).job.signal.reason);
    at(runs, 2).fail(new Error("no"));
    await stopped;
    const next = stage.hold({ concurrency: 3 });
    await stage.cluster.advance("1s");
    expect(next.runs.map(({ job }) => `${job.id} ${job.attempt}`)).to.deep.equal(["aborts 1", "throws 2"]);
  });

  it("returns an item that was being taken at stop()", async () => {
    await stage.queue.add(1);
    const { runs, task } = stage.hold();
    stage.losesResponse = (request) => {
      if (request.includes("/queue/take")) void task.stop();
      return false;
    };
    await stage.settle();
    const next = stage.hold();
    await stage.settle();
    expect([runs.length, at(next.runs, 0).job.attempt]).to.deep.equal([0, 1]);
  });

  for (const repeatWrites of [true, false]) {
    it(`returns an item whose take lost its response after stop(), with repeatWrites ${repeatWrites}`, async () => {
      for (const value of [1, 2]) await stage.queue.add(value);
      const { runs, task } = stage.hold({}, stage.cluster.connect({ repeatWrites }));
      await stage.settle();
      let losses = 0;
      stage.losesResponse = (request) => {
        if (!request.includes("/queue/take")) return false;
        void task.stop();
        return ++losses <= 2;
      };
      at(runs, 0).finish();
      await stage.cluster.advance("2s");
      const next = stage.hold({ concurrency: 2 });
      await stage.cluster.advance("5s");
      expect([runs.length, next.runs.map(({ value, job }) => [value, job.attempt])]).to.deep.equal([1, [[2, 1]]]);
    });
  }

  it("takes only Balsa's own STORAGE_FULL for a full disk", async () => {
    await stage.queue.add(1, { id: "a" });
    const error = Object.assign(new Error("the customer's quota is used up"), { code: "STORAGE_FULL" });
    stage.work(() => Promise.reject(error), { attempts: 3, backoff: "0s" });
    await stage.settle();
    expect([stage.errors.length, (await stage.queue.get("a"))?.state]).to.deep.equal([3, "dead"]);
  });

  it("can be stopped from inside `run`", async () => {
    for (const value of [1, 2]) await stage.queue.add(value);
    const task = stage.work(async () => await task.stop());
    await stage.settle();
    expect(await stage.queue.counts()).to.deep.equal({ ...empty, waiting: 1 });
  });
});
