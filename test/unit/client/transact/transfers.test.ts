/**
 * @module
 * `transact` is serializable: several clients move money between accounts, and no run ever sees another sum.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import type { BalsaClient, OpenTransaction } from "../../../../src/client/index.ts";
import { testSeed } from "../../../support/host/seed.ts";
import { useStage } from "./support.ts";

const accounts = ["a", "b", "c", "d", "e"];
const total = 20;

/** An empty account has no key, so keys are also created and deleted. */
async function balanceOf(tx: OpenTransaction, account: string): Promise<number> {
  return (await tx.getJson<number>(account)) ?? 0;
}

async function change(tx: OpenTransaction, account: string, by: number): Promise<void> {
  const balance = (await balanceOf(tx, account)) + by;
  if (balance < 0) throw new RangeError("overdrawn");
  if (balance === 0) tx.delete(account);
  else tx.putJson(account, balance);
}

/** Records the transfers that were acknowledged in `expected`. */
async function transfer(client: BalsaClient, random: Random, expected: Map<string, number>): Promise<void> {
  const [from, to, amount] = [random.pick(accounts), random.pick(accounts), 1 + random.below(4)];
  const isSlow = random.below(2) === 0;
  try {
    await client.transact(async (tx) => {
      await change(tx, to, amount);
      if (isSlow) await client.get("pause");
      await change(tx, from, -amount);
    });
  } catch (cause) {
    if (cause instanceof RangeError) return;
    throw cause;
  }
  expected.set(from, (expected.get(from) ?? 0) - amount);
  expected.set(to, (expected.get(to) ?? 0) + amount);
}

describe(`transfers with transact, seed ${testSeed}`, () => {
  const stage = useStage();

  it("are each applied once, and every run sees the same sum, also beside compactions", async () => {
    const expected = new Map(accounts.map((account) => [account, total / accounts.length]));
    for (const [account, balance] of expected) await stage.client.putJson(account, balance);
    const clients = [stage.client, stage.other, stage.cluster.connect()];
    const writers = [...clients, ...clients].map(async (client, at) => {
      const random = new Random(testSeed * 10 + at);
      for (let step = 0; step < 20; step++) {
        await transfer(client, random, expected);
        if (at === 0 && step % 4 === 0) await client.compact((await client.put("pause", "")).revision);
      }
    });
    let isWriting = true;
    const sums = new Set<number>();
    const states = new Set<string>();
    const readers = [true, false].map(async (isConcurrent) => {
      const reader = stage.cluster.connect();
      const audit = async (tx: OpenTransaction): Promise<void> => {
        if (isConcurrent) await Promise.all(accounts.map((account) => tx.get(account)));
        const balances: number[] = [];
        for (const account of accounts) balances.push(await balanceOf(tx, account));
        sums.add(balances.reduce((sum, balance) => sum + balance));
        states.add(balances.join());
      };
      for (let goesOn = true; goesOn; goesOn = isWriting) await reader.transact(audit);
    });
    await Promise.all([Promise.all(writers).finally(() => (isWriting = false)), ...readers]);
    expect([...sums]).to.deep.equal([total]);
    expect(states.size).to.be.above(5);
    const balances = await stage.client.transact((tx) => Promise.all(accounts.map((one) => balanceOf(tx, one))));
    expect(balances).to.deep.equal([...expected.values()]);
  }).timeout(60_000);
});
