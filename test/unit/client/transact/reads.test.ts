/**
 * @module
 * The reads of `transact` see one revision, and a change of what they saw repeats `run`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { OpenTransaction } from "../../../../src/client/index.ts";
import { failureOf } from "../../../support/until.ts";
import { useStage } from "./support.ts";

describe("the reads of transact", () => {
  const stage = useStage();

  for (const before of [undefined, "0"]) {
    it(`see the first one's revision in ${before ? "a filled" : "an empty"} store, and need no commit`, async () => {
      const { client, other } = stage;
      if (before) await other.putAll({ a: before, b: before });
      const seen = await client.transact(async (tx) => {
        const first = await tx.getText("a");
        await other.putAll({ a: "1", b: "1", c: "1" });
        return [first, await tx.getText("a"), await tx.getText("b"), await tx.getText("c")];
      });
      expect(seen).to.deep.equal([before, before, before, undefined]);
    });
  }

  const changes = {
    "is put": async () => await stage.other.put("old", "0"),
    "is deleted": async () => await stage.other.delete("old"),
    "is deleted and created again": async () => [await stage.other.delete("old"), await stage.other.put("old", "0")],
    "was absent, and is created": async () => await stage.other.put("new", "0"),
    expires: async () => await stage.cluster.advance("10s"),
  };
  async function runsBeside(change: () => Promise<unknown>): Promise<unknown> {
    await stage.other.put("old", "0", { expires: "10s" });
    let runs = 0;
    await stage.client.transact(async (tx) => {
      await Promise.all([tx.get("first"), tx.get("old"), tx.get("new")]);
      if (++runs === 1) await change();
      tx.putJson(`run/${runs}`, runs);
    });
    expect(await stage.client.count({ prefix: "run/" })).to.equal(1);
    return runs;
  }
  for (const [what, change] of Object.entries(changes))
    it(`conflict if a key ${what}`, async () => expect(await runsBeside(change)).to.equal(2));

  it("do not conflict with other keys, or with an absent key that was created and deleted again", async () => {
    const { other } = stage;
    const change = async (): Promise<unknown> => [await other.putAll({ new: "", else: "" }), await other.delete("new")];
    expect(await runsBeside(change)).to.equal(1);
  });

  it("see a key with expires as it was, if it has only been put again", async () => {
    const { client, other } = stage;
    await other.put("a", "0", { expires: "1h" });
    const seen = await client.transact(async (tx) => {
      await tx.get("first");
      await other.increment("a");
      return await tx.getText("a");
    });
    expect(seen).to.equal("0");
  });
});

describe("a read of transact that cannot see the revision", () => {
  const stage = useStage();
  const causes = {
    "has expired": async () => await stage.cluster.advance("10s"),
    "has expired, and is put again": async () => [await stage.cluster.advance("10s"), await stage.other.put("a", "1")],
    "is compacted": async () => await stage.other.compact((await stage.other.put("a", "1")).revision),
  };
  const reactions: Record<string, (read: Promise<unknown>) => Promise<unknown>> = {
    "passes the error on": (read) => read,
    returns: (read) => read.catch(() => "a guess"),
    "throws its own error": (read) => read.catch(() => Promise.reject(new Error("no such user"))),
  };
  for (const [cause, change] of Object.entries(causes)) {
    for (const [reaction, react] of Object.entries(reactions)) {
      it(`is a conflict if the key ${cause}, and run ${reaction}`, async () => {
        await stage.other.put("a", "0", { expires: "10s" });
        let runs = 0;
        const seen = await stage.client.transact(async (tx) => {
          await tx.get("first");
          if (++runs === 1) await change();
          return await react(tx.getText("a"));
        });
        expect([runs, seen]).to.deep.equal([2, await stage.other.getText("a")]);
      });
    }
  }
});

describe("a read of transact that fails, or is not awaited", () => {
  const stage = useStage();
  const tooLong = "k".repeat(5_000);

  for (const [what, read] of Object.entries({
    catches: (tx: OpenTransaction): unknown => tx.get(tooLong).catch(() => undefined),
    "does not await": (tx: OpenTransaction): unknown => void tx.get(tooLong),
  })) {
    it(`fails the call, even if run ${what} it`, async () => {
      const call = stage.client.transact(async (tx) => {
        await read(tx);
        tx.put("a", "1");
      });
      expect(await failureOf(call)).to.include({ outcome: "not-applied" });
      expect(await stage.client.get("a")).to.equal(undefined);
    });
  }

  it("does not keep the writes from committing, if it succeeds", async () => {
    await stage.client.transact((tx) => {
      void tx.get("unused");
      tx.put("a", "1");
    });
    expect(await stage.client.getText("a")).to.equal("1");
  });

  it("commits nothing, if a write follows it after run has returned", async () => {
    let late: Promise<unknown> | undefined;
    const call = stage.client.transact((tx) => {
      tx.put("a", "1");
      late = failureOf(tx.getText("b").then((text = "") => tx.put("b", `${text}1`)));
    });
    expect(String(await failureOf(call))).to.contain("run has to await everything that uses tx");
    expect(await late).to.include({ code: "BAD_REQUEST" });
    expect(await stage.client.count({ prefix: "" })).to.equal(0);
  });
});
