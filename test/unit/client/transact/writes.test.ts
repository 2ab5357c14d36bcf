/**
 * @module
 * What `transact` writes, and what it rejects.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type OpenTransaction, textOf } from "../../../../src/client/index.ts";
import { expectGuards } from "../../../support/client/extra-arguments.ts";
import { failureOf } from "../../../support/until.ts";
import { useStage } from "./support.ts";

describe("the writes of transact", () => {
  const stage = useStage();

  it("share one revision, and the call resolves with the result of run", async () => {
    const { client } = stage;
    const { revision } = await client.put("old", "1");
    const result = await client.transact(({ put, putJson, delete: remove }) => {
      put("a", "1");
      putJson("b", new Set([2]));
      remove("old");
      return "done";
    });
    const { items } = await client.listPage({ prefix: "" });
    expect([result, client.revision]).to.deep.equal(["done", revision + 1]);
    expect(items.map(({ key, value }) => `${textOf(key)}=${textOf(value)}`)).to.deep.equal(["a=1", "b=[2]"]);
  });

  it("are seen by its later reads, and the last one of a key wins", async () => {
    const { client } = stage;
    await client.putAll({ a: "0", b: "0" });
    const seen = await client.transact((tx) => {
      const before = tx.getText("a");
      tx.put("a", "1");
      const between = tx.get("a");
      tx.putJson(new TextEncoder().encode("a"), 2);
      tx.put("b", "1");
      tx.delete("b");
      return Promise.all([before, between, tx.getJson("a"), tx.get("b")]);
    });
    expect(seen).to.deep.equal(["0", { value: Uint8Array.of(49) }, 2, undefined]);
    expect([await client.getText("a"), await client.getText("b")]).to.deep.equal(["2", undefined]);
  });

  it("do not change with the program's buffers", async () => {
    await stage.client.transact(async (tx) => {
      const buffer = Buffer.from("a");
      tx.put(buffer, buffer);
      buffer.fill("b");
      (await tx.get("a"))?.value.fill(0);
    });
    expect(await stage.client.getText("a")).to.equal("a");
  });

  it("are not sent if run throws, and its error is passed on unchanged", async () => {
    const { client } = stage;
    const error = await failureOf(client.put("", ""));
    const call = client.transact((tx) => {
      tx.put("a", "1");
      tx.add(client.queue("mails"), 1);
      throw error;
    });
    expect(await failureOf(call)).to.equal(error);
    expect(await client.count({ prefix: "" })).to.equal(0);
  });

  it("add items, of which the first with an id counts in each queue", async () => {
    const { client } = stage;
    await client.transact((tx) => {
      for (const value of [1, 2]) {
        tx.add(client.queue("a"), value, { id: "same" });
        tx.add(client.queue("b"), value * 10, { id: "same", delay: "1h" });
        tx.add(client.queue("c"), value, { orderingKey: "line" });
      }
    });
    expect(await client.queue("a").get("same")).to.include({ value: 1 });
    expect(await client.queue("b").get("same")).to.include({ value: 10 });
    expect([await client.queue("b").count("delayed"), await client.queue("c").count("waiting")]).to.deep.equal([1, 2]);
  });
});

describe("the lifetime of a key that transact puts", () => {
  const stage = useStage();

  it("is its expires or lease, and otherwise unlimited", async () => {
    const { client } = stage;
    const { id } = await client.leases.grant("1h");
    await client.put("plain", "0", { expires: "1m" });
    await client.transact((tx) => {
      tx.put("dated", "1", { expires: "10m" });
      tx.putJson("leased", 1, { lease: id });
      tx.put("plain", "1");
    });
    expect((await client.getItem("dated"))?.expires).to.deep.equal(new Date("2030-01-01T00:10Z"));
    expect(await client.getItem("leased")).to.include({ lease: id });
    expect(await client.getItem("plain")).not.to.have.property("expires");
  });

  it("is kept by keepExpiry, from the store or from an earlier write of the run", async () => {
    const { client } = stage;
    const { lease } = await client.put("leased", "0", { ttl: "1h" });
    for (const key of ["dated", "rewritten", "deleted"]) await client.put(key, "0", { expires: "10m" });
    const keys = ["leased", "dated", "rewritten", "deleted", "new"];
    await client.transact((tx) => {
      tx.put("rewritten", "1", { expires: "20m" });
      tx.delete("deleted");
      for (const key of [...keys, ...keys]) tx.put(key, "2", { keepExpiry: true });
    });
    const items = await Promise.all(keys.map((key) => client.getItem(key)));
    const lifetimes = items.map((item) => item?.expires?.getUTCMinutes() ?? item?.lease);
    expect(lifetimes).to.deep.equal([lease, 10, 20, null, null]);
  });

  it("is the current one, if another client changes it before keepExpiry commits", async () => {
    const { client, other } = stage;
    await client.put("a", "0", { expires: "10m" });
    let runs = 0;
    await client.transact(async (tx) => {
      await tx.get("first");
      if (++runs === 1) await other.put("a", "1", { expires: "20m" });
      tx.put("a", "2", { keepExpiry: true });
    });
    expect([runs, (await client.getItem("a"))?.expires?.getUTCMinutes()]).to.deep.equal([2, 20]);
  });
});

describe("transact rejects", () => {
  const stage = useStage();
  const misuses: readonly (readonly [keyof OpenTransaction, unknown[], string])[] = [
    ["get", [""], 'tx.get(""): the key is empty'],
    ["getText", ["b", { level: "stale" }], "argument 2 is one too many"],
    ["getText", ["bytes"], 'getText("bytes"): the value is not UTF-8'],
    ["getJson", ["bytes"], 'tx.getJson("bytes"): the stored value is not JSON'],
    ["put", ["b", 1], 'tx.put("b"): the value is 1'],
    ["put", ["b", "1", { condition: "absent" }], "read the key with tx.get"],
    ["put", ["b", "1", { ttl: "1m" }], "does not take ttl; use expires"],
    ["put", ["b", "1", { expires: "soon" }], 'expires is "soon"'],
    ["put", ["b", "1", { expires: "1m", keepExpiry: true }], "keepExpiry excludes"],
    ["putJson", ["b", undefined], "which JSON cannot hold"],
    ["delete", [{ prefix: "b" }], "has to be a string or a Uint8Array"],
    ["add", ["mails", 1], "has to be from client.queue"],
  ];
  for (const [method, given, message] of misuses) {
    it(`a wrong ${method}, and writes nothing: ${message}`, async () => {
      await stage.client.put("bytes", Uint8Array.of(255));
      const call = stage.client.transact(async (tx) => {
        tx.put("a", "1");
        await Reflect.apply(Reflect.get(tx, method) as () => unknown, tx, given);
      });
      expect(String(await failureOf(call))).to.contain(message);
      expect(await stage.client.count({ prefix: "" })).to.equal(1);
    });
  }

  it("unknown options, extra arguments and a missing function", async () => {
    const { client } = stage;
    const run = (): void => expect.fail("run was called");
    for (const options of [{ timeout: 1 }, { idempotencyKey: "a" }, { timeoutMs: 0 }, { signal: 1 }, 1])
      expect(await failureOf(client.transact(run, options as never))).to.include({ code: "BAD_REQUEST" });
    expect(String(await failureOf(client.transact({} as never)))).to.contain("transact: run is {}");
    const arities = { get: 1, getText: 1, getJson: 1, list: 1, put: 3, putJson: 3, delete: 1, add: 3, done: 2 };
    await client.transact((tx) => expectGuards(tx, arities));
  });

  it("a tx that is used after run has settled", async () => {
    const tx = await stage.client.transact((open) => open);
    expect(await failureOf(tx.get("a"))).to.include({ code: "BAD_REQUEST" });
    for (const use of [() => tx.put("a", "1"), () => tx.delete("a"), () => tx.add(stage.client.queue("a"), 1)])
      expect(use).to.throw("tx was used after its run had ended");
  });

  it("a transaction above the node's limits, with its counts", async () => {
    const { client } = stage;
    const keys = Array.from({ length: 1_025 }, (_, at) => `key/${at}`);
    const putAll = (count: number): Promise<void> =>
      client.transact((tx) => {
        for (const key of keys.slice(0, count)) tx.put(key, "");
      });
    const readAll = client.transact(async (tx) => {
      await Promise.all(keys.map((key) => tx.get(key)));
      tx.put("a", "");
    });
    const errors = [await failureOf(readAll), await failureOf(putAll(1_025))];
    for (const error of errors) expect(error).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    expect(errors.join()).to.match(/operations: 1, compares: 1025.*operations: 1025, compares: 0/);
    expect(await client.count({ prefix: "" })).to.equal(0);
    await putAll(1_024);
    expect(await client.count({ prefix: "" })).to.equal(1_024);
  });

  it("a value that is too large, by its key", async () => {
    const { client } = stage;
    const large = "x".repeat(1_100_000);
    const put = client.transact((tx) => {
      for (const page of [1, 2, 3]) tx.put(`pages/${page}`, page === 2 ? large : "short");
    });
    expect(String(await failureOf(put))).to.contain('"pages/2" has the largest value, of 1100000 bytes');
    const add = client.transact((tx) => tx.add(client.queue("mails"), large, { id: "long" }));
    expect(String(await failureOf(add))).to.match(/mails.*long" has the largest value/);
    expect(await client.count({ prefix: "" })).to.equal(0);
  });

  it("putJson of a key in which getJson has rounded an integer, and no other write", async () => {
    const { client } = stage;
    const order = '{"customer":1234567890123456789}';
    await client.putAll({ order, exact: JSON.stringify(2 ** 60) });
    const call = client.transact(async (tx) => tx.putJson(Buffer.from("order"), await tx.getJson("order")));
    const error = await failureOf(call);
    expect(error).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    expect(String(error)).to.contain('tx.putJson("order"): the stored value has an integer above 2^53');
    await client.transact(async (tx) => {
      await tx.getJson("order");
      tx.put("order", `[${await tx.getText("order")}]`);
      tx.putJson("exact", [await tx.getJson("exact")]);
    });
    expect([await client.getText("order"), await client.getJson("exact")]).to.deep.equal([`[${order}]`, [2 ** 60]]);
  });

  it("a transaction above the limit in bytes, with its counts", async () => {
    const call = stage.client.transact((tx) => {
      for (let at = 0; at < 20; at++) tx.put(`key/${at}`, "x".repeat(900_000));
    });
    const error = await failureOf(call);
    expect(error).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    expect(String(error)).to.match(/\d+ bytes.*operations: 20, compares: 0/);
    expect(await stage.client.count({ prefix: "" })).to.equal(0);
  });
});

describe("a listed item without a lease", () => {
  const stage = useStage();

  it("can be the put of a transaction, and be spread beside a condition", async () => {
    const { client } = stage;
    await client.put("a", "1", { expires: "10m" });
    const item = (await client.getItem("a")) ?? expect.fail("the key is missing");
    await client.txn({ then: [{ put: item }] });
    await client.put("a", "2", { ...item, condition: "present" } as never);
    expect(await client.getItem("a")).to.deep.include({ version: 3, lease: null, expires: item.expires });
  });
});
