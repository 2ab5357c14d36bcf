import { expect } from "chai";
import { describe, it } from "mocha";
import { inGroup } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";

describe("the transactions of addMany", () => {
  const stage = queueStage();
  const widest = (at: number) => ({ value: at, id: `${at}`, delay: "1h", uniqueFor: "1h", ...inGroup("a", 1) });
  const transactions = (): number => stage.requests.filter((request) => request.startsWith("POST /txn")).length;

  it("are narrow until a response has named the cluster's version, and then as wide as it allows", async () => {
    await stage.queue.addMany(Array.from({ length: 16 + 2 * 128 }, (_, at) => widest(at)));
    expect([transactions(), await stage.queue.count("delayed")]).to.deep.equal([3, 272]);
  });

  it("count the size of keys and records, and not only that of values", async () => {
    const queue = stage.cluster.client.queue("q".repeat(2_000));
    await queue.add(0);
    await queue.addMany(Array.from({ length: 146 }, (_, at) => ({ value: at, id: `${at}`, orderingKey: "a" })));
    expect(await queue.count("waiting")).to.equal(147);
  });

  it("tell which items are new after a lost response", async () => {
    await stage.queue.addMany([widest(7), widest(8)]);
    await stage.queue.remove("8");
    let losses = 1;
    stage.losesResponse = (request) => request.startsWith("POST /txn") && losses-- > 0;
    const adding = stage.queue.addMany(Array.from({ length: 128 }, (_, at) => widest(at)));
    await stage.cluster.advance("5s");
    expect((await adding).filter(({ added }) => !added).map(({ id }) => id)).to.deep.equal(["7", "8"]);
  });
});
