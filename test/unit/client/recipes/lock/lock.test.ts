/**
 * @module
 * Leases that are held, locks and elections, on a node in memory.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaError } from "../../../../../src/base/errors/balsa-error.ts";
import type { LockOptions } from "../../../../../src/client/check/call-options.ts";
import { type BalsaClient, textOf } from "../../../../../src/client/index.ts";
import type { Lock } from "../../../../../src/client/recipes/lock/lock.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../../support/client/simulated-processes.ts";

let world: SimulatedProcesses;
let own: SimulatedProcess;
let client: BalsaClient;
/** Another process, which inspects and changes the store. */
let operator: BalsaClient;

function useNode(): void {
  beforeEach(async () => {
    world = await SimulatedProcesses.start(Date.UTC(2030, 0));
    own = world.add();
    [client, operator] = [own.client, world.add().client];
  });
  afterEach(() => world.close());
}

/** The keys of all queues, oldest first. */
async function keys(): Promise<string[]> {
  const { items } = await operator.keysPage({ prefix: "balsa/" });
  return items.toSorted((one, other) => one.createRevision - other.createRevision).map(({ key }) => textOf(key));
}

async function leases(): Promise<string[]> {
  const ids = [];
  for await (const { id } of operator.leases.list()) ids.push(id);
  return ids;
}

async function revokeLeaseOf(key: string | undefined): Promise<void> {
  await operator.leases.revoke((await operator.getItem(key ?? ""))?.lease ?? "");
}

function count(request: RegExp): number {
  return own.requests.filter((line) => request.test(line)).length;
}

/** Starts a waiter, and returns once it waits. A failure becomes the result. */
async function enqueue(options: LockOptions = {}): Promise<{ readonly result: Promise<Lock> }> {
  const result = client.lock("a", options).catch((cause: Lock) => cause);
  await world.clock.settle();
  return { result };
}

function fired(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener("abort", () => resolve(signal.reason));
  });
}

describe("a lease that is held", () => {
  useNode();

  it("is kept alive, and ended with its scope", async () => {
    {
      await using lease = await client.leases.hold(1_000);
      await world.clock.advance(2_000);
      expect(lease.lost.aborted).to.equal(false);
      expect(lease.remainingMs).to.be.within(1, 1_000);
      expect(await leases()).to.deep.equal([lease.id]);
    }
    expect(await leases()).to.deep.equal([]);
  });

  it("is lost when the cluster has revoked it", async () => {
    await using lease = await client.leases.hold(1_000);
    await operator.leases.revoke(lease.id);
    await world.clock.advance(250);
    expect(await fired(lease.lost))
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "LEASE_NOT_FOUND" });
    expect(lease.remainingMs).to.equal(0);
  });

  it("is lost after its TTL when no node responds, and not before", async () => {
    await using lease = await client.leases.hold(1_000);
    own.disconnect();
    await world.clock.advance(999);
    expect(count(/keepalive$/)).to.be.above(0);
    expect(lease.lost.aborted).to.equal(false);
    await world.clock.advance(1);
    expect(String(await fired(lease.lost))).to.contain("could not be kept alive");
  });
});

describe("a lock", () => {
  useNode();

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
      await world.clock.settle();
    }
    expect(held).to.deep.equal([]);
    await first.release();
    const locks = await Promise.all(waiting);
    expect(held).to.deep.equal(locks.map(({ fence }) => fence));
    expect([first.fence, ...held]).to.deep.equal([first.fence, ...held].toSorted((one, other) => one - other));
    expect(await keys()).to.deep.equal([]);
  });

  it("is not granted to a waiter whose predecessor only stopped waiting", async () => {
    const first = await client.lock("a");
    const impatient = await enqueue({ waitMs: 300 });
    const third = await enqueue();
    const wasHeld = third.result.then(async () => (await keys()).includes(first.key));
    await world.clock.advance(300);
    expect(await impatient.result)
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "TIMEOUT", outcome: "not-applied" });
    await world.clock.settle();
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
    expect(await keys()).to.deep.equal([first.key]);
    await first.release();
  });

  it("is lost with its lease, even while it waits", async () => {
    const first = await client.lock("a", { ttlMs: 1_000 });
    const { result } = await enqueue({ ttlMs: 1_000 });
    await revokeLeaseOf((await keys())[1]);
    expect(await result)
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "LEASE_NOT_FOUND" });
    await revokeLeaseOf(first.key);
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
      await operator.delete(key);
      expect(await reported)
        .to.be.instanceOf(BalsaError)
        .and.include({ code: "LEASE_NOT_FOUND" });
      expect(String(lost.reason)).to.contain(`${key} was deleted`);
    }
    await world.clock.settle();
    expect(await leases()).to.deep.equal([]);
  });

  it("is taken with a negative waitMs if it is free, and not waited for if it is held", async () => {
    await using _ = await client.lock("a", { waitMs: -5 });
    expect(await (await enqueue({ waitMs: -5 })).result).to.include({ code: "TIMEOUT" });
  });

  it("is independent of a lock whose name starts with its name", async () => {
    await using one = await client.lock("a");
    await using other = await client.lock("a/b", { waitMs: 0 });
    expect(other.key).to.match(/^balsa\/lock\/a%2Fb\/\d+$/);
    expect(one.key).to.match(/^balsa\/lock\/a\/\d+$/);
  });
});

