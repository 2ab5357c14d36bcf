import { expect } from "chai";
import { describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import { machineLimits, operationsMax } from "../../../../src/kv/limits.ts";
import { currentKey, leaseKey } from "../../../../src/kv/rows/keys.ts";
import { applyMessage, bytes, command, configuration, configurationAt, dueRowsMax, SteppedStore } from "./support.ts";

const grant: Operation = { kind: "leaseGrant", ttlMs: 10_000 };

function leased(key: string, leaseId: number): Operation {
  return { kind: "put", key: bytes(key), value: bytes("v"), leaseId, condition: { kind: "none" } };
}

/** A store with a lease of 10 s, granted at 0 in term 1 as the first entry, with two keys. */
async function withLease(): Promise<SteppedStore> {
  const store = new SteppedStore();
  store.raft(applyMessage([command(grant, 1, 0), command(leased("a", 128), 2, 0), command(leased("b", 128), 3, 0)]));
  await store.settle();
  return store;
}

/** Sends the leader's cluster time to the store, and commits the store's proposals at once. */
async function at(store: SteppedStore, time: number, term = 1): Promise<void> {
  store.raft({ kind: "time", term, time });
  await store.settle({ time, term });
}

/** The number of leases that the store proposes to expire after its pending lease read. 0 if it reads none. */
async function proposals(store: SteppedStore): Promise<number> {
  const read = store.effects.tasks.find((task) => task.kind === "readDue");
  if (read === undefined) return 0;
  const { toRaft } = await store.readDue(read);
  return toRaft.reduce((sum, message) => sum + (message.kind === "storeProposal" ? message.commands.length : 0), 0);
}

function leasesPerCommand({ proposed }: SteppedStore): number[] {
  return proposed.map((operation) => (operation.kind === "leasesExpire" ? operation.leases.length : 0));
}

function holds(store: SteppedStore): boolean {
  return store.storage.get(leaseKey(128)) !== undefined;
}

describe("the leader's store expires leases", () => {
  it("when their time is up, with their keys, in one command", async () => {
    const store = await withLease();
    store.lead(1);
    await at(store, 9_999);
    expect(store.proposed).to.deep.equal([]);
    await at(store, 10_000);
    expect(store.proposed).to.deep.equal([{ kind: "leasesExpire", leases: [{ leaseId: 128, renewal: 0 }] }]);
    expect(holds(store)).to.equal(false);
    expect(store.state.meta).to.include({ leases: 0, revision: 3 });
    for (const key of ["a", "b"]) expect(store.storage.get(currentKey(bytes(key)))?.[5]).to.equal(2);
  });

  it("but not while they are kept alive", async () => {
    const store = await withLease();
    store.lead(1);
    for (const time of [8_000, 16_000, 24_000]) {
      const next = store.state.receivedIndex + 1;
      store.raft(applyMessage([command({ kind: "leaseKeepAlive", leaseIds: [128] }, next, time)]));
      await store.settle();
      await at(store, time + 9_000);
    }
    expect(holds(store)).to.equal(true);
    await at(store, 34_000);
    expect(holds(store)).to.equal(false);
  });

  it("but not as a follower, or with a time from another term", async () => {
    const store = await withLease();
    await at(store, 50_000);
    store.raft({ kind: "leading", leading: true, term: 2 });
    await at(store, 50_000, 1);
    // It leads term 2 but has applied no entry of that term, so it cannot know when the term started.
    await at(store, 50_000, 2);
    expect(store.proposed).to.deep.equal([]);
  });

  it("only after another full ttl under a new leader", async () => {
    const store = await withLease();
    store.raft(applyMessage([{ kind: "noop", index: 4, term: 2, time: 9_000 }]));
    await store.settle();
    store.raft({ kind: "leading", leading: true, term: 2 });
    await at(store, 18_999, 2);
    expect(store.proposed).to.deep.equal([]);
    await at(store, 19_000, 2);
    expect(holds(store)).to.equal(false);
  });

  it("and the proposal of a deposed leader, or one that a renewal has overtaken, does nothing", async () => {
    const store = await withLease();
    const expire: Operation = { kind: "leaseExpire", leaseId: 128, renewal: 0 };
    store.raft(
      applyMessage([
        { kind: "noop", index: 4, term: 2, time: 9_000 },
        command(expire, 5, 18_999, 2),
        command({ kind: "leaseKeepAlive", leaseIds: [128] }, 6, 18_999, 2),
        command(expire, 7, 60_000, 2),
      ]),
    );
    await store.settle();
    expect(holds(store)).to.equal(true);
    expect(store.state.meta.revision).to.equal(2);
  });

  it("once each, however long that takes to be applied", async () => {
    const store = await withLease();
    store.lead(10_000);
    expect(await proposals(store)).to.equal(1);
    for (const time of [10_500, 11_000, 30_000]) {
      store.raft({ kind: "time", term: 1, time });
      expect(store.effects.tasks).to.deep.equal([]);
      // Raft's acceptance changes nothing until the proposal is applied.
      store.raft({ kind: "storeProposalResponse", term: 1, lastIndex: 4 });
    }
    store.raft(applyMessage([command({ kind: "leaseExpire", leaseId: 128, renewal: 0 }, 4, 30_000)]));
    await store.settle();
    expect(holds(store)).to.equal(false);
  });

  it("again when the proposal was rejected, and in a new term as leader", async () => {
    const store = await withLease();
    store.lead(10_000);
    expect(await proposals(store)).to.equal(1);
    store.raft({ kind: "storeProposalResponse", term: 1, lastIndex: null });
    expect(await proposals(store)).to.equal(0);
    store.raft({ kind: "time", term: 1, time: 10_100 });
    expect(await proposals(store)).to.equal(1);
    store.raft({ kind: "leading", leading: false, term: 1 });
    store.lead(10_200);
    expect(await proposals(store)).to.equal(1);
  });

  it("again after a second if the applied proposal has left one", async () => {
    const store = await withLease();
    store.lead(10_000);
    // An earlier timestamp makes the command do nothing.
    await store.settle({ time: 9_999 });
    await at(store, 10_999);
    expect(holds(store)).to.equal(true);
    await at(store, 11_000);
    expect(holds(store)).to.equal(false);
  });

  it("also one that is applied so late that the search has passed its time", async () => {
    const store = await withLease();
    store.lead(10_000);
    await store.settle({ time: 10_000 });
    store.raft(applyMessage([command({ kind: "leaseGrant", ttlMs: 1000 }, store.state.receivedIndex + 1, 0)]));
    await store.settle({ time: 10_000 });
    expect(store.state.meta.leases).to.equal(0);
  });

  it("however many there are, some with each proposal, so that others can write in between", async () => {
    const store = new SteppedStore();
    const count = dueRowsMax * 2 + 5;
    store.raft(applyMessage(Array.from({ length: count }, (_, place) => command(grant, place + 1, 0))));
    await store.settle();
    store.lead(10_000);
    await store.settle({ time: 10_000 });
    expect(store.state.meta.leases).to.equal(0);
    expect(leasesPerCommand(store)).to.deep.equal([dueRowsMax, dueRowsMax, 5]);
  });

  it("as many at once as hold a bounded number of keys @slow", async () => {
    const store = new SteppedStore();
    const [leases, keys] = [3, Math.ceil(machineLimits.expiredKeysMax / 2) - 1];
    const grants = Array.from({ length: leases }, (_, place) => command(grant, place + 1, 0));
    const puts = Array.from({ length: leases * keys }, (_, at) => {
      const leaseId = 128 * (1 + (at % leases));
      return { kind: "put", key: bytes(`${at}`), value: bytes("v"), leaseId, ttlMs: 0 } as const;
    });
    const commands = Array.from({ length: Math.ceil(puts.length / operationsMax) }, (_, place) => {
      const success = puts.slice(place * operationsMax, (place + 1) * operationsMax);
      const transaction = { compares: [], success, failure: [] };
      return command({ kind: "txn", transaction }, leases + 1 + place, 0);
    });
    store.raft(applyMessage([...grants, ...commands]));
    await store.settle();
    store.lead(10_000);
    await store.settle({ time: 10_000 });
    expect(store.state.meta.leases).to.equal(0);
    expect(leasesPerCommand(store)).to.deep.equal([2, 1]);
  });

  it("with one command for all", async () => {
    const store = new SteppedStore();
    const raised = { ...configuration, level: 3 };
    const grants = Array.from({ length: 3 }, (_, place) => command(grant, place + 2, 0));
    store.raft(applyMessage([configurationAt(1), ...grants, command(leased("a", 512), 5, 0)], [raised]));
    await store.settle();
    store.lead(10_001);
    await store.settle({ time: 10_001 });
    const leases = [256, 384, 512].map((leaseId) => ({ leaseId, renewal: 0 }));
    expect(store.proposed).to.deep.equal([{ kind: "leasesExpire", leases }]);
    expect(store.state.meta).to.include({ leases: 0, revision: 2 });
  });

  it("without looking at any while none can be due", async () => {
    const store = await withLease();
    store.lead(1);
    await store.settle();
    for (const time of [100, 5_000, 9_900]) {
      store.raft({ kind: "time", term: 1, time });
      expect(store.effects.tasks).to.deep.equal([]);
    }
  });
});

describe("leases that an election has extended", () => {
  const count = 50 * dueRowsMax;

  /** A store with many leases of 60 s and more, granted at 0, that leads term 2 from `startTime` on. */
  async function afterElection(startTime: number): Promise<SteppedStore> {
    const store = new SteppedStore();
    const grants = Array.from({ length: count }, (_, place) => {
      return command({ kind: "leaseGrant", ttlMs: 60_000 + ((place * 37) % count) }, place + 1, 0);
    });
    store.raft(applyMessage([...grants, { kind: "noop", index: count + 1, term: 2, time: startTime }]));
    await store.settle();
    return store;
  }

  async function grantShort(store: SteppedStore, time: number): Promise<void> {
    store.raft(applyMessage([command({ kind: "leaseGrant", ttlMs: 1000 }, store.state.receivedIndex + 1, time, 2)]));
    await store.settle({ time, term: 2 });
  }

  it("are not read again when another lease is due", async () => {
    const store = await afterElection(50_000);
    store.lead(61_000, 2);
    await store.settle();
    for (const time of [62_000, 64_000]) {
      await grantShort(store, time);
      store.expiryReads = 0;
      await at(store, time + 1000, 2);
      expect(store.state.meta.leases).to.equal(count);
      expect(store.expiryReads).to.equal(1);
    }
  });

  it("do not come before a due lease if all were past their first time at the election", async () => {
    const store = await afterElection(70_000);
    await grantShort(store, 70_000);
    store.lead(71_000, 2);
    await store.settle({ time: 71_000, term: 2 });
    expect(store.state.meta.leases).to.equal(count);
    expect(store.readsBeforeProposal).to.have.lengthOf(1);
    expect(store.readsBeforeProposal[0]).to.be.at.most(3);
  });

  for (const startTime of [50_000, 60_200, 70_000]) {
    it(`each end at their new time, and are read twice in all (election at ${startTime})`, async () => {
      const store = await afterElection(startTime);
      store.lead(startTime + 59_999, 2);
      await store.settle();
      for (let ended = 0; ended <= count; ended += dueRowsMax) {
        await at(store, startTime + 59_999 + ended, 2);
        expect(store.state.meta.leases).to.equal(count - ended);
      }
      expect(leasesPerCommand(store).reduce((sum, leases) => sum + leases)).to.equal(count);
      expect(store.expiryReads).to.be.at.most((2 * count) / dueRowsMax + 2);
    });
  }
});
