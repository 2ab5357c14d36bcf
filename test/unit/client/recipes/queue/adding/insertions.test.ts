import { expect } from "chai";
import { describe, it } from "mocha";
import { inGroup } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";

describe("the transactions of addMany", () => {
  const stage = queueStage();
  const widest = (at: number) => ({ value: at, id: `${at}`, delay: "1h", uniqueFor: "1h", ...inGroup("a", 1) });
  const transactions = (): number => stage.requests.filter((request) => request.startsWith("POST /txn")).length;

  it("are as wide as a node allows", async () => {
    await stage.queue.addMany(Array.from({ length: 2 * 128 }, (_, at) => widest(at)));
    expect([transactions(), await stage.queue.count("delayed")]).to.deep.equal([2, 256]);
  });

  it("give way to putAll for many plain items, which keep their order and count once after a lost response", async () => {
    const values = Array.from({ length: 600 }, (_, at) => at);
    let losses = 1;
    stage.losesResponse = (request) => request.startsWith("POST /key") && losses-- > 0;
    const adding = stage.queue.addMany(values.map((value) => ({ value })));
    await stage.cluster.advance("5s");
    const added = await adding;
    expect(losses).to.be.below(0);
    const listed = [];
    for await (const { id, value } of stage.queue.list("waiting")) listed.push({ id, value, added: true });
    expect(listed).to.deep.equal(added.map((item, value) => ({ ...item, value })));
  });

  it("remain for many items that join a line", async () => {
    await stage.queue.add(0);
    await stage.queue.addMany(Array.from({ length: 146 }, (_, value) => ({ value, orderingKey: "a" })));
    expect(stage.requests.filter((request) => request.startsWith("POST /key"))).to.deep.equal([]);
    expect(await stage.queue.count("waiting")).to.equal(147);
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
