/**
 * @module
 * Leases that are held, locks and elections, against a store in memory.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import type { QueueOptions } from "../../../src/client/check/call-options.ts";
import type { Lock } from "../../../src/client/recipes/lock.ts";
import type { FakeNode } from "../../support/client/fake-node.ts";
import { FakeStore } from "../../support/client/fake-store.ts";
import { runProgram, startProgram } from "../../support/client/program.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { livenessResponder, stillRuns } from "../../support/still-runs.ts";
import { untilTrue } from "../../support/until.ts";

let store: FakeStore;
let node: FakeNode;
let client: BalsaClient;

beforeEach(async () => {
  store = new FakeStore();
  node = await store.start();
  client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 2_000 });
});

afterEach(async () => {
  client.close();
  await node.close();
});

function keepAlives(): number {
  return node.requests.filter(({ path }) => path.endsWith("/keepalive")).length;
}

function listings(): number {
  return node.requests.filter(({ path }) => path.startsWith("/keys")).length;
}

/** Starts a waiter, and returns once it has listed the queue. A failure becomes the result. */
async function enqueue(options: QueueOptions = {}): Promise<{ readonly result: Promise<Lock> }> {
  const before = listings();
  const result = client.lock("a", options).catch((cause: Lock) => cause);
  await untilTrue("its listing", () => listings() > before);
  return { result };
}

function fired(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener("abort", () => resolve(signal.reason));
  });
}

describe("a lease that is held", () => {
  const useFakeClock = fakeClocks({ withNow: true });

  it("is kept alive, and ended with its scope", async () => {
    {
      await using lease = await client.leases.hold(1_000);
      await untilTrue("two keep-alives", () => keepAlives() >= 2);
      expect(lease.lost.aborted).to.equal(false);
      expect(lease.remainingMs).to.be.within(1, 1_000);
      expect(store.leases.size).to.equal(1);
    }
    expect(store.leases.size).to.equal(0);
  });

  it("is lost when the cluster has revoked it", async () => {
    await using lease = await client.leases.hold(1_000);
    store.revokeLease(lease.id);
    expect(await fired(lease.lost))
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "LEASE_NOT_FOUND" });
    expect(lease.remainingMs).to.equal(0);
  });

  it("is lost after its TTL when no node responds, and not before", async () => {
    const clock = useFakeClock();
    await using lease = await client.leases.hold(1_000);
    store.rejectsKeepAlives = true;
    clock.tick(250);
    await untilTrue("a keep-alive", () => keepAlives() === 1);
    clock.tick(749);
    await new Promise(setImmediate);
    expect(lease.lost.aborted).to.equal(false);
    clock.tick(1);
    expect(String(await fired(lease.lost))).to.contain("could not be kept alive");
  });
});

describe("a lock", () => {
  it("passes between holders in order of arrival, each with a higher fence", async () => {
    const held: number[] = [];
    const first = await client.lock("a");
    const waiting = [];
    for (let at = 0; at < 4; at++) {
      waiting.push(
        client.lock("a").then(async (lock) => {
          held.push(lock.fence);
          await lock.release();
          return lock;
        }),
      );
      await untilTrue("its place in the queue", () => store.keys.size === at + 2);
    }
    expect(held).to.deep.equal([]);
    await first.release();
    const locks = await Promise.all(waiting);
    expect(held).to.deep.equal(locks.map(({ fence }) => fence));
    expect([first.fence, ...held]).to.deep.equal([first.fence, ...held].toSorted((one, other) => one - other));
    expect(store.keys.size).to.equal(0);
  });

  it("is not granted to a waiter whose predecessor only stopped waiting", async () => {
    const first = await client.lock("a");
    const impatient = await enqueue({ waitMs: 300 });
    const third = await enqueue();
    const wasHeld = third.result.then(() => store.keys.has(first.key));
    expect(await impatient.result)
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "TIMEOUT", outcome: "not-applied" });
    await client.leaderOf("a round trip");
    await first.release();
    expect(await wasHeld).to.equal(false);
    await (await third.result).release();
  });

  it("is not acquired by a caller that stopped waiting, which leaves no key behind", async () => {
    const first = await client.lock("a");
    const cancellation = new AbortController();
    const reason = new Error("enough");
    const { result } = await enqueue({ signal: cancellation.signal });
    cancellation.abort(reason);
    expect(await result).to.equal(reason);
    expect([...store.keys.keys()]).to.deep.equal([first.key]);
    await first.release();
  });

  it("is lost with its lease, even while it waits", async () => {
    const first = await client.lock("a", { ttlMs: 1_000 });
    const { result } = await enqueue({ ttlMs: 1_000 });
    store.revokeLease("2");
    expect(await result)
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "LEASE_NOT_FOUND" });
    store.revokeLease("1");
    await fired(first.lost);
    expect(first.held).to.deep.equal({ key: first.key, target: "createRevision", op: "=", operand: first.fence });
  });

  it("is lost when its key is deleted, and its lease is revoked", async () => {
    const lock = await client.lock("a");
    const leadership = await client.elect("e", { value: "one" });
    await leadership.proclaim("uno");
    for (const { key, lost } of [lock, leadership]) {
      expect(lost.aborted).to.equal(false);
      const reported = fired(lost);
      store.deleteKey(key);
      expect(await reported)
        .to.be.instanceOf(BalsaError)
        .and.include({ code: "LEASE_NOT_FOUND" });
      expect(String(lost.reason)).to.contain(`${key} was deleted`);
    }
    await untilTrue("the end of both leases", () => store.leases.size === 0);
  });

  it("is independent of a lock whose name starts with its name", async () => {
    await using one = await client.lock("a");
    await using other = await client.lock("a/b", { waitMs: 0 });
    expect(other.key).to.equal("balsa/lock/a%2Fb/2");
    expect(one.key).to.equal("balsa/lock/a/1");
  });
});

