import { expect } from "chai";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { reportedBytesMaxOf } from "../../../../src/actors/store/execute-effects.ts";
import { encode } from "../../../../src/base/cbor/codec.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { resultFromWire } from "../../../../src/kv/result.ts";
import { changesOfChunk } from "../../../../src/kv/rows/history.ts";
import { tokenToWire } from "../../../../src/kv/token.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import { encodeCommand } from "../../../../src/storage/format/command.ts";
import { applyMessage, bytes, command, metadata, origin, put, putAll, SteppedStore } from "./support.ts";

const all: Operation = { kind: "deleteRange", range: { from: new Uint8Array(0), to: null } };

describe("the changes in a batch's message", () => {
  /** For each batch, its changes as `<revision>.<ordinal> <key>`. */
  async function reportsOf(bytesMax: number, ...entries: readonly Entry[]): Promise<(string[] | undefined)[]> {
    const store = new SteppedStore();
    store.reportedBytesMax = bytesMax;
    store.raft(applyMessage(entries));
    return (await store.settle())
      .filter((message) => message.kind === "batchApplied")
      .map(({ changes }) => changes && [...changesOfChunk(...changes)])
      .map((changes) =>
        changes?.map(({ revision, ordinal, key }) => `${revision}.${ordinal} ${Buffer.from(key).toString()}`),
      );
  }

  it("are all of the batch's, in order", async () => {
    const reports = await reportsOf(1000, put(1, "a", "1"), putAll(2, 2), put(3, "a", "2"));
    expect(reports).to.deep.equal([["1.0 a", "2.0 key 0", "2.1 key 1", "3.0 a"]]);
  });

  it("are left out above the limit, which counts old values too", async () => {
    expect(await reportsOf(0, put(1, "a", "1"))).to.deep.equal([undefined]);
    expect(await reportsOf(1000, put(1, "a", "x".repeat(600)), put(2, "a", ""))).to.deep.equal([undefined]);
  });

  it("are left out if only the batch's last chunk is small", async () => {
    expect(await reportsOf(1000, put(1, "a", "x".repeat(70_000)), put(2, "b", "1"))).to.deep.equal([undefined]);
  });

  it("are wanted only while a watch is open, and ingress reads its messages", () => {
    const counters = new SharedCounters(createCounterMemory());
    counters.set("stateAwaited", 1);
    expect(reportedBytesMaxOf(counters)).to.equal(0);
    counters.set("stateWatched", 1);
    expect(reportedBytesMaxOf(counters)).to.equal(16 * 1024);
    counters.set("store>ingress:sent", 16);
    expect(reportedBytesMaxOf(counters)).to.equal(0);
    counters.set("store>ingress:received", 1);
    expect(reportedBytesMaxOf(counters)).to.equal(16 * 1024);
  });
});

describe("commands that need rows in order", () => {
  it("wait for the rows, keep their order, and see the effects of earlier commands", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([putAll(1, 20)]));
    await store.settle();
    store.raft(
      applyMessage([put(2, "before", "1"), command(all, 3), put(4, "after", "1"), command(all, 5), command(all, 6)]),
    );
    const reported = await store.settle();
    const results = reported.flatMap((message) =>
      message.kind === "batchApplied" ? message.results.map(([, , result]) => resultFromWire(result)) : [],
    );
    expect(results.slice(1)).to.deep.equal([
      { kind: "deleted", deleted: 21 },
      { kind: "put", modRevision: 4 },
      { kind: "deleted", deleted: 1 },
      { kind: "deleted", deleted: 0 },
    ]);
    expect(store.state.meta).to.include({ appliedIndex: 6, revision: 5 });
  });

  it("block writes while their rows are read", async () => {
    const store = new SteppedStore();
    const { tasks, write } = store.raft(applyMessage([command(all, 1)]));
    expect(tasks.map(({ kind }) => kind)).to.deep.equal(["readRows"]);
    expect(write).to.equal(null);
    expect(store.raft(applyMessage([put(2, "a", "1")])).write).to.equal(null);
    await store.settle();
    expect(store.state.meta.appliedIndex).to.equal(2);
  });

  it("hold up the installation of a snapshot until their rows are read, and are overtaken by it", async () => {
    const store = new SteppedStore();
    const requested = store.raft(applyMessage([command(all, 1)]));
    const task = requested.tasks[0];
    if (task?.kind !== "readRows") throw new Error("rows are wanted");
    const snapshot = metadata(9);
    expect(store.raft({ kind: "installSnapshot", snapshot }).tasks).to.deep.equal([]);
    const pieces = task.wanted.map((wanted) => ({ wanted, rows: [], complete: true }));
    expect(store.step({ kind: "rowsRead", pieces }).tasks).to.deep.equal([{ kind: "build", snapshot }]);
    expect(store.effects.write).to.equal(null);
  });

  it("read the rows of leases that expire together in one task", async () => {
    const store = new SteppedStore();
    const grant: Operation = { kind: "leaseGrant", ttlMs: 1000 };
    const leased: Operation = {
      kind: "put",
      key: bytes("a"),
      value: bytes("1"),
      leaseId: 128,
      condition: { kind: "none" },
    };
    store.raft(applyMessage([command(grant, 1), command(grant, 2), command(leased, 3)]));
    await store.settle();
    const revoke = (leaseId: number, index: number) => command({ kind: "leaseRevoke", leaseId }, index);
    const { tasks } = store.raft(applyMessage([revoke(128, 4), revoke(256, 5), revoke(128, 6)]));
    expect(tasks.map((task) => task.kind === "readRows" && task.wanted.length)).to.deep.equal([2]);
    await store.settle();
    expect(store.state.meta).to.include({ appliedIndex: 6, leases: 0, revision: 2 });
  });
});

