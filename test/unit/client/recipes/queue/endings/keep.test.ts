/**
 * @module
 * A worker with `keep` takes its next item without waiting for the transaction that ends the last one.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { queueStage } from "../../../../../support/client/queue-stage.ts";

const isEnding = (request: string): boolean => request.startsWith("POST /txn") && request.includes("/q/done/");

describe("the next take of a worker with keep", () => {
  const stage = queueStage();
  const takes = (): number => stage.requests.filter((request) => request.startsWith("POST /queue/take")).length;

  for (const options of [{}, { orderingKey: "line" }, { group: { id: "g", concurrency: 1 } }]) {
    const start = async () => {
      await stage.queue.addMany([0, 1, 2].map((value) => ({ value, ...options })));
      const { runs } = stage.hold({ keep: "1h", globalConcurrency: 1 });
      await stage.settle();
      stage.requests.length = 0;
      const finish = async (at: number): Promise<unknown[]> => {
        runs[at]?.finish();
        await stage.settle();
        return runs.map(({ value }) => value);
      };
      return finish;
    };

    it(`fills the slot before the ending has its response, and only once, with ${JSON.stringify(options)}`, async () => {
      const finish = await start();
      const respond = stage.holdNextResponse("POST /txn");
      expect(await finish(0)).to.deep.equal([0, 1]);
      respond();
      await stage.settle();
      expect(takes()).to.equal(1);
      expect(await stage.queue.counts()).to.deep.equal({ waiting: 1, running: 1, dead: 0 });
      await finish(1);
      await finish(2);
      expect(await stage.queue.count("done")).to.equal(3);
    });

    it(`starts nothing and is not repeated while the ending is lost, with ${JSON.stringify(options)}`, async () => {
      const finish = await start();
      stage.losesRequest = isEnding;
      expect(await finish(0)).to.deep.equal([0]);
      await stage.cluster.advance("2s");
      expect(takes()).to.equal(1);
      expect(await stage.queue.counts()).to.deep.equal({ waiting: 2, running: 1, dead: 0 });
      stage.losesRequest = () => false;
      await stage.cluster.advance("5s");
      expect(await finish(1)).to.deep.equal([0, 1, 2]);
      await finish(2);
      expect(await stage.queue.count("done")).to.equal(3);
    });
  }

  it("does not run an item again if the ending overtakes the response that returns it", async () => {
    await stage.queue.addMany([{ value: 0 }, { value: 1 }]);
    const { runs } = stage.hold({ keep: "1h" });
    await stage.settle();
    const respond = stage.holdNextResponse("POST /queue/take");
    stage.losesRequest = isEnding;
    runs[0]?.finish();
    await stage.settle();
    stage.losesRequest = () => false;
    await stage.cluster.advance("2s");
    expect(await stage.queue.count("done")).to.equal(1);
    respond();
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal([0, 1]);
    runs[1]?.finish();
  });
});
