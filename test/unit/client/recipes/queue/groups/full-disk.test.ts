/**
 * @module
 * Groups' rates, postponed items and the cancellation of a batch, while the disks reject new data.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { addGroup, inGroup } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

describe("groups and batches on a nearly full disk", () => {
  const stage = queueStage();
  const empty = { waiting: 0, running: 0, dead: 0 };

  it("drain at a group's rate", async () => {
    await addGroup(stage, ["a", 3], 5, { group: { id: "a", concurrency: 3, rate: { max: 2, per: "10s" } } });
    stage.setFreeSpace("scarce");
    let starts = 0;
    stage.work(() => (starts += 1), { concurrency: 5 });
    for (const expected of [2, 4, 5]) {
      await stage.cluster.advance("9s");
      expect(starts).to.equal(expected);
    }
    expect([await stage.queue.counts(), stage.errors]).to.deep.equal([empty, []]);
  });

  it("run a postponed item again, without counting its attempt", async () => {
    const items = [inGroup("a", 1), { orderingKey: "k" }, { priority: 5 }].map((each) => ({ value: 1, ...each }));
    await stage.queue.addBatch("may", items);
    stage.setFreeSpace("scarce");
    const postponed = new Set<string>();
    stage.work((_, job) => postponed.has(job.id) || (postponed.add(job.id) && job.postpone("5s")), { attempts: 1 });
    await stage.cluster.advance("6s");
    expect([postponed.size, stage.errors]).to.deep.equal([3, []]);
    expect(await stage.queue.batch("may")).to.include({ done: 3, finished: true });
  });

  it("cancel a batch's waiting and running items, and add its finally", async () => {
    const reports = stage.cluster.client.queue("reports");
    const items = [1, 2, 3, 4].map((value) => ({ value, ...inGroup("a", 2) }));
    await stage.queue.addBatch("may", items, { finally: { queue: reports, value: 0 } });
    stage.hold({ concurrency: 2 });
    await stage.settle();
    stage.setFreeSpace("scarce");
    expect(await stage.queue.cancelBatch("may")).to.equal(4);
    expect([await stage.queue.counts(), await reports.count("waiting")]).to.deep.equal([empty, 1]);
  });

  it("cancel a batch whose adder the full disk has stopped", async () => {
    const items = Array.from({ length: 1000 }, (_, value) => ({ value }));
    stage.losesResponse = (request) => {
      if (request.includes("ticket/")) stage.setFreeSpace("scarce");
      return false;
    };
    expect(await failureOf(stage.queue.addBatch("may", items))).to.include({ code: "STORAGE_FULL" });
    await stage.queue.cancelBatch("may");
    expect(await stage.queue.batch("may")).to.include({ removed: 1000, finished: true });
  });

  it("accept no new batch, even an empty one", async () => {
    stage.setFreeSpace("scarce");
    expect(await failureOf(stage.queue.addBatch("may", []))).to.include({ code: "STORAGE_FULL" });
  });
});
