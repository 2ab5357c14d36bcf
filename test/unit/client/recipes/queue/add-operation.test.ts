import { expect } from "chai";
import { describe, it } from "mocha";
import { addOperation, type Operation } from "../../../../../src/client/index.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

describe("addOperation", () => {
  const stage = queueStage();
  const commit = (...then: Operation[]) => stage.cluster.client.txn({ then });

  async function drain(): Promise<unknown[]> {
    const ran: unknown[] = [];
    stage.work((value) => void ran.push(value), { concurrency: 4 });
    await stage.settle();
    return ran;
  }

  it("sends nothing, and adds the items of the branch that commits, in order", async () => {
    const operationsOf = (...values: number[]) =>
      values.map((value) => addOperation(stage.queue, value, { orderingKey: "a" }));
    const branches = { then: operationsOf(1), else: operationsOf(2, 3, 4).reverse() };
    expect(stage.requests).to.deep.equal([]);
    await stage.cluster.client.txn({ if: [{ key: "k", target: "version", op: ">", operand: 0 }], ...branches });
    expect(await drain()).to.deep.equal([4, 3, 2]);
  });

  for (const orderingKey of [undefined, "a"]) {
    it(`adds a generated id once, with the ordering key ${orderingKey}`, async () => {
      const operation = addOperation(stage.queue, 1, { orderingKey });
      expect(await failureOf(commit(operation, operation))).to.include({ code: "BAD_REQUEST" });
      await commit(operation);
      await commit(operation);
      expect(await drain()).to.deep.equal([1]);
    });
  }

  it("fixes the due time at the call, and fits 128 times into a transaction", async () => {
    const operations = Array.from({ length: 128 }, (_, at) =>
      addOperation(stage.queue, 1, { id: `${at}`, uniqueFor: "1h", delay: "1m", priority: 1 }),
    );
    await stage.cluster.advance("50s");
    await commit(...operations);
    const ran = await drain();
    expect(ran).to.have.length(0);
    await stage.cluster.advance("10s");
    expect(ran).to.have.length(128);
  });

  it("lets done add to its own line, but not its own id", async () => {
    await commit(addOperation(stage.queue, 1, { id: "first", orderingKey: "a" }));
    const { runs } = stage.hold({ concurrency: 4 });
    await stage.settle();
    const { job } = runs[0] ?? expect.fail("nothing has run");
    const own = addOperation(stage.queue, 0, { id: job.id });
    expect(await failureOf(job.done([own]))).to.include({ code: "BAD_REQUEST" });
    await job.done([2, 3].map((value) => addOperation(stage.queue, value, { orderingKey: "a" })));
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal([1, 2]);
  });

  it("rejects the options that replace, and anything but a queue", () => {
    for (const options of [{ id: "x", replace: true }, { jobKey: "x" }, { singletonKey: "x" }])
      expect(() => addOperation(stage.queue, 1, options)).to.throw(/cannot replace/);
    for (const queue of ["q", undefined, {}]) expect(() => addOperation(queue as never, 1)).to.throw(/client\.queue/);
  });
});
