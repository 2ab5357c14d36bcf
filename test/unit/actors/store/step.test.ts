import { expect } from "chai";
import { describe, it } from "mocha";
import { batchChangesMax } from "../../../../src/actors/store/batch.ts";
import type { Generation } from "../../../../src/actors/store/input.ts";
import { encode } from "../../../../src/base/cbor/codec.ts";
import { AssertionError } from "../../../../src/base/errors/assert.ts";
import { currentKey } from "../../../../src/kv/rows/keys.ts";
import { RecordFormatError } from "../../../../src/kv/rows/record.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { CommandFormatError } from "../../../../src/storage/format/command.ts";
import { redoBytesMax } from "../../../../src/storage/state/redo-file.ts";
import {
  applyMessage,
  bytes,
  command,
  configuration,
  configurationAt,
  metadata,
  origin,
  put,
  putAll,
  SteppedStore,
} from "./support.ts";

describe("the store's step", () => {
  it("first reports its position, and which state ingress should read", () => {
    const { effects } = new SteppedStore();
    expect(effects.toRaft).to.deep.equal([
      { kind: "opened", appliedIndex: 0, appliedTerm: 0, configuration: emptyConfiguration },
    ]);
    expect(effects.toIngress).to.deep.equal([
      { kind: "generationReady", generation: 1, path: "/state/1", overtakenTerm: 0 },
      { kind: "metadataChanged", isComplete: true, items: [], appliedIndex: 0 },
    ]);
    expect(effects.applied?.revision).to.equal(0);
  });

  it("responds to raft and ingress only after its batch is written and published", async () => {
    const store = new SteppedStore();
    const begun = store.raft(applyMessage([put(1, "a", "1"), put(2, "b", "2", { term: 3 })]));
    expect(begun.toRaft).to.deep.equal([]);
    expect(begun.toIngress).to.deep.equal([]);
    expect(begun.applied).to.equal(null);
    const done = await store.finishWrite();
    expect(done.applied).to.include({ appliedIndex: 2, revision: 2 });
    expect(done.toRaft).to.deep.equal([{ kind: "applied", index: 2 }]);
    expect(done.toIngress).to.deep.equal([
      {
        kind: "batchApplied",
        appliedIndex: 2,
        appliedTerm: 3,
        revision: 2,
        results: [
          [1, 1, [1, 1]],
          [2, 2, [1, 2]],
        ],
      },
    ]);
  });

  it("ends a batch after the command that brings it to its bound, and never splits one", async () => {
    const store = new SteppedStore();
    const many = Math.ceil(batchChangesMax * 0.6);
    store.raft(
      applyMessage([
        put(1, "a", "1"),
        putAll(2, many),
        putAll(3, many),
        putAll(4, batchChangesMax * 2),
        put(5, "b", "1"),
      ]),
    );
    const ends = [store.finishBatch().write?.meta.appliedIndex];
    for (let batch = 0; batch < 2; batch++) {
      await store.finishWrite();
      ends.push(store.finishBatch().write?.meta.appliedIndex);
    }
    expect(ends).to.deep.equal([3, 4, 5]);
    expect((await store.finishWrite()).write).to.equal(null);
  });

  it("writes one batch at a time, and collects later entries into the next, up to its limit", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([put(1, "a", "1")]));
    for (const index of [2, 3, 4, 5, 6]) {
      const step = store.raft(applyMessage([put(index, "a", String(index))]));
      expect(step.write).to.equal(null);
      expect(step.toRaft).to.deep.equal([]);
    }
    const second = await store.finishWrite();
    expect(second.toRaft).to.deep.equal([{ kind: "applied", index: 1 }]);
    expect(second.write?.meta.appliedIndex).to.equal(5);
    const third = await store.finishWrite();
    expect(third.toRaft).to.deep.equal([{ kind: "applied", index: 5 }]);
    expect(third.write?.meta.appliedIndex).to.equal(6);
    expect((await store.finishWrite()).write).to.equal(null);
  });

  it("also reports batches without results to ingress: from another process, or without a command", async () => {
    const store = new SteppedStore();
    store.raft(
      applyMessage(
        [{ kind: "noop", index: 1, term: 4, time: 1 }, configurationAt(2), put(3, "a", "1", { origin: origin + 1 })],
        [configuration],
      ),
    );
    const { toIngress } = await store.finishWrite();
    expect(toIngress).to.deep.equal([
      { kind: "batchApplied", appliedIndex: 3, appliedTerm: 1, revision: 1, results: [] },
    ]);
  });

  it("only updates the shared counters when no notification is requested and nothing is to settle", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([put(1, "a", "1", { origin: origin + 1 })], [], false));
    expect((await store.finishWrite()).toIngress, "a new term").to.have.length(1);
    store.raft(applyMessage([put(2, "a", "2", { origin: origin + 1 })], [], false));
    const quiet = await store.finishWrite();
    expect(quiet.toRaft).to.deep.equal([]);
    expect(quiet.toIngress).to.deep.equal([]);
    expect(quiet.applied?.appliedIndex).to.equal(2);
    expect(quiet.progress).to.include({ kind: "batchApplied", appliedIndex: 2, revision: 2 });
    store.raft(applyMessage([put(3, "a", "3")], [], false));
    const own = await store.finishWrite();
    expect(own.toIngress).to.have.length(1);
    expect(own.progress).to.equal(null);
  });

  it("sends raft one notification for all awaited entries that are applied", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([put(1, "a", "1")]));
    store.raft(applyMessage([put(2, "a", "2")]));
    store.raft(applyMessage([put(3, "a", "3")], [], false));
    expect((await store.finishWrite()).toRaft).to.deep.equal([{ kind: "applied", index: 1 }]);
    expect((await store.finishWrite()).toRaft).to.deep.equal([{ kind: "applied", index: 3 }]);
    expect(store.raft(applyMessage([put(4, "a", "4")], [], false)).toRaft).to.deep.equal([]);
    expect((await store.finishWrite()).toRaft).to.deep.equal([]);
  });

  it("asserts that entries come in order, each once", () => {
    const store = new SteppedStore();
    expect(() => store.raft(applyMessage([put(2, "a", "1")]))).to.throw(AssertionError);
    const other = new SteppedStore();
    other.raft(applyMessage([put(1, "a", "1")]));
    expect(() => other.raft(applyMessage([put(1, "a", "1")]))).to.throw(AssertionError);
  });

  it("applies a wide transaction as a no-op before the entry that raises the cluster version to 16", async () => {
    const store = new SteppedStore();
    const success = Array.from({ length: 129 }, (_, at) => bytes(`k${at}`)).map(
      (key) => ({ kind: "put", key, value: key, leaseId: 0, ttlMs: 0 }) as const,
    );
    const wide = (index: number) =>
      command({ kind: "txn", transaction: { compares: [], success, failure: [] } }, index);
    const { term, time } = wide(1);
    const change = { steps: [], transition: "auto", level: 16 } as const;
    const raise = { kind: "configuration", index: 2, term, time, change } as const;
    const { warnings } = store.raft(applyMessage([wide(1), raise, wide(3)], [{ ...configuration, level: 16 }]));
    expect(warnings).to.deep.equal([
      "log entry 1 is rejected and changes nothing (operations in the transaction: 129, and the limit is 128)",
    ]);
    expect((await store.finishWrite()).applied).to.include({ appliedIndex: 3, revision: 1 });
  });

  it("applies a well-formed command beyond a limit as a no-op, warns, and goes on", async () => {
    const store = new SteppedStore();
    const name = new Uint8Array(258);
    const beyond = command({ kind: "metadata", space: "tokens", name, value: bytes("v"), expected: "any" }, 2);
    const { warnings } = store.raft(applyMessage([put(1, "a", "1"), beyond, put(3, "b", "2")]));
    expect(warnings).to.deep.equal([
      "log entry 2 is rejected and changes nothing (UTF-8 bytes in the name: 258, and the limit is 256)",
    ]);
    const done = await store.finishWrite();
    expect(done.applied).to.include({ appliedIndex: 3, revision: 2 });
    expect(done.toIngress.map(({ kind }) => kind)).to.deep.equal(["batchApplied"]);
  });

  it("stops at an unknown command or a damaged record", async () => {
    const store = new SteppedStore();
    const foreign = { ...put(1, "a", "1"), command: encode([99, 1, 1]) };
    expect(() => store.raft(applyMessage([foreign]))).to.throw(CommandFormatError);
    const other = new SteppedStore();
    await other.storage.write([{ key: currentKey(bytes("a")), value: new Uint8Array(50) }]);
    expect(() => other.raft(applyMessage([put(1, "a", "1")]))).to.throw(RecordFormatError);
  });
});

