/**
 * @module
 * The requests by which a queue counts and reads many items.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { queueStage } from "../../../../../support/client/queue-stage.ts";

describe("the requests of a work queue", () => {
  const stage = queueStage();
  const add = (count: number, options = {}) =>
    stage.queue.addMany(Array.from({ length: count }, (_, value) => ({ value, ...options })));

  it("count delayed items at the node, and no others", async () => {
    await add(150, { delay: "1h" });
    await add(2, { delay: "1s", priority: -1 });
    await add(3, { orderingKey: "line" });
    await add(4, { priority: -1 });
    const name = `${String(stage.cluster.now.getTime() + 86_400_000).padStart(15, "0")}-00000001-${"a".repeat(24)}`;
    await stage.cluster.client.putJson(`balsa/queue/q/index/waiting/${name}`, { id: name, attempts: 0 });
    stage.requests.length = 0;
    expect(await stage.queue.count("delayed")).to.equal(152);
    expect(stage.requests.map((request) => request.split("?")[0])).to.deep.equal(["GET /count", "GET /count"]);
    await stage.cluster.advance("1s");
    expect(await stage.queue.count("delayed")).to.equal(150);
  });

  it("get all counts at once, with a token for their folders", async () => {
    await add(7);
    const { runs } = stage.hold({ concurrency: 2, attempts: 1 });
    await stage.settle();
    runs[0]?.fail(new Error("no"));
    await stage.settle();
    const read = ["running/", "held/", "index/waiting/", "plan/", "dead/"].map((each) => `balsa/queue/q/${each}`);
    const { token } = await stage.cluster.client.tokens.create("counter", { read });
    const queue = stage.cluster.connect({ token }).queue("q");
    stage.requests.length = 0;
    expect(await queue.counts()).to.deep.equal({ waiting: 4, running: 2, dead: 1 });
    expect(stage.requests).to.have.length(1);
  });

  async function readsOfListing(count: number): Promise<number> {
    stage.requests.length = 0;
    const ids = new Set<string>();
    for await (const { id } of stage.queue.list("waiting")) ids.add(id);
    expect(ids.size).to.equal(count);
    return stage.requests.filter((request) => request.startsWith("POST /txn")).length;
  }

  it("list small values in wide transactions, after a narrow one for each page", async () => {
    await add(128 + 512);
    expect(await readsOfListing(128 + 512)).to.equal(2 + 5);
  });

  it("list large values in narrow transactions", async () => {
    await add(128, { value: "x".repeat(4096) });
    // The first one also looks for tickets, and so has room for 31 items instead of 32.
    expect(await readsOfListing(128)).to.equal(5);
  });
});
