import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type BalsaClient, type HistoryOptions, historyOf, type PastChange } from "../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { failureOf } from "../../support/until.ts";

async function changesOf(client: BalsaClient, options: HistoryOptions): Promise<PastChange[]> {
  return await Array.fromAsync(historyOf(client, options));
}

describe("historyOf", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;

  beforeEach(async () => {
    cluster = await memoryCluster();
    client = cluster.client;
  });

  afterEach(() => cluster.close());

  it("continues over pages up to its limit, and fails if the rest is compacted meanwhile", async () => {
    for (let at = 0; at < 130; at++) await client.increment("a");
    const revisions = (await changesOf(client, { key: "a" })).map(({ revision }) => revision);
    expect(revisions).to.deep.equal(Array.from({ length: 130 }, (_, at) => 130 - at));
    for (const limit of [1, 100, 101]) expect(await changesOf(client, { key: "a", limit })).to.have.length(limit);
    const changes = historyOf(client, { key: "a" });
    for (let at = 0; at < 100; at++) await changes.next();
    await client.compact(10);
    expect(await failureOf(changes.next())).to.include({ code: "COMPACTED" });
  });

  it("gives each change its age, also while nothing is written", async () => {
    await client.put("a", "1");
    await cluster.advance("2m");
    await client.delete("a");
    await cluster.advance("1m");
    const ages = (await changesOf(client, { key: "a" })).map(({ ageMs }) => ageMs);
    expect(ages).to.deep.equal([60_000, 180_000]);
  });

  it("needs read permission for the key", async () => {
    await client.putAll({ "a/1": "1", "b/1": "1" });
    const narrow = cluster.connect({
      token: (await client.tokens.create("narrow", { read: ["a/"], write: ["b/"] })).token,
    });
    expect(await changesOf(narrow, { key: "a/1" })).to.have.length(1);
    expect(await failureOf(changesOf(narrow, { key: "b/1" }))).to.include({ code: "FORBIDDEN" });
  });

  it("rejects bad arguments", async () => {
    const options = [
      "a",
      undefined,
      {},
      { key: "" },
      { prefix: "a" },
      { key: "a", limit: 0 },
      { key: "a", level: "x" },
    ];
    const calls = [...options.map((each) => [client, each]), [{}, { key: "a" }], [client, { key: "a" }, { limit: 1 }]];
    for (const given of calls) {
      const error = await failureOf(historyOf(...(given as Parameters<typeof historyOf>)).next());
      expect(error).to.include({ code: "BAD_REQUEST" });
      expect(String(error)).to.contain("historyOf");
    }
  });
});
