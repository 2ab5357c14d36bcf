/**
 * @module
 * What `balsa/workflow` needs of a queue. `test/integration/workflow` tests `countsInterruptions` with real restarts.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { pauseWorkerOf } from "../../../../../src/client/recipes/queue/job.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

describe("queue.add with timeoutMs", () => {
  const stage = queueStage();

  it("gives each of the calls that are made together its own time", async () => {
    const client = stage.cluster.connect({ timeoutMs: 5_000 });
    const queue = client.queue("q");
    stage.cluster.disconnect(client);
    const failed: string[] = [];
    const calls = {
      short: { timeoutMs: 1_000 },
      plain: {},
      long: { timeoutMs: 30_000 },
      id: { id: "a", timeoutMs: 40_000 },
    };
    for (const [name, options] of Object.entries(calls)) queue.add(name, options).catch(() => failed.push(name));
    await stage.cluster.advance("2s");
    expect(failed).to.deep.equal(["short"]);
    await stage.cluster.advance("18s");
    stage.cluster.reconnect(client);
    await stage.cluster.advance("9s");
    expect(failed).to.deep.equal(["short", "plain"]);
    expect(await stage.queue.counts()).to.include({ waiting: 2 });
  });

  it("rejects an unusable time, and one beside replace", async () => {
    for (const options of [{ timeoutMs: -1 }, { timeoutMs: Number.NaN }, { timeoutMs: 1_000, id: "a", replace: true }])
      expect(await failureOf(stage.queue.add(1, options))).to.include({ code: "BAD_REQUEST" });
    expect(await stage.queue.counts()).to.include({ waiting: 0 });
  });
});

describe("pauseWorkerOf", () => {
  const stage = queueStage();

  it("keeps the worker from taking items until all pauses have ended, and lets running items end", async () => {
    await stage.queue.add("first");
    const { runs } = stage.hold({ concurrency: 2 });
    await stage.settle();
    const first = runs[0] ?? expect.fail("nothing runs");
    const pauses = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    for (const { promise } of pauses) pauseWorkerOf(first.job, promise);
    await stage.queue.add("second");
    first.finish();
    for (const { resolve } of pauses) {
      await stage.cluster.advance("1m");
      expect(await stage.queue.counts()).to.include({ waiting: 1, running: 0 });
      resolve();
    }
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal(["first", "second"]);
  });
});
