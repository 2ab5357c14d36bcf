/**
 * @module
 * Calls of `transact` and `update` that compete for a key, hang, or are nested.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { mock } from "node:test";
import { expect } from "chai";
import { describe, it } from "mocha";
import type { OpenTransaction } from "../../../../src/client/index.ts";
import { internalsOf } from "../../../../src/client/internals.ts";
import { failureOf } from "../../../support/until.ts";
import { gate, useStage } from "./support.ts";

async function count(tx: OpenTransaction, key = "a"): Promise<void> {
  tx.putJson(key, ((await tx.getJson<number>(key)) ?? 0) + 1);
}

describe("transact on a busy key", () => {
  const stage = useStage();

  it("lets fifty callers finish in two runs each, in one queue with update", async () => {
    const { client } = stage;
    let runs = 0;
    const calls = Array.from({ length: 50 }, () => [
      client.transact((tx) => count(tx).then(() => runs++)),
      client.update<number>("a", (sum = 0) => {
        runs++;
        return sum + 1;
      }),
    ]);
    await Promise.all(calls.flat());
    await stage.cluster.advance(0);
    expect(await client.getJson("a")).to.equal(100);
    expect(runs).to.be.below(200);
    expect(internalsOf(client).link.contendedKeys.size).to.equal(0);
  });

  it("queues a new caller behind one that has had a conflict, and tells it so when it times out", async () => {
    const { client, other, cluster } = stage;
    const [repeated, resumed] = [gate(), gate()];
    let runs = 0;
    const slow = client.transact(async (tx) => {
      await count(tx);
      if (++runs === 1) {
        await other.increment("a");
        return;
      }
      repeated.open();
      await resumed.opened;
    });
    await repeated.opened;
    const impatient = failureOf(client.transact(count, { timeoutMs: 1_000 }));
    await client.transact((tx) => count(tx, "b"));
    await cluster.advance("1s");
    expect(String(await impatient)).to.contain("with nothing written, behind this client's other calls on the key");
    expect(String(await impatient)).to.contain('the contended key is "a"');
    resumed.open();
    await slow;
    expect([runs, await client.getJson("a")]).to.deep.equal([2, 2]);
  });

  for (const writes of ["a", "order"])
    it(`keeps a losing call's turn for a second, and then lets those that wait go first, if it writes ${writes}`, async () => {
      const { client, other, cluster } = stage;
      const repeated = gate();
      let runs = 0;
      const runsBeforeUpdate = repeated.opened.then(() => client.update("a", () => runs));
      const slow = client.transact(async (tx) => {
        await tx.get("a");
        tx.put(writes, "0");
        if (++runs === 2) repeated.open();
        if (runs === 7) return;
        await other.increment("a");
        await cluster.advance(400);
      });
      await slow;
      // The first run has no turn, and the next three take 1.2 s.
      expect(await runsBeforeUpdate).to.equal(4);
    });

  it("repeats until timeoutMs", async () => {
    const { client, other, cluster } = stage;
    const run = async (tx: OpenTransaction): Promise<void> => {
      await tx.get("first");
      await tx.get("a");
      await other.increment("a");
      await cluster.advance(400);
      tx.put("b", "1");
    };
    const error = await failureOf(client.transact(run, { timeoutMs: 1_000 }));
    expect(error).to.include({ code: "TIMEOUT", outcome: "not-applied" });
    expect(String(error)).to.contain('conflicts with other writes: 2; the contended key is "a"');
    expect(await client.get("b")).to.equal(undefined);
  });
});

describe("a conflict of transact", () => {
  const stage = useStage();

  /** Starts a call that reads `keys`, has a conflict on `changed`, and then holds its turn until it is resumed. */
  async function holdTurn(keys: readonly string[], changed: readonly string[]): Promise<() => Promise<void>> {
    const [repeated, resumed] = [gate(), gate()];
    let runs = 0;
    const call = stage.client.transact(async (tx) => {
      await Promise.all(keys.map((key) => tx.get(key)));
      tx.put("held", "");
      if (++runs === 1) return await Promise.all(changed.map((key) => stage.other.increment(key)));
      repeated.open();
      return await resumed.opened;
    });
    await repeated.opened;
    return async () => {
      resumed.open();
      await call;
    };
  }

  it("delays no call that only shares an unchanged key", async () => {
    const resume = await holdTurn(["plan", "cart"], ["cart"]);
    await stage.client.transact((tx) => tx.get("plan").then(() => count(tx, "another cart")));
    expect(await stage.client.count({ prefix: "held" })).to.equal(0);
    await resume();
  });

  it("makes calls take turns on each key whose compare failed, also among 1024", async () => {
    const keys = Array.from({ length: 1_024 }, (_, at) => `key/${at}`);
    const resume = await holdTurn(keys, ["key/7", "key/1023"]);
    expect(await stage.client.transact((tx) => tx.get("key/8").then(() => tx.get("held")))).to.equal(undefined);
    const calls = ["key/7", "key/1023"].map((key) =>
      stage.client.transact(async (tx) => [await tx.getJson(key), await tx.getText("held")]),
    );
    await resume();
    expect(await Promise.all(calls)).to.deep.equal([
      [1, ""],
      [1, ""],
    ]);
  });

  it("repeats the calls side by side that only read the changed key", async () => {
    const { client, other } = stage;
    const users = [1, 2, 3];
    const [changed, allRepeated] = [gate(), gate()];
    let runs = 0;
    const fillCart = async (tx: OpenTransaction, user: number): Promise<void> => {
      await count(tx, `carts/${user}`);
      await tx.get("plan");
      const run = ++runs;
      if (run === users.length) await other.increment("plan").then(changed.open);
      if (run === 2 * users.length) allRepeated.open();
      await (run <= users.length ? changed : allRepeated).opened;
    };
    await Promise.all(users.map((user) => client.transact((tx) => fillCart(tx, user))));
    expect([runs, await client.count({ prefix: "carts/" })]).to.deep.equal([6, 3]);
  });

  it("costs one more run if each call writes another of the keys that all read", async () => {
    const keys = Array.from({ length: 20 }, (_, at) => `slots/${at}`);
    let runs = 0;
    const book = async (tx: OpenTransaction, key: string): Promise<void> => {
      runs++;
      await Promise.all(keys.map((each) => tx.get(each)));
      await count(tx, key);
    };
    await Promise.all(keys.map((key) => stage.client.transact((tx) => book(tx, key))));
    expect(runs).to.be.below(40);
  });

  it("costs one more run if the busy key is read second", async () => {
    let runs = 0;
    const signUp = async (tx: OpenTransaction, user: number): Promise<void> => {
      runs++;
      await count(tx, `users/${user}`);
      await count(tx, "seats");
    };
    await Promise.all(Array.from({ length: 30 }, (_, user) => stage.client.transact((tx) => signUp(tx, user))));
    expect(await stage.client.getJson("seats")).to.equal(30);
    expect(runs).to.be.below(60);
  });

  it("no longer delays the calls that joined, once one of them has ended without writing the key", async () => {
    const { client } = stage;
    const resume = await holdTurn(["plan"], ["plan"]);
    const fillCart = (user: number): Promise<void> =>
      client.transact((tx) => tx.get("plan").then(() => count(tx, `carts/${user}`)));
    const joined = [1, 2].map(fillCart);
    const abandoned = client.transact((tx) => {
      void tx.get("plan");
      throw new Error("no");
    });
    expect(String(await failureOf(abandoned))).to.equal("Error: no");
    await Promise.all([...joined, fillCart(3)]);
    expect([await client.count({ prefix: "carts/" }), await client.get("held")]).to.deep.equal([3, undefined]);
    await resume();
  });

  it("keeps the turns of the calls that joined, while they write the key", async () => {
    const resume = await holdTurn(["a"], ["a"]);
    let runs = 0;
    const joined = [1, 2, 3, 4].map(() => stage.client.transact((tx) => count(tx).then(() => runs++)));
    await Promise.all([resume(), ...joined]);
    expect([runs, await stage.client.getJson("a")]).to.deep.equal([4, 5]);
  });
});

