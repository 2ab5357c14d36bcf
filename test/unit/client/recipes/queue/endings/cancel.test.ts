/**
 * @module
 * A cancelled job gets its signal within a second, and holds the next ones back until it has stopped.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { WorkOptions } from "../../../../../../src/client/index.ts";
import { itemsOf, queueKeys } from "../../../../../support/client/batch-stage.ts";
import { type HeldRun, queueStage } from "../../../../../support/client/queue-stage.ts";

const group = { id: "g", concurrency: 1 };

describe("a cancelled job", () => {
  const stage = queueStage();
  const valuesOf = (runs: readonly HeldRun[]): unknown[] => runs.map(({ value }) => value);
  const stoppingKeys = async () => (await queueKeys(stage)).filter((key) => key.includes("/stopping/"));

  async function start(options?: WorkOptions) {
    const { runs, task } = stage.hold({ concurrency: 4, ...options });
    await stage.settle();
    return { runs, task, first: runs[0] ?? expect.fail("nothing has run") };
  }

  /** Each starts "a", and returns the runs that "next" will be among. */
  const limits: Record<string, () => Promise<{ first: HeldRun; runs: HeldRun[] }>> = {
    "its group": async () => {
      await stage.queue.addMany(["a", "next"].map((value) => ({ value, group })));
      return await start();
    },
    "its line": async () => {
      await stage.queue.addMany(["a", "next"].map((value) => ({ value, orderingKey: "k" })));
      return await start();
    },
    globalConcurrency: async () => {
      await stage.queue.addMany(["a", "next"].map((value) => ({ value })));
      return await start({ globalConcurrency: 1 });
    },
    "its batch's finally": async () => {
      await stage.queue.addBatch("b", [{ value: "a" }], { finally: { queue: stage.queue, value: "next" } });
      return await start();
    },
    "a finally in another queue": async () => {
      const last = stage.cluster.client.queue("last");
      await stage.queue.addBatch("b", [{ value: "a" }], { finally: { queue: last, value: "next" } });
      const { first, runs } = await start();
      last.work((value, job) => void runs.push({ ...first, value, job }), { globalConcurrency: 1 });
      return { first, runs };
    },
  };

  for (const [name, prepare] of Object.entries(limits)) {
    it(`holds back ${name} until its run has settled`, async () => {
      const { first, runs } = await prepare();
      await stage.queue.cancel(first.job.id);
      expect([await stage.queue.get(first.job.id), (await stage.queue.counts()).running]).to.deep.equal([undefined, 0]);
      await stage.cluster.advance("3300ms");
      expect(valuesOf(runs)).to.deep.equal(["a"]);
      first.finish();
      await stage.settle();
      expect([valuesOf(runs), await stoppingKeys(), stage.errors]).to.deep.equal([["a", "next"], [], []]);
    });

    it(`holds back ${name} for at most 10 s`, async () => {
      const { first, runs } = await prepare();
      await stage.queue.cancel(first.job.id);
      await stage.cluster.advance("9900ms");
      expect(valuesOf(runs)).to.deep.equal(["a"]);
      await stage.cluster.advance("100ms");
      expect(valuesOf(runs)).to.deep.equal(["a", "next"]);
      await stage.cluster.advance("1s");
      expect(await stoppingKeys()).to.deep.equal([]);
    });
  }

  for (const ageMs of [0, 400, 2_000, 5_100])
    it(`gets its signal within a second, after running for ${ageMs} ms`, async () => {
      await stage.queue.addMany(itemsOf(2));
      const { runs, first } = await start();
      await stage.cluster.advance(ageMs);
      await stage.queue.cancel(first.job.id);
      await stage.cluster.advance(500);
      expect(runs.map(({ job }) => job.signal.aborted)).to.deep.equal([true, false]);
    });

  it("does not pass its signal on to the next job in its slot", async () => {
    await stage.queue.addMany(itemsOf(2));
    const { runs, first } = await start({ concurrency: 1 });
    await stage.queue.cancel(first.job.id);
    await stage.cluster.advance("1s");
    first.finish();
    await stage.cluster.advance("7s");
    expect(runs.map(({ job }) => job.signal.aborted)).to.deep.equal([true, false]);
  });

  it("costs short jobs no request", async () => {
    await stage.queue.addMany(itemsOf(5));
    const { runs } = await start({ concurrency: 1 });
    for (let at = 0; at < 5; at++) {
      await stage.cluster.advance(400);
      runs[at]?.finish();
      await stage.settle();
    }
    expect([runs.length, stage.requests.filter((each) => /cancelled|stopping/.test(each))]).to.deep.equal([5, []]);
  });

  for (const ending of ["returns", "throws", "returns with keep"])
    it(`ends the wait if it ${ending} before its signal fires`, async () => {
      await stage.queue.addMany(["a", "next"].map((value) => ({ value, group })));
      const { runs, first } = await start(ending.endsWith("keep") ? { keep: "1h" } : {});
      await stage.queue.cancel(first.job.id);
      if (ending === "throws") first.fail(new Error("down"));
      else first.finish();
      await stage.settle();
      expect([valuesOf(runs), await stoppingKeys()]).to.deep.equal([["a", "next"], []]);
    });

  it("still counts after its timeout", async () => {
    await stage.queue.addMany(["a", "next"].map((value) => ({ value, group })));
    const { runs, first } = await start({ timeout: "2s" });
    await stage.queue.cancel(first.job.id);
    await stage.cluster.advance("4500ms");
    expect(valuesOf(runs)).to.deep.equal(["a"]);
    first.finish();
    await stage.settle();
    expect(valuesOf(runs)).to.deep.equal(["a", "next"]);
  });

  it("holds back later items of its idle group or line, but no others, nor one with its id", async () => {
    await stage.queue.add("a", { id: "a", group });
    await stage.queue.add("b", { id: "b", orderingKey: "k" });
    const { runs } = await start({ concurrency: 8 });
    await Promise.all(["a", "b"].map((id) => stage.queue.cancel(id)));
    await stage.queue.addMany(itemsOf(1_100, { group, delay: "1s" }));
    await stage.queue.add("line", { orderingKey: "k" });
    await stage.queue.add("other", { group: { ...group, id: "h" }, delay: "2s" });
    await stage.queue.add("again", { id: "a" });
    await stage.cluster.advance("3s");
    expect(valuesOf(runs)).to.deep.equal(["a", "b", "again", "other"]);
    for (const { finish } of runs) finish();
    await stage.settle();
    expect(valuesOf(runs).slice(4)).to.have.members([0, "line"]);
  });

  it("uses only one of its group's places", async () => {
    await stage.queue.addMany(itemsOf(3, { group: { id: "g", concurrency: 2 } }));
    const { runs, first } = await start();
    await stage.queue.cancel(first.job.id);
    await stage.cluster.advance("1s");
    expect(valuesOf(runs)).to.deep.equal([0, 1]);
    await runs[1]?.job.done();
    await stage.cluster.advance("1s");
    expect(valuesOf(runs)).to.deep.equal([0, 1, 2]);
  });

  it("holds back the finally of a cancelled batch until the last job has stopped, also on a full disk", async () => {
    await stage.queue.addBatch("b", itemsOf(2), { finally: { queue: stage.queue, value: "end" } });
    const { runs } = await start();
    stage.setFreeSpace("scarce");
    await stage.queue.cancelBatch("b");
    await stage.cluster.advance("1s");
    runs[0]?.finish();
    await stage.cluster.advance("2s");
    expect(valuesOf(runs)).to.deep.equal([0, 1]);
    runs[1]?.finish();
    await stage.settle();
    expect(valuesOf(runs)).to.deep.equal([0, 1, "end"]);
  });
});