describe("the wait queue of a lock", () => {
  const useFakeClock = fakeClocks({ withNow: true });
  const prefix = "balsa/lock/a/";

  it("is listed once for each holder, and watched once for all", async () => {
    const clock = useFakeClock();
    const first = await client.lock("a");
    const waiters = [await enqueue(), await enqueue()];
    await first.release();
    for (const { result } of waiters) await (await result).release();
    expect(listings()).to.equal(3);
    expect(store.watched).to.deep.equal([prefix]);
    clock.tick(1_000);
    await untilTrue("the end of the watch", () => store.openWatches === 0);
  });

  it("is watched as a whole only from near its front", async () => {
    const first = await client.lock("a");
    const waiters = [];
    for (let count = 0; count < 10; count++) waiters.push(await enqueue());
    const distant = (): string[] => store.watched.filter((target) => target !== prefix);
    await untilTrue("two watches of keys", () => distant().length === 2);
    expect(distant()).to.have.members([...store.keys.keys()].slice(0, 2));
    await first.release();
    for (const { result } of waiters) {
      await using lock = await result;
      expect([...store.keys.keys()][0]).to.equal(lock.key);
    }
  });

  it("grants nothing to a waiter whose key is deleted in the same revision as the holder's", async () => {
    for (const isHolderFirst of [true, false]) {
      await client.lock("a");
      const { result } = await enqueue();
      const keys = [...store.keys.keys()];
      store.deleteKey(...(isHolderFirst ? keys : keys.toReversed()));
      expect(await result).to.include({ code: "LEASE_NOT_FOUND" });
    }
  });
});

describe("an election", () => {
  it("reports the leader, its proclaimed value, and its successor", async () => {
    expect(await client.leaderOf("e")).to.equal(undefined);
    const first = await client.elect("e", { value: "one" });
    const second = client.elect("e", { value: "two" });
    await untilTrue("a second place in the queue", () => store.keys.size === 2);
    const before = await client.leaderOf("e");
    expect(Buffer.from(before?.value ?? "").toString()).to.equal("one");
    await first.proclaim("uno");
    await first.proclaim("ein");
    const after = await client.leaderOf("e");
    expect(Buffer.from(after?.value ?? "").toString()).to.equal("ein");
    expect(after?.fence).to.equal(before?.fence).and.equal(first.fence);
    await first.resign();
    await using leadership = await second;
    expect(leadership.fence).to.be.above(first.fence);
    expect((await client.leaderOf("e"))?.fence).to.equal(leadership.fence);
  });

  it("does not let a former leader proclaim", async () => {
    const first = await client.elect("e", { value: "one" });
    await first.resign();
    const rejected = await first.proclaim("still me").catch((cause: unknown) => cause);
    expect(rejected).to.be.instanceOf(BalsaError).and.include({ code: "LEASE_NOT_FOUND", outcome: "not-applied" });
  });
});

describe("a program with a lock", () => {
  const take = "const lock = await client.lock('a'); console.log(lock.key);";

  for (const [how, wait] of [
    ["once", "await once(lock.lost, 'abort');"],
    ["a listener", "await new Promise((resolve) => lock.lost.addEventListener('abort', resolve));"],
    ["onabort", "await new Promise((resolve) => { lock.lost.onabort = resolve; });"],
  ] as const) {
    it(`keeps running while it waits by ${how} for the lock to be lost`, async () => {
      const body = `${livenessResponder} ${take} ${wait} console.log(lock.lost.reason.code);`;
      const program = startProgram(node.endpoint, body);
      const key = "balsa/lock/a/1";
      // Until the watch has a connection, connecting keeps the program running.
      await untilTrue(
        "a lock that is watched",
        () => program.printed() !== "" && store.watched.includes("balsa/lock/a/"),
      );
      expect(await stillRuns(program.child)).to.equal(true);
      store.deleteKey(key);
      expect(await program.end).to.deep.equal({ code: 0, stdout: `${key}\nruns\nLEASE_NOT_FOUND\n`, stderr: "" });
    });
  }

  it("exits although it holds the lock, and after a release although it has a listener", async () => {
    expect(await runProgram(node.endpoint, take)).to.include({ code: 0, stderr: "" });
    store.revokeLease("1");
    const fetching = `${take} await (await fetch(${JSON.stringify(node.endpoint)}, { signal: lock.lost })).text();`;
    expect(await runProgram(node.endpoint, fetching)).to.include({ code: 0, stderr: "" });
    store.revokeLease("2");
    const listening = `${take} lock.lost.addEventListener("abort", () => console.log("lost")); await lock.release();`;
    expect(await runProgram(node.endpoint, listening)).to.include({ code: 0, stdout: "balsa/lock/a/3\n" });
  });
});