describe("the wait queue of a lock", () => {
  useNode();
  const prefix = "balsa/lock/a/";

  it("is listed only as each holder joins, and watched once for all", async () => {
    const first = await client.lock("a");
    const waiters = [await enqueue(), await enqueue()];
    await first.release();
    for (const { result } of waiters) await (await result).release();
    expect([count(/^POST \/txn/), count(/^GET \/keys/)]).to.deep.equal([3, 0]);
    expect(own.watched).to.deep.equal([prefix]);
    expect(own.openStreams).to.equal(1);
    await world.clock.advance(1_000);
    expect(own.openStreams).to.equal(0);
  });

  it("is watched as a whole only from near its front", async () => {
    const first = await client.lock("a");
    const waiters = [];
    for (let at = 0; at < 10; at++) waiters.push(await enqueue());
    expect([...new Set(own.watched)].filter((target) => target !== prefix)).to.have.members((await keys()).slice(0, 2));
    await first.release();
    for (const { result } of waiters) {
      await using lock = await result;
      expect((await keys())[0]).to.equal(lock.key);
    }
  });

  it("grants nothing to a waiter whose key is deleted in the same revision as the holder's", async () => {
    for (const isHolderFirst of [true, false]) {
      await client.lock("a");
      const { result } = await enqueue();
      const deletes = (await keys()).map((key) => ({ delete: { key } }));
      await operator.txn({ then: isHolderFirst ? deletes : deletes.toReversed() });
      expect(await result).to.include({ code: "LEASE_NOT_FOUND" });
    }
  });
});

describe("an election", () => {
  useNode();

  it("reports the leader, its proclaimed value, and its successor", async () => {
    expect(await client.leaderOf("e")).to.equal(undefined);
    const first = await client.elect("e", { value: "one" });
    const second = client.elect("e", { value: "two" });
    await world.clock.settle();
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
    expect(rejected).to.be.instanceOf(BalsaError).and.include({ code: "PRECONDITION_FAILED", outcome: "not-applied" });
  });
});

