/**
 * @module
 * `tx.list`, and the compare of a range on which its commit rests.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type KeyRange, type OpenTransaction, textOf } from "../../../../src/client/index.ts";
import { failureOf } from "../../../support/until.ts";
import { gate, useStage } from "./support.ts";

const range = { prefix: "r/" };

async function pairsIn(tx: OpenTransaction, listed: KeyRange = range): Promise<string[]> {
  return (await tx.list(listed)).map(({ key, value }) => `${textOf(key)}=${textOf(value)}`);
}

function keysOf(prefix: string, length: number): Record<string, string> {
  return Object.fromEntries(Array.from({ length }, (_, at) => [prefix + at, ""]));
}

describe("tx.list", () => {
  const stage = useStage();

  it("returns the keys in order, with the writes before the call, as copies", async () => {
    await stage.other.putAll({ r: "0", "r/b": "0", "r/d": "0", "r/e": "0", r0: "0" });
    const seen = await stage.client.transact(async (tx) => {
      for (const key of ["r/d", "r/a", "s"]) tx.put(key, "1");
      tx.delete("r/e");
      for (const { key, value } of await tx.list(range)) for (const bytes of [key, value]) bytes.fill(0x78);
      const listed = pairsIn(tx);
      tx.put("r/c", "2");
      return [await listed, await pairsIn(tx, { start: "r/b", end: "r/d" })];
    });
    expect(seen).to.deep.equal([
      ["r/a=1", "r/b=0", "r/d=1"],
      ["r/b=0", "r/c=2"],
    ]);
  });

  const changes: Record<string, readonly [runs: number, change: () => Promise<unknown>]> = {
    "an insertion": [2, () => stage.other.put("r/c", "")],
    "a put of the same value": [2, () => stage.other.put("r/a", "")],
    "a deletion": [2, () => stage.other.delete("r/a")],
    "a deletion and an insertion": [2, async () => [await stage.other.delete("r/a"), await stage.other.put("r/c", "")]],
    "an expiry": [2, () => stage.cluster.advance("10s")],
    "keys next to the range": [1, () => stage.other.putAll({ r: "", r0: "" })],
    "a key that came and went": [1, async () => [await stage.other.put("r/c", ""), await stage.other.delete("r/c")]],
  };
  for (const [what, [expected, change]] of Object.entries(changes))
    it(`runs ${expected === 1 ? "once" : "again"} after ${what}`, async () => {
      await stage.other.put("r/a", "");
      await stage.other.put("r/b", "", { expires: "10s" });
      let runs = 0;
      await stage.client.transact(async (tx) => {
        await tx.list(range);
        if (++runs === 1) await change();
        tx.putJson("runs", runs);
      });
      expect(await stage.other.getJson("runs")).to.equal(expected);
    });

  it("shares one revision with the other reads, whichever comes first", async () => {
    const reads = [(tx: OpenTransaction) => pairsIn(tx), (tx: OpenTransaction) => tx.getText("a")] as const;
    for (const [first, second] of [reads, [reads[1], reads[0]]] as const) {
      await stage.other.putAll({ a: "0", "r/a": "0" });
      const seen = await stage.client.transact(async (tx) => {
        const found = await first(tx);
        await stage.other.putAll({ a: "1", "r/a": "1" });
        return [found, await second(tx), await pairsIn(tx, { start: "r" }), await tx.getText("r/a")];
      });
      expect(seen.flat()).to.have.members(["0", "0", "r/a=0", "r/a=0"]);
    }
  });

  it("takes 1000 keys, each of which the run may read and write, and rejects more", async () => {
    const { client } = stage;
    await client.putAll(keysOf("r/", 1000));
    await client.transact(async (tx) => {
      for (const { key } of await tx.list(range)) tx.put(key, `${await tx.getText(key)}1`, { keepExpiry: true });
    });
    expect(await client.getText("r/999")).to.equal("1");
    const own = await failureOf(
      client.transact((tx) => {
        tx.put("r/more", "");
        return tx.list(range);
      }),
    );
    await client.put("r/more", "");
    for (const error of [own, await failureOf(client.transact((tx) => tx.list(range)))]) {
      expect(error).to.include({ code: "BAD_REQUEST" });
      expect(String(error)).to.contain('tx.list({ prefix: "r/" }): the range has more than 1000 keys');
    }
  });

  it("lists large values, which need several pages", async () => {
    for (let at = 0; at < 20; at++) await stage.other.put(`r/${at}`, "v".repeat(1_000_000));
    expect(await stage.client.transact(async (tx) => (await tx.list(range)).length)).to.equal(20);
  });

  it("rejects a string, options, and a nested write to the range", async () => {
    const { client, other } = stage;
    const list = (...given: unknown[]): Promise<unknown> =>
      client.transact((tx) => (tx.list as (...all: unknown[]) => Promise<unknown>)(...given));
    const nested = client.transact(async (tx) => {
      tx.putJson("keys", (await tx.list(range)).length);
      await client.transact((inner) => inner.put("r/a", ""));
    });
    const calls = [list("r/"), list({ ...range, limit: 1 }), list(range, { limit: 1 }), nested];
    for (const error of await Promise.all(calls.map(failureOf))) expect(error).to.include({ code: "BAD_REQUEST" });
    expect(await other.get("keys")).to.equal(undefined);
  });

  it("lets fifty callers take turns on a range, and admits as many keys as they allow", async () => {
    let runs = 0;
    const calls = Array.from({ length: 50 }, (_, at) =>
      stage.client.transact(async (tx) => {
        runs++;
        if ((await tx.list(range)).length < 40) tx.put(`r/${at}`, "");
      }),
    );
    await Promise.all(calls);
    expect(await stage.other.count(range)).to.equal(40);
    expect(runs).to.be.below(100);
  });

  it("delays only the calls on a range whose compare has failed, and names it in a timeout", async () => {
    const { client, other, cluster } = stage;
    const [repeated, resumed] = [gate(), gate()];
    let runs = 0;
    const slow = client.transact(async (tx) => {
      await Promise.all([tx.list({ prefix: "calm/" }), tx.list(range)]);
      tx.put("a", "");
      if (++runs === 1) {
        await other.put("r/a", "");
        return;
      }
      repeated.open();
      await resumed.opened;
    });
    await repeated.opened;
    const impatient = failureOf(client.transact((tx) => tx.list({ start: "r/", end: "r0" }), { timeoutMs: 1_000 }));
    await client.transact((tx) => tx.list({ prefix: "calm/" }));
    await cluster.advance("1s");
    expect(String(await impatient)).to.contain('the contended range is { start: "r/", end: "r0" }');
    resumed.open();
    await slow;
  });
});

describe("the compare of a range", () => {
  const stage = useStage();

  it("agrees with a listing, in reads and writes, and sees the earlier operations", async () => {
    const { client } = stage;
    await client.putAll({ "r/a": "", "r/b": "" });
    const { items, revision } = await client.listPage(range);
    const same = { range, count: items.length, modRevisionMax: revision };
    const compares = [same, { ...same, count: 1 }, { ...same, count: 3 }, { ...same, modRevisionMax: 0 }];
    for (const then of [[], [{ put: { key: "a", value: "" } }]]) {
      const results = await Promise.all(compares.map((compare) => client.txn({ if: [compare], then })));
      expect(results.map(({ succeeded }) => succeeded)).to.deep.equal([true, false, false, false]);
    }
    const { results } = await client.txn({
      then: [{ delete: { key: "r/a" } }, { txn: { if: [{ ...same, count: 1 }] } }],
    });
    expect(results?.[1]).to.deep.equal({ txn: { succeeded: true, results: [] } });
  });

  it("does not let a key that the listing has left out take the place of a deleted one", async () => {
    const { client } = stage;
    const expiredBy = Number(stage.cluster.now) + 5_000;
    await client.put("r/a", "");
    const { revision } = await client.put("r/b", "", { expires: new Date(expiredBy) });
    const compares = [{ range, count: 1, modRevisionMax: revision, expiredBy }];
    expect(await client.txn({ if: compares })).to.include({ succeeded: true });
    await client.delete("r/a");
    for (const then of [[], [{ put: { key: "a", value: "" } }]])
      expect(await client.txn({ if: compares, then })).to.include({ succeeded: false });
  });

  it("is rejected above 10 000 keys in all branches, and without its numbers", async () => {
    const { client } = stage;
    const half = { range, count: 5_000, modRevisionMax: 0 };
    const ofCount = (count: number) => client.txn({ if: [half], else: [{ txn: { if: [{ ...half, count }] } }] });
    expect(await ofCount(5_000)).to.include({ succeeded: false });
    expect(String(await failureOf(ofCount(5_001)))).to.contain("compares ranges of more than 10000 keys");
    expect(String(await failureOf(ofCount(-1)))).to.contain("else[0].txn.if[0].count is -1");
    const incomplete = client.txnJson(JSON.stringify({ if: [{ range, count: 0 }] }));
    expect(String(await failureOf(incomplete))).to.contain("if[0] has no modRevisionMax");
  });
});