describe("commands with a token", () => {
  const grant: Operation = { kind: "leaseGrant", ttlMs: 1000 };

  function leased(leaseId: number, key: string): Operation {
    return { kind: "put", key: bytes(key), value: bytes("1"), leaseId, condition: { kind: "none" } };
  }

  function keepAlive(leaseId: number, index: number): Entry {
    const operation: Operation = { kind: "leaseKeepAlive", leaseIds: [leaseId] };
    const sent = encodeCommand({ origin, sequence: index, principal: { token: bytes("t"), index: 1 }, operation });
    return { kind: "command", index, term: 1, time: index, command: sent };
  }

  /** A store with a token that may write the prefix `a`, after applying `operations`. */
  async function prepared(...operations: Operation[]): Promise<SteppedStore> {
    const store = new SteppedStore();
    const permissions = { read: [], write: [bytes("a")], observe: false, admin: false };
    const value = encode(tokenToWire({ hash: new Uint8Array(32), endsAtMs: 0, permissions }));
    const token: Operation = { kind: "metadata", space: "tokens", name: bytes("t"), value, expected: "any" };
    store.raft(applyMessage([token, ...operations].map((operation, at) => command(operation, at + 1))));
    await store.settle();
    return store;
  }

  it("read the rows for their lease checks together", async () => {
    const store = await prepared(grant, grant, leased(256, "a1"), leased(384, "b1"));
    const { tasks } = store.raft(applyMessage([keepAlive(256, 6), keepAlive(384, 7), keepAlive(256, 8)]));
    // For each of the two leases: the ranges before and after the token's prefix.
    expect(tasks.map((task) => task.kind === "readRows" && task.wanted.length)).to.deep.equal([4]);
    const reported = await store.settle();
    const kinds = reported.flatMap((message) =>
      message.kind === "batchApplied" ? message.results.map(([, , result]) => resultFromWire(result).kind) : [],
    );
    expect(kinds).to.deep.equal(["leasesRenewed", "forbidden", "leasesRenewed"]);
  });

  it("read none of a lease's keys that the token may write, however many there are", async () => {
    const keys = Array.from({ length: 20 }, (_, at) => leased(256, `a${at}`));
    const store = await prepared(grant, ...keys);
    const read = store.storage.read.bind(store.storage);
    let rows = 0;
    store.storage.read = async (scan) => {
      const found = await read(scan);
      rows += found.length;
      return found;
    };
    store.raft(applyMessage([keepAlive(256, 23)]));
    await store.settle();
    expect([store.state.meta.appliedIndex, rows]).to.deep.equal([23, 0]);
  });
});

describe("a large command", () => {
  const many = 5000;

  it("is executed over many steps that also serve others, and is written and published as one batch", async () => {
    const store = new SteppedStore();
    const begun = store.raft(applyMessage([putAll(1, many)]));
    expect(begun).to.deep.include({ tasks: [{ kind: "rest" }], working: true, write: null });
    const message = {
      kind: "readSnapshotChunk",
      to: "n2",
      lastIncludedIndex: 1,
      lastIncludedTerm: 1,
      offset: 0,
      bytesMax: 1,
    } as const;
    expect(store.raft(message)).to.deep.include({ tasks: [{ kind: "readChunk", message }], write: null });
    store.step({ kind: "rested" });
    expect(store.effects).to.deep.include({ tasks: [{ kind: "rest" }], write: null, applied: null });
    const made = store.finishBatch();
    expect(made.write?.meta).to.include({ appliedIndex: 1, revision: 1 });
    expect(made.applied).to.equal(null);
    expect((await store.finishWrite()).applied).to.include({ appliedIndex: 1, revision: 1 });
  });

  it("deletes each key of a range in one revision, however often it waits for rows", async () => {
    const store = new SteppedStore();
    store.raft(applyMessage([putAll(1, many), command(all, 2), put(3, "a", "1"), command(all, 4)]));
    const reported = await store.settle();
    const results = reported.flatMap((message) =>
      message.kind === "batchApplied" ? message.results.map(([, , result]) => resultFromWire(result)) : [],
    );
    expect(results.filter(({ kind }) => kind === "deleted")).to.deep.equal([
      { kind: "deleted", deleted: many },
      { kind: "deleted", deleted: 1 },
    ]);
    expect(store.state.meta).to.include({ revision: 4, stateHash: 0 });
  });

  it("is abandoned for a snapshot that includes it", () => {
    const store = new SteppedStore();
    store.raft(applyMessage([putAll(1, many)]));
    const snapshot = metadata(9);
    expect(store.raft({ kind: "installSnapshot", snapshot }).tasks).to.deep.equal([]);
    expect(store.step({ kind: "rested" })).to.deep.include({ tasks: [{ kind: "build", snapshot }], write: null });
  });

  it("postpones history drops that were planned meanwhile to the next batch", async () => {
    const store = new SteppedStore(1);
    store.raft(applyMessage([put(1, "a", "1"), put(2, "a", "2")]));
    await store.finishWrite();
    store.raft(applyMessage([command({ kind: "compact", revision: 2 }, 3)]));
    expect((await store.finishWrite()).tasks.map(({ kind }) => kind)).to.deep.equal(["readHistory"]);
    store.raft(applyMessage([putAll(4, many)]));
    await store.readHistory();
    store.step({ kind: "rested" });
    expect(store.finishBatch().write?.meta).to.include({ appliedIndex: 4, historyFrom: 0 });
    expect((await store.finishWrite()).write?.meta).to.include({ appliedIndex: 4, historyFrom: 2 });
  });
});
