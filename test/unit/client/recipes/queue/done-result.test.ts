/**
 * @module
 * The option `result` of `job.done`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

describe("job.done with a result", () => {
  const stage = queueStage();
  const receipt = { put: { key: "receipt", value: "" } };

  it("stores it in the same commit, in place of what run returns", async () => {
    await stage.queue.add(1, { id: "a" });
    stage.work((_, job) => job.done([receipt], { result: { sum: 3 } }).then(() => "later"), { keep: "1h" });
    expect(await stage.queue.finished("a")).to.deep.equal({ sum: 3 });
    const { client } = stage.cluster;
    const [written, done] = await Promise.all(["receipt", "balsa/queue/q/done/a"].map((key) => client.getItem(key)));
    expect(written?.modRevision).to.equal(done?.modRevision);
  });

  it("ignores it in a worker without keep", async () => {
    await stage.queue.add(1, { id: "a" });
    stage.work((_, job) => job.done([receipt], { result: 1n }));
    await stage.settle();
    expect([await stage.queue.get("a"), stage.errors]).to.deep.equal([undefined, []]);
  });

  it("commits nothing for an unusable result or option, and can be called again", async () => {
    await stage.queue.add(1, { id: "a" });
    const { runs } = stage.hold({ keep: "1h" });
    await stage.settle();
    const { job, finish } = runs[0] ?? expect.fail("nothing has run");
    for (const options of [{ result: 1n }, { result: "x".repeat(2 ** 20) }, { reslut: 1 }, "sent"])
      expect(await failureOf(job.done([receipt], options as never))).to.include({ outcome: "not-applied" });
    expect(await stage.cluster.client.getItem("receipt")).to.equal(undefined);
    await job.done(undefined, { result: null });
    finish();
    expect(await stage.queue.finished("a")).to.equal(null);
  });
});
