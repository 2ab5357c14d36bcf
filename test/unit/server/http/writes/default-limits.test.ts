import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { Operation, OperationResult } from "../../../../../src/client/api/transaction.ts";
import { BalsaClient } from "../../../../../src/client/balsa-client.ts";
import { machineLimits } from "../../../../../src/kv/limits.ts";
import { resultToWire } from "../../../../../src/kv/result.ts";
import { rangeLimitDefault } from "../../../../../src/kv/transaction.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";
import { failureOf } from "../../../../support/until.ts";

describe("http: a transaction's ranges without a limit", function () {
  this.timeout(60_000);
  const range = { range: { prefix: "out/" } };
  const deletion = { delete: { prefix: "out/" } };
  const put = { put: { key: "other", value: "" } };
  let node: FakeNode;
  let client: BalsaClient;
  let filled: number;

  beforeEach(async () => {
    node = await FakeNode.start();
    client = new BalsaClient({ endpoints: [`http://127.0.0.1:${node.port}`], timeoutMs: 50_000 });
    filled = 0;
  });

  afterEach(async () => {
    client.close();
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  async function fill(count: number): Promise<void> {
    await client.putAll(Object.fromEntries(Array.from({ length: count }, () => [`out/${100_000 + filled++}`, ""])));
  }

  /** The size of each range, with a `+` if it has `more`. */
  function sizesIn(results: readonly OperationResult[] | null): string[] {
    return (results ?? []).flatMap((result) => {
      if ("txn" in result) return sizesIn(result.txn.results);
      return "range" in result ? [`${result.range.items.length}${result.range.more === true ? "+" : ""}`] : [];
    });
  }

  const sizesOf = async (...then: Operation[]) => sizesIn((await client.txn({ then })).results);

  it("have `more` exactly if they are cut, in reads and writes", async () => {
    await fill(1000);
    expect([await sizesOf(range), await sizesOf(range, put)]).to.eql([["1000"], ["1000"]]);
    expect(await sizesOf(range, { put: { key: "out/z", value: "" } }, range)).to.eql(["1000", "1000+"]);
    const explicit = { range: { prefix: "out/", limit: 1000 } };
    const absent = { key: "none", target: "version", op: ">", operand: 0 } as const;
    const nested = { txn: { if: [absent], then: [explicit], else: [range] } };
    expect(await sizesOf(explicit, nested)).to.eql(["1000", "1000+"]);
    expect(await sizesOf(range, { delete: { key: "out/z" } }, range)).to.eql(["1000+", "1000"]);
  });

  it("may together return as many keys as a response holds", async () => {
    await fill(1001);
    expect(await sizesOf(put, ...Array(10).fill(range))).to.eql(Array(10).fill("1000+"));
  });

  const drains: Record<string, [Operation[], string]> = {
    "the same prefix": [[range, deletion], "1500"],
    "a part of it": [[range, { delete: { start: "out/1014", end: "out/2" } }], "1500"],
    "in a nested transaction": [[range, { txn: { then: [deletion] } }], "1500"],
    "after a nested transaction": [[{ txn: { then: [range] } }, deletion], "1500"],
    "another prefix": [[range, { delete: { prefix: "in/" } }], "1000+"],
    "in the other branch": [[{ txn: { then: [range], else: [deletion] } }], "1000+"],
    "before the range": [[{ delete: { prefix: "out/1000" } }, range], "1000+"],
    "after an explicit limit": [[{ range: { prefix: "out/", limit: 1000 } }, deletion], "1000"],
  };
  for (const [what, [operations, size]] of Object.entries(drains)) {
    it(`return ${size} of 1500 keys beside a deletion: ${what}`, async () => {
      await fill(1500);
      expect(await sizesOf(...operations)).to.eql([size]);
    });
  }

  it("delete nothing if the response cannot hold all keys", async () => {
    await fill(10_000);
    await fill(1);
    expect(await failureOf(sizesOf(range, deletion))).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    await client.delete("out/100000");
    expect(await sizesOf(range, deletion)).to.eql(["10000"]);
  });

  it("delete nothing if they are too large, however few keys the deletion has", async () => {
    await fill(10_000);
    await fill(1001);
    const between = (first: number, end: number) => ({
      delete: { start: `out/${100_000 + first}`, end: `out/${100_000 + end}` },
    });
    for (const count of [1, 1000, 1001])
      expect(await failureOf(sizesOf(range, between(0, count)))).to.include({
        code: "BAD_REQUEST",
        outcome: "not-applied",
      });
    expect(await client.count(range.range)).to.equal(11_001);
    // The first deletion makes the range fit.
    expect(await sizesOf(between(5000, 6001), range, between(1000, 1003))).to.eql(["10000"]);
  });

  it("are too large to be stored for a retry when they are cut, so the state never has that mark", () => {
    const item = { key: Buffer.from("a"), value: null, createRevision: 1, modRevision: 1, version: 1, leaseId: 0 };
    const results = [{ kind: "range", items: Array(rangeLimitDefault).fill(item) }] as const;
    // Each CBOR item takes at least a byte.
    const bytesMin = resultToWire({ kind: "txn", succeeded: true, results }).flat(9).length;
    expect(bytesMin).to.be.above(machineLimits.sessionResultBytesMax);
  });
});
