import { expect } from "chai";
import { describe, it } from "mocha";
import type { Change } from "../../../../src/client/api/change.ts";
import { memoryCluster } from "../../../../src/testing/index.ts";

describe("a live watch", () => {
  it("reports what a replay does, and each change only once a stale read sees it", async () => {
    await using cluster = await memoryCluster();
    const [writer, reader] = [cluster.connect(), cluster.connect()];
    const collect = async (watch: AsyncIterable<Change>): Promise<Change[]> => {
      const changes: Change[] = [];
      for await (const change of watch) {
        if (Buffer.from(change.key).toString() === "end") break;
        changes.push(change);
        expect((await reader.get("first", { level: "stale" }))?.revision).to.be.at.least(change.revision);
      }
      return changes;
    };
    const { revision: since } = await writer.put("first", "");
    const watch = reader.watch({ prefix: "" }, { previous: true });
    await watch.started;
    const live = collect(watch);

    // The history omits values of the second size, and the store reports none of the last two.
    for (const size of [1, 300, 20_000, 70_000, 1]) await writer.put("sized", "x".repeat(size));
    await writer.put("leased", "1", { ttl: "5s" });
    await writer.put("expiring", "1", { expires: "5s" });
    await Promise.all([1, 2, 3].map((by) => writer.increment("count", by)));
    await writer.txn({ then: [{ put: { key: "a", value: "1" } }, { delete: { key: "count" } }] });
    await writer.put("count", "again");
    await writer.putAll(Object.fromEntries(Array.from({ length: 20 }, (_, at) => [`many/${at}`, "x".repeat(4000)])));
    await writer.deleteRange({ prefix: "many/1" });
    await cluster.advance("10s");
    await writer.put("end", "");

    expect(await live).to.have.length(46);
    expect(await live).to.deep.equal(await collect(reader.watch({ prefix: "" }, { previous: true, since })));
  });
});
