/**
 * @module
 * A lock with several holders.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../../../scripts/stage/random.ts";
import type { Lock } from "../../../../../src/client/recipes/lock/lock.ts";
import { memoryCluster } from "../../../../../src/testing/index.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../../support/client/simulated-processes.ts";
import { testSeed } from "../../../../support/host/seed.ts";
import { failureOf } from "../../../../support/until.ts";
import { warningsDuring } from "../../../../support/warnings.ts";

interface Caller {
  readonly holders: number;
  readonly cancellation: AbortController;
  lock?: Lock;
  error?: unknown;
}

let world: SimulatedProcesses;
let own: SimulatedProcess;
/** The model: the callers that hold or await the lock, oldest first. */
let callers: Caller[];

function useNode(): void {
  beforeEach(async () => {
    world = await SimulatedProcesses.start(Date.UTC(2030, 0));
    own = world.add();
    callers = [];
  });
  afterEach(() => world.close());
}

async function arrive(holders: number, { client } = own): Promise<Caller> {
  const caller: Caller = { holders, cancellation: new AbortController() };
  callers.push(caller);
  client.lock("a", { holders, signal: caller.cancellation.signal }).then(
    (lock) => (caller.lock = lock),
    (error: unknown) => (caller.error = error),
  );
  await world.clock.settle();
  return caller;
}

async function leave(at: number): Promise<void> {
  const [caller] = callers.splice(at, 1);
  caller?.cancellation.abort();
  await caller?.lock?.release();
  await world.clock.settle();
}

/** Deletes the keys of neighbouring callers in one revision. */
async function evict(at: number, count: number): Promise<Caller[]> {
  const { items } = await own.client.keysPage({ prefix: "balsa/lock/a/" });
  const keys = items.toSorted((one, other) => one.createRevision - other.createRevision).slice(at, at + count);
  await own.client.txn({ then: keys.map(({ key }) => ({ delete: { key } })) });
  await world.clock.settle();
  return callers.splice(at, count);
}

function expectAdmitted(): void {
  const states = callers.map(({ lock, error }) => error ?? lock?.lost.aborted === false);
  expect(states).to.deep.equal(callers.map(({ holders }, at) => at < holders));
}

describe("the waiters of a lock with several holders", () => {
  useNode();

  for (const holders of [2, 12]) {
    it(`are admitted by the newest of ${holders} holders while the others stay, without another listing`, async () => {
      for (let at = 0; at < holders + 12; at++) await arrive(holders);
      own.requests.length = 0;
      while (callers.length >= holders) {
        expectAdmitted();
        await leave(holders - 1);
      }
      expect(own.requests.filter((line) => line.startsWith("GET /keys"))).to.deep.equal([]);
    });
  }

  for (const numbers of [[3], [10], [1, 2, 11]]) {
    it(`follow the model with ${numbers.join(", ")} holders, seed ${testSeed}`, async () => {
      const random = new Random(testSeed + Math.max(...numbers));
      const processes = [own, world.add(), world.add()];
      for (let step = 0; step < 80 || callers.length > 0; step++) {
        const at = random.below(callers.length);
        if (step < 80 && random.below(20) + 12 > callers.length)
          await arrive(random.pick(numbers), random.pick(processes));
        else if (random.below(5) === 0) await evict(at, 2);
        else await leave(at);
        if (random.below(10) === 0) await world.clock.advance(1_100);
        expectAdmitted();
      }
    });
  }

  it("poll without a watch", async () => {
    own.rejectsWatches = true;
    await warningsDuring(async () => {
      for (let at = 0; at < 5; at++) await arrive(3);
      for (const at of [2, 1]) {
        await leave(at);
        await world.clock.advance(5_000);
        expectAdmitted();
      }
      own.client.close();
      await world.clock.advance(60_000); // Repeated failures are reported later.
    });
  });

  it("are not admitted by a revision that deletes their own key too", async () => {
    for (let at = 0; at < 4; at++) await arrive(2);
    const [, waiter] = await evict(1, 2);
    expect(waiter?.error).to.include({ code: "LEASE_NOT_FOUND" });
    expectAdmitted();
  });

  it("replace a holder that has vanished, which alone loses the lock", async () => {
    const vanishing = world.add();
    const all = [await arrive(2), await arrive(2, vanishing), await arrive(2)];
    vanishing.disconnect();
    await world.clock.advance(12_000);
    const locks = all.map(({ lock }) => lock ?? expect.fail("not admitted"));
    const results = await Promise.all(locks.map(({ held }) => own.client.txn({ if: [held] })));
    expect(results.map(({ succeeded }) => succeeded)).to.deep.equal([true, false, true]);
    expect(locks.map(({ lost }) => lost.aborted)).to.deep.equal([false, true, false]);
    expect(new Set(locks.map(({ fence }) => fence)).size).to.equal(3);
  });
});

describe("the option holders", () => {
  useNode();

  it("works with run and waitMs, in memoryCluster", async () => {
    await using cluster = await memoryCluster();
    const locked = (run: () => unknown) => cluster.client.lock("a", { holders: 2, waitMs: 0 }, run);
    const third = await locked(() => locked(() => failureOf(locked(() => undefined))));
    expect(third).to.include({ code: "TIMEOUT", outcome: "not-applied" });
    expect((await cluster.client.keysPage({ prefix: "" })).items).to.deep.equal([]);
  });

  it("takes a whole number from 1 to 1000", async () => {
    for (const holders of [0, -1, 1.5, 1_001, Number.NaN, "many", true]) {
      const error = await failureOf(own.client.lock("a", { holders: holders as number }));
      expect(String(error)).to.include("takes a whole number from 1 to 1000");
    }
    expect(own.requests).to.deep.equal([]);
    await arrive(1_000);
    expectAdmitted();
  });

  it("is rejected by elect", async () => {
    expect(String(await failureOf(own.client.elect("a", { holders: 3 } as never)))).to.include(
      "elect does not take holders",
    );
  });

  it("may be text, like waitMs", async () => {
    const options = { holders: "2", waitMs: "0" } as object;
    await using _first = await own.client.lock("a", options);
    await using _second = await own.client.lock("a", options);
    expect(await failureOf(own.client.lock("a", options))).to.include({ code: "TIMEOUT" });
  });
});