describe("the store's snapshots", () => {
  it("are made of what is applied, one at a time, and not when there is nothing new", async () => {
    const store = new SteppedStore();
    const none = { kind: "snapshotTaken", snapshot: null, bytes: 0 };
    expect(store.raft({ kind: "takeSnapshot" }).toRaft).to.deep.equal([none]);
    store.raft(applyMessage([put(1, "a", "1")]));
    await store.finishWrite();
    expect(store.raft({ kind: "takeSnapshot" }).tasks).to.deep.equal([{ kind: "makeSnapshot" }]);
    const rejected = store.raft({ kind: "takeSnapshot" });
    expect(rejected.toRaft).to.deep.equal([none]);
    expect(rejected.tasks).to.deep.equal([]);
    const snapshot = metadata(1);
    const made = store.step({ kind: "snapshotMade", snapshot, bytes: 10 });
    expect(made.toRaft).to.deep.equal([{ kind: "snapshotTaken", snapshot, bytes: 10 }]);
    expect(store.raft({ kind: "takeSnapshot" }).toRaft).to.deep.equal([none]);
  });

  it("wait for a pending batch that was reported as applied", async () => {
    const store = new SteppedStore(1e9, redoBytesMax);
    store.raft(applyMessage([put(1, "a", "1")]));
    expect(store.raft({ kind: "takeSnapshot" })).to.deep.include({ tasks: [], toRaft: [] });
    expect((await store.finishWrite()).tasks).to.deep.equal([{ kind: "makeSnapshot" }]);
  });

  it("do not stop it from applying while they are made", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([put(1, "a", "1")]));
    await store.finishWrite();
    store.raft({ kind: "takeSnapshot" });
    expect(store.raft(applyMessage([put(2, "a", "2")])).write?.meta.appliedIndex).to.equal(2);
  });

  it("are installed only after the write in flight, and announced only after ingress has switched to them", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([put(1, "a", "1")]));
    const snapshot = metadata(9, 5);
    const requested = store.raft({ kind: "installSnapshot", snapshot });
    expect(requested.tasks).to.deep.equal([]);
    const building = await store.finishWrite();
    expect(building.tasks).to.deep.equal([{ kind: "build", snapshot }]);
    expect(building.toRaft).to.deep.equal([{ kind: "applied", index: 1 }]);

    const built: Generation = {
      generation: 2,
      path: "/state/2",
      reader: store.storage,
      meta: { ...store.state.meta, appliedIndex: 9, appliedTerm: 5, revision: 6 },
      configuration,
    };
    const ready = store.step({ kind: "built", generation: built });
    expect(ready.toIngress).to.deep.equal([
      { kind: "generationReady", generation: 2, path: "/state/2", overtakenTerm: 5 },
    ]);
    expect(ready.toRaft).to.deep.equal([]);
    expect(ready.applied).to.equal(null);

    const stale = store.step({ kind: "ingress", message: { kind: "generationEntered", generation: 1 } });
    expect(stale.toRaft).to.deep.equal([]);
    const entered = store.step({ kind: "ingress", message: { kind: "generationEntered", generation: 2 } });
    expect(entered.applied).to.include({ appliedIndex: 9, revision: 6 });
    expect(entered.toRaft).to.deep.equal([{ kind: "snapshotInstalled", snapshot }]);
    expect(entered.toIngress).to.deep.equal([
      { kind: "metadataChanged", isComplete: true, items: [], appliedIndex: 9 },
      { kind: "batchApplied", appliedIndex: 9, appliedTerm: 5, revision: 6, results: [] },
    ]);
    expect(entered.tasks).to.deep.equal([{ kind: "retire", kept: 2 }]);
    expect(store.raft(applyMessage([put(10, "a", "1")])).write?.meta.appliedIndex).to.equal(10);
  });

  it("overtake queued entries when they are installed", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([put(1, "a", "1")]));
    store.raft(applyMessage([put(2, "a", "2")]), { kind: "installSnapshot", snapshot: metadata(9) });
    const building = await store.finishWrite();
    expect(building.write).to.equal(null);
    expect(building.tasks).to.deep.equal([{ kind: "build", snapshot: metadata(9) }]);
    expect(store.raft({ kind: "takeSnapshot" }).toRaft).to.deep.equal([
      { kind: "snapshotTaken", snapshot: null, bytes: 0 },
    ]);
  });
});