describe("transact with a run that hangs", () => {
  const stage = useStage();

  for (const cause of ["timeoutMs", "signal"]) {
    it(`ends by its ${cause}, frees the key, and writes nothing later`, async () => {
      const { client, other, cluster } = stage;
      const [hanging, resumed, stop] = [gate(), gate(), new AbortController()];
      let runs = 0;
      const run = async (tx: OpenTransaction): Promise<void> => {
        await count(tx);
        if (++runs === 1) {
          await other.increment("a");
          return;
        }
        hanging.open();
        await resumed.opened;
        tx.put("late", "1");
      };
      const error = failureOf(client.transact(run, { timeoutMs: 1_000, signal: stop.signal }));
      await hanging.opened;
      if (cause === "signal") stop.abort("stopped");
      else await cluster.advance("1s");
      expect(String(await error)).to.match(cause === "signal" ? /^stopped$/ : /before its callback returned/);
      await client.transact(count);
      resumed.open();
      await cluster.advance(0);
      expect([await client.getJson("a"), await client.get("late")]).to.deep.equal([2, undefined]);
    });
  }

  it("is not started if the signal has fired", async () => {
    const call = stage.client.transact(() => expect.fail("run was called"), { signal: AbortSignal.abort("stopped") });
    expect(await failureOf(call)).to.equal("stopped");
  });
});