describe("a lock with a function", () => {
  useNode();

  it("is held while the function runs, and resolves with its result", async () => {
    const holders: string[][] = [];
    const fence: number = await client.lock("a", async (lock) => {
      holders.push(await keys(), [lock.key]);
      return lock.fence;
    });
    expect(fence).to.be.above(0);
    expect(holders[0]).to.deep.equal(holders[1]);
    const ttlMs: number = await client.lock("a", { ttl: "3s" }, async () => {
      return (await operator.leases.get((await leases())[0] ?? "")).ttlMs;
    });
    expect(ttlMs).to.equal(3_000);
    expect(await client.lock("a", undefined, (lock) => lock.name)).to.equal("a");
    expect([await keys(), await leases()]).to.deep.equal([[], []]);
  });

  it("is released when the function throws, and passes that error on unchanged", async () => {
    const error = new BalsaError("KEY_NOT_FOUND", "of the program");
    const run = (): never => {
      throw error;
    };
    expect(await client.lock("a", run).catch((cause: unknown) => cause)).to.equal(error);
    expect([await keys(), await leases()]).to.deep.equal([[], []]);
  });

  it("fails after the function has returned if it was lost meanwhile", async () => {
    let hasReturned = false;
    const run = async (lock: Lock): Promise<void> => {
      await operator.delete(lock.key);
      await fired(lock.lost);
      await operator.get("a");
      hasReturned = true;
    };
    const error = await client.lock("a", run).catch((cause: unknown) => cause);
    expect(error).to.include({ code: "LEASE_NOT_FOUND", outcome: "unknown" });
    expect(hasReturned).to.equal(true);
  });

  for (const [what, remove] of [
    ["key", (key: string) => operator.delete(key)],
    ["lease", revokeLeaseOf],
  ] as const) {
    it(`fails if its ${what} is gone at the release, although the client has not heard of that`, async () => {
      own.rejectsWatches = true;
      const run = async ({ key, lost }: Lock): Promise<void> => {
        await remove(key);
        expect(lost.aborted).to.equal(false);
      };
      const error = await client.lock("a", run).catch((cause: unknown) => cause);
      expect(error).to.include({ code: "LEASE_NOT_FOUND", outcome: "unknown" });
      expect(await leases()).to.deep.equal([]);
    });
  }

  it("succeeds if its release is applied, and then repeated", async () => {
    const run = (): string => {
      own.onNext((body) => body.includes('"delete"'), "lose response");
      return "done";
    };
    const result = client.lock("a", run);
    await world.clock.advance(1_000);
    expect([await result, count(/^POST \/txn/), await keys(), await leases()]).to.deep.equal(["done", 3, [], []]);
  });

  it("succeeds after one timeout if the outcome of its release is unknown", async () => {
    let result: unknown = "running";
    void client.lock("a", () => own.disconnect()).then((value) => (result = value));
    await world.clock.advance(5_000);
    expect(result).to.equal(undefined);
    own.reconnect();
    await world.clock.advance(2_000);
    expect(await keys()).to.deep.equal([]);
  });

  it("lets the function release it early", async () => {
    expect(await client.lock("a", (lock) => lock.release().then(keys))).to.deep.equal([]);
  });

  it("does not call the function without the lock", async () => {
    await using _held = await operator.lock("a");
    const result = client.lock("a", { waitMs: 0 }, () => expect.fail("it ran"));
    expect(await result.catch((cause: unknown) => cause)).to.include({ code: "TIMEOUT" });
  });

  it("rejects a Node-style callback and misplaced options, before it takes the lock", async () => {
    const run = (): void => undefined;
    const callback = (_error: unknown, _lock: unknown): void => undefined;
    const lock = client.lock.bind(client) as (...given: unknown[]) => Promise<unknown>;
    for (const given of [[callback], [{}, callback], [run, { ttl: "3s" }], [run, run], [{}, run, run], [{}, "run"]])
      expect(await lock("a", ...given).catch((cause: unknown) => cause)).to.include({ code: "BAD_REQUEST" });
    expect(own.requests).to.deep.equal([]);
  });
});

for (const call of ["lock", "elect"] as const) {
  describe(`the timeoutMs of ${call}`, () => {
    useNode();

    /** Starts a waiter behind a holder. */
    async function wait(options: LockOptions, waiter = client): Promise<{ result: unknown }> {
      await operator[call]("a");
      const state: { result: unknown } = { result: "waiting" };
      void waiter[call]("a", options)
        .catch((cause: unknown) => cause)
        .then((result) => (state.result = result));
      await world.clock.settle();
      return state;
    }

    for (const [options, endMs] of [
      [{ timeoutMs: 2_000 }, 2_000],
      [{ timeoutMs: 90_000 }, 90_000],
      [{ timeoutMs: 2_000, waitMs: 5_000 }, 5_000],
      [{ timeoutMs: 5_000, waitMs: 2_000 }, 2_000],
    ] as const) {
      it(`ends ${JSON.stringify(options)} after ${endMs} ms, and leaves nothing behind`, async () => {
        const state = await wait(options);
        await world.clock.advance(endMs - 1);
        expect(state.result).to.equal("waiting");
        await world.clock.advance(1);
        expect(state.result).to.include({ code: "TIMEOUT", outcome: "not-applied" });
        expect([(await keys()).length, (await leases()).length]).to.deep.equal([1, 1]);
      });
    }

    it("takes only what is free with 0", async () => {
      expect((await wait({ timeoutMs: 0 })).result).to.include({ code: "TIMEOUT" });
      expect(await client[call]("b", { timeoutMs: 0 })).to.include({ name: "b" });
    });

    it("ends the wait in an outage too", async () => {
      const state = await wait({ timeoutMs: 2_000 });
      own.disconnect();
      await world.clock.advance(3_000);
      expect(state.result).to.include({ code: "TIMEOUT" });
      await world.clock.advance(10_000);
      expect(await keys()).to.have.length(1);
    });

    it("has no effect on the holder", async () => {
      const held = await client[call]("a", { timeoutMs: 2_000 });
      await world.clock.advance(20_000);
      expect([held.lost.aborted, await keys()]).to.deep.equal([false, [held.key]]);
    });

    it("is not the client's", async () => {
      const state = await wait({}, world.add({ timeoutMs: 1_000 }).client);
      await world.clock.advance(70_000);
      expect(state.result).to.equal("waiting");
    });
  });
}
