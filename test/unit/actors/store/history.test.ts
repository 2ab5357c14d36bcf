import { expect } from "chai";
import { describe, it } from "mocha";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { retainedBytesMax } from "../../../../src/kv/machine/trim.ts";
import { applyMessage, command, put, SteppedStore } from "./support.ts";

describe("the store's history", () => {
  it("is compacted by commands of the leader's store, and cut a few chunks with each batch", async () => {
    const bound = 2000;
    const store = new SteppedStore(bound);
    store.lead(1);
    for (let count = 1; count <= 30; count++) {
      store.raft(applyMessage([put(store.state.receivedIndex + 1, `key ${count % 3}`, "x".repeat(50))]));
      await store.settle();
    }
    expect(store.proposed.length).to.be.above(5);
    expect(store.proposed.every(({ kind }) => kind === "compact")).to.equal(true);
    const { historyBytes, historyFrom, compactedRevision, revision, batch } = store.state.meta;
    expect(historyBytes).to.be.within(1, bound);
    expect(compactedRevision).to.be.within(15, 29);
    expect(historyFrom).to.be.within(compactedRevision - 1, compactedRevision);
    expect(revision).to.equal(30);
    expect(batch).to.be.above(30);
  });

  for (const historyYields of [true, false]) {
    it(historyYields ? "yields to the smallest disk, and logs that once" : "keeps a configured limit", async () => {
      const mebibyte = 1024 * 1024;
      const store = new SteppedStore();
      Object.assign(store.state.options, { historyYields });
      store.lead(1);
      const write = async (): Promise<number> => {
        for (let count = 0; count < 20; count++) {
          store.raft(applyMessage([put(store.state.receivedIndex + 1, "a", "x".repeat(100_000))]));
          await store.settle();
        }
        return store.state.meta.historyBytes / mebibyte;
      };
      store.raft({ kind: "leastSpare", id: "n3", spareBytes: 16 * mebibyte });
      expect(await write()).to.be.within(historyYields ? 1.5 : 3.5, historyYields ? 2 : 4);
      store.raft({ kind: "leastSpare", id: "n3", spareBytes: 0 });
      expect(await write()).to.be.within(historyYields ? 0.5 : 7, historyYields ? 1 : 8);
      store.raft({ kind: "leastSpare", id: "n1", spareBytes: Number.POSITIVE_INFINITY });
      expect(await write()).to.be.above(4);
      expect(store.warnings.filter((line) => line.includes("disk of n3"))).to.have.lengthOf(historyYields ? 1 : 0);
    });
  }

  /** A leader with 25 revisions. Each but the first counts 2 MB. */
  async function longHistory(): Promise<SteppedStore> {
    const store = new SteppedStore();
    store.lead(1);
    for (let index = 1; index <= 25; index++) {
      store.raft(applyMessage([put(index, "a", "x".repeat(1_000_000))]));
      await store.settle();
    }
    return store;
  }

  it("is shortened on request by one command, never beyond the kept revision, and logs what was dropped", async () => {
    const store = await longHistory();
    for (const keptRevision of [3, 25, 25]) {
      store.raft({ kind: "shortenHistory", keptRevision, keptBytes: 5_000_000 });
      await store.settle();
    }
    expect(store.shortenedBytes.map((bytes) => Math.round(bytes / 1e6))).to.deep.equal([44, 6, 6]);
    expect(store.proposed).to.deep.equal([3, 22].map((revision) => ({ kind: "compact", revision })));
    expect(store.warnings).to.have.lengthOf(2);
    expect(store.warnings[1]).to.match(/^the history before revision 22 was dropped.* 5\.7 of 4\d\.\d MiB stay/);
  });

  it("is reported as short before its chunks are dropped, which a snapshot then leaves out", async () => {
    const store = await longHistory();
    store.raft({ kind: "deferTrim", isDeferred: true }, { kind: "shortenHistory", keptRevision: 25, keptBytes: 1 });
    await store.settle();
    expect(store.shortenedBytes.map((bytes) => Math.round(bytes / 1e6))).to.deep.equal([2]);
    expect(store.state.meta).to.include({ compactedRevision: 24, historyFrom: 0 });
    expect(store.raft({ kind: "takeSnapshot" }).tasks).to.deep.equal([{ kind: "makeSnapshot", omitsCompacted: true }]);
  });

  it("loses its shortened chunks once the deferral ends", async () => {
    const store = await longHistory();
    store.raft({ kind: "deferTrim", isDeferred: true }, { kind: "shortenHistory", keptRevision: 25, keptBytes: 1 });
    await store.settle();
    store.raft({ kind: "deferTrim", isDeferred: false });
    await store.settle();
    expect(store.state.meta.historyFrom).to.be.within(23, 24);
  });

  it("is not shortened by a request that was withdrawn during its read", async () => {
    const store = await longHistory();
    store.raft({ kind: "shortenHistory", keptRevision: 25, keptBytes: 1 });
    store.raft({ kind: "shortenHistory", keptRevision: 0, keptBytes: 1 });
    await store.settle();
    expect([store.proposed, store.shortenedBytes]).to.deep.equal([[], [store.state.meta.historyBytes]]);
  });

  it("is not shortened by a follower, which reports that at once", () => {
    const { toRaft } = new SteppedStore().raft({ kind: "shortenHistory", keptRevision: 9, keptBytes: 1 });
    expect(toRaft).to.deep.equal([{ kind: "historyShortened", historyBytes: 0 }]);
  });

  it("is unchanged without a command: on a follower, and without a leader", async () => {
    const store = new SteppedStore(1);
    for (let index = 1; index <= 5; index++) store.raft(applyMessage([put(index, "a", "1")]));
    await store.settle();
    expect(store.proposed).to.deep.equal([]);
    expect(store.state.meta).to.include({ historyFrom: 0, compactedRevision: 0, revision: 5 });
    store.raft(applyMessage([command({ kind: "compact", revision: 4 }, 6)]));
    await store.settle();
    expect(store.state.meta.compactedRevision).to.equal(4);
    expect(store.state.meta.historyFrom).to.be.within(1, 4);
  });

  it("is dropped only after the compacting batch was published, and no further than the compaction", async () => {
    const store = new SteppedStore(1);
    const first = store.raft(applyMessage([put(1, "a", "1"), command({ kind: "compact", revision: 1 }, 2)]));
    expect(first.write?.meta).to.include({ compactedRevision: 1, historyFrom: 0 });
    expect(first.applied).to.equal(null);
    expect((await store.finishWrite()).applied).to.include({ compactedRevision: 1, historyFrom: 0 });
    const { write } = await store.readHistory();
    expect(write?.meta).to.include({ compactedRevision: 1, historyFrom: 1 });
    expect([...(write?.rows ?? [])].filter(({ value }) => value === null)).to.have.length(1);
  });

  async function compactedAfter(store: SteppedStore, value: string): Promise<void> {
    const compact = command({ kind: "compact", revision: 3 }, 4);
    for (const entry of [put(1, "a", "1"), put(2, "a", value), put(3, "a", value), compact]) {
      store.raft(applyMessage([entry]));
      await store.settle();
    }
  }

  const deferralEnds: readonly (readonly [string, (store: SteppedStore) => unknown])[] = [
    ["raft ends the deferral", (store) => store.raft({ kind: "deferTrim", isDeferred: false })],
    ["it leads", (store) => store.lead(1)],
    ["it exceeds its size limit", (store) => store.raft(applyMessage([put(5, "b", "x".repeat(2000))]))],
  ];
  for (const [title, end] of deferralEnds) {
    it(`stays on a follower that defers trimming, until ${title}`, async () => {
      const store = new SteppedStore(2000);
      store.raft({ kind: "deferTrim", isDeferred: true });
      await compactedAfter(store, "2");
      expect(store.state.meta).to.include({ compactedRevision: 3, historyFrom: 0 });
      end(store);
      await store.settle();
      expect(store.state.meta.historyFrom).to.be.at.least(2);
    });
  }

  it("keeps the changes of the compacted revision until the next compaction", async () => {
    const store = new SteppedStore(1e9);
    await compactedAfter(store, "2");
    expect(store.state.meta).to.include({ compactedRevision: 3, historyFrom: 2 });
    store.raft(applyMessage([put(5, "a", "3"), command({ kind: "compact", revision: 4 }, 6)]));
    await store.settle();
    expect(store.state.meta).to.include({ compactedRevision: 4, historyFrom: 3 });
  });

  it("drops the changes of the compacted revision if they are large", async () => {
    const store = new SteppedStore(1e9);
    await compactedAfter(store, "x".repeat(retainedBytesMax / 2));
    expect(store.state.meta).to.include({ compactedRevision: 3, historyFrom: 3, historyBytes: 0 });
  });

  it("drops the changes of the compacted revision once it exceeds its limit", async () => {
    const store = new SteppedStore(2000);
    await compactedAfter(store, "2");
    expect(store.state.meta.historyFrom).to.equal(2);
    store.raft(applyMessage([put(5, "b", "x".repeat(2000))]));
    await store.settle();
    expect(store.state.meta).to.include({ compactedRevision: 3, historyFrom: 3 });
  });

  it("is cut by age also when nothing is written", async () => {
    const store = new SteppedStore();
    for (let index = 1; index <= 20; index++) {
      store.raft(applyMessage([put(index, "a", "1")]));
      await store.settle();
    }
    store.lead(2e9);
    await store.settle({ time: 2e9 });
    expect(store.state.meta).to.include({ revision: 20, compactedRevision: 10 });
  });

  it("gets another compaction proposal when the first has failed, and not before", async () => {
    const store = new SteppedStore(1);
    store.lead(1);
    store.raft(applyMessage([put(1, "a", "1")]));
    await store.finishWrite();
    const proposals = async (): Promise<number> => {
      const requested = store.effects.tasks.some(({ kind }) => kind === "readHistory");
      return requested ? (await store.readHistory()).toRaft.filter(({ kind }) => kind === "storeProposal").length : 0;
    };
    expect(await proposals()).to.equal(1);
    store.raft({ kind: "time", term: 1, time: 900 });
    expect(await proposals()).to.equal(0);
    store.raft({ kind: "time", term: 1, time: 1100 });
    expect(await proposals()).to.equal(1);
  });

  it("counts as a disk failure when its chunks are missing", async () => {
    const store = new SteppedStore(1);
    store.raft(applyMessage([put(1, "a", "1")]));
    await store.finishWrite();
    expect(() => store.step({ kind: "historyRead", chunks: [] })).to.throw(StorageError);
  });
});