describe("the process's AsyncLocalStorage", () => {
  const stage = useStage();

  it("is used neither by update nor by transact without contention", async () => {
    const { client } = stage;
    const run = mock.method(AsyncLocalStorage.prototype, "run");
    try {
      await Promise.all(["a", "d"].map((key) => client.update<number>(key, (sum = 0) => sum + 1)));
      await Promise.all(["b", "c"].map((key) => client.transact((tx) => count(tx, key))));
      expect(run.mock.callCount()).to.equal(0);
      await Promise.all([1, 2].map(() => client.transact(count)));
      expect(run.mock.callCount()).to.equal(1);
    } finally {
      run.mock.restore();
    }
  });
});

describe("a call inside the callback of transact or update", () => {
  const stage = useStage();
  const calls = {
    transact: () => stage.client.transact(count),
    update: () => stage.client.update<number>("a", (sum = 0) => sum + 1),
  };

  for (const [name, inner] of Object.entries(calls)) {
    it(`is rejected if it changes the key again and again: ${name} in transact`, async () => {
      const error = await failureOf(stage.client.transact((tx) => count(tx).then(async () => await inner())));
      expect(String(error)).to.contain('the enclosing transact has read "a", and would conflict again');
      expect(await stage.client.getJson("a")).to.equal(1);
    });

    it(`follows the enclosing update, which does not await it: ${name}`, async () => {
      const { client, other, cluster } = stage;
      let runs = 0;
      let started: Promise<unknown> | undefined;
      await client.update<number>("a", async (sum = 0) => {
        if (++runs === 1) await other.increment("a");
        else started ??= inner();
        await cluster.advance(0);
        return sum * 10;
      });
      await started;
      expect([runs, await client.getJson("a")]).to.deep.equal([2, 11]);
    });
  }

  it("does not wait for the enclosing transact, if it reads the key or changes another", async () => {
    const { client, other } = stage;
    let runs = 0;
    await client.transact(async (outer) => {
      await count(outer);
      if (++runs === 1) await other.increment("a");
      await client.transact(async (tx) => tx.putJson("copy", await tx.getJson("a")));
    });
    expect([runs, await client.getJson("a"), await client.getJson("copy")]).to.deep.equal([2, 2, 1]);
  });

  it("does not wait for the enclosing transact, if the key becomes busy after its start", async () => {
    const { client, other, cluster } = stage;
    const [repeated, resumed] = [gate(), gate()];
    const late = client.transact(async (outer) => {
      await repeated.opened;
      await outer.get("a");
      return await client.transact((tx) => tx.getJson("a"));
    });
    let runs = 0;
    const busy = client.update<number>("a", async (sum = 0) => {
      if (++runs === 1) return await other.increment("a");
      repeated.open();
      return await resumed.opened.then(() => sum + 1);
    });
    await repeated.opened;
    await cluster.advance(0);
    resumed.open();
    expect(await Promise.all([busy, late])).to.deep.equal([2, 2]);
  });

  it("does not wait behind a transact that waits for the enclosing update, on another key", async () => {
    const { client, other } = stage;
    const [changed, held, queued] = [gate(), gate(), gate()];
    const runs = { transact: 0, update: 0 };
    const waiting = client.transact(async (tx) => {
      const counted = Promise.all([count(tx, "a"), count(tx, "b")]);
      if (++runs.transact > 1) queued.open();
      await counted;
      if (runs.transact > 1) return;
      await Promise.all([other.increment("a"), other.increment("b")]);
      changed.open();
      await held.opened;
    });
    await changed.opened;
    await client.update<number>("a", async (sum = 0) => {
      if (++runs.update === 1) return await other.increment("a");
      held.open();
      await queued.opened;
      await client.update<number>("b", (inner = 0) => inner + 1);
      return sum + 1;
    });
    await waiting;
    expect([await client.getJson("a"), await client.getJson("b")]).to.deep.equal([4, 3]);
  });

  it("may stop the task that has called transact", async () => {
    const stopped = gate();
    const task = stage.client.singleton("a", () => stage.client.transact(() => task.stop().then(stopped.open)));
    await stopped.opened;
    await task.stop();
    expect(await stage.client.count({ prefix: "" })).to.equal(0);
  });
});
