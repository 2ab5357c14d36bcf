import { expect } from "chai";
import { describe, it } from "mocha";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";

/** Whether raft requests a snapshot at this log size. */
async function requestsSnapshotAt(raft: SteppedRaft, bytes: number): Promise<boolean> {
  const before = raft.toStore.length;
  await raft.step({ kind: "fromLog", message: { kind: "size", bytes } });
  return raft.toStore.slice(before).some(({ kind }) => kind === "takeSnapshot");
}

describe("the next snapshot", () => {
  it("is due at the bound, and then once the log has grown by half of that over what the last one left", async () => {
    const raft = await SteppedRaft.start(snapshotAt(5));
    const entries = [6, 7].map((index) => ({ kind: "noop", term: 1, index, time: 0 }) as const);
    const request = {
      kind: "appendEntriesRequest",
      from: "n2",
      to: "n1",
      term: 1,
      prevLogIndex: 5,
      prevLogTerm: 1,
    } as const;
    await raft.receive({ ...request, entries, leaderCommit: 7 });
    raft.appliedIndex = 7;
    const bound = raft.state.config.snapshotLogBytes;
    const isRequested = (bytes: number): Promise<boolean> => requestsSnapshotAt(raft, bytes);
    const made = (index: number): Promise<void> =>
      raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot: snapshotAt(index), bytes: 1 } });
    expect(await isRequested(bound)).to.equal(false);
    expect(await isRequested(bound + 1)).to.equal(true);
    expect(await isRequested(2 * bound), "one is under way").to.equal(false);
    await made(6);
    // The entries kept for followers exceed the bound by themselves.
    expect(await isRequested(1.5 * bound)).to.equal(false);
    expect(await isRequested(2 * bound)).to.equal(false);
    expect(await isRequested(2 * bound + 1)).to.equal(true);
    await made(7);
    // The entries kept for followers are now small.
    expect(await isRequested(0.1 * bound)).to.equal(false);
    expect(await isRequested(bound)).to.equal(false);
    expect(await isRequested(bound + 1)).to.equal(true);
  });

  it("is due when the allowance falls below a log that stands still", async () => {
    const raft = await SteppedRaft.start(snapshotAt(5));
    const bound = raft.state.config.snapshotLogBytes;
    raft.logAllowanceBytes = 3 * bound;
    expect(await requestsSnapshotAt(raft, 2 * bound)).to.equal(false);
    raft.logAllowanceBytes = bound;
    await raft.step({ kind: "tick" });
    expect(raft.toStore).to.deep.include({ kind: "takeSnapshot" });
  });

  it("is requested on a full disk, and again without a write if it did not fit", async () => {
    const raft = await SteppedRaft.start(snapshotAt(5));
    await raft.step({ kind: "fromStore", message: { kind: "freeSpaceChanged", freeSpace: "none" } });
    await requestsSnapshotAt(raft, 2 * raft.state.config.snapshotLogBytes);
    await raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot: null, bytes: 0 } });
    await raft.step({ kind: "tick" });
    expect(raft.toStore.filter(({ kind }) => kind === "takeSnapshot")).to.have.length(2);
  });

  it("is due earlier on a small disk", async () => {
    const raft = await SteppedRaft.start(snapshotAt(5));
    const mebibyte = 1024 * 1024;
    Object.assign(raft.state.config, { snapshotLogBytes: 64 * mebibyte });
    await raft.step({ kind: "fromStore", message: { kind: "spareChanged", spareBytes: 160 * mebibyte } });
    expect(await requestsSnapshotAt(raft, 20 * mebibyte)).to.equal(false);
    expect(await requestsSnapshotAt(raft, 20 * mebibyte + 1)).to.equal(true);
  });

  it("is due at once if the newest one is unusable, one at a time and only with free space", async () => {
    const raft = await SteppedRaft.start(snapshotAt(5));
    const requestsAfter = async (lastIncludedIndex: number): Promise<unknown[]> => {
      const before = raft.toStore.length;
      await raft.step({ kind: "fromStore", message: { kind: "snapshotUnusable", lastIncludedIndex } });
      return raft.toStore.slice(before);
    };
    const replacement = [{ kind: "takeSnapshot", replace: true }];
    expect(await requestsAfter(4), "an older one").to.deep.equal([]);
    expect(await requestsAfter(5)).to.deep.equal(replacement);
    expect(await requestsAfter(5), "one is being made").to.deep.equal([]);
    await raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot: null, bytes: 0 } });
    await raft.step({ kind: "fromStore", message: { kind: "freeSpaceChanged", freeSpace: "none" } });
    expect(await requestsAfter(5), "the disk is full").to.deep.equal([]);
    await raft.step({ kind: "fromStore", message: { kind: "freeSpaceChanged", freeSpace: "ample" } });
    expect(await requestsAfter(5)).to.deep.equal(replacement);
  });

  it("waits until the log exceeds its allowance, unless a bound is configured", async () => {
    for (const usesLogAllowance of [true, false]) {
      const raft = await SteppedRaft.start(snapshotAt(5));
      Object.assign(raft.state.config, { usesLogAllowance });
      raft.logAllowanceBytes = 3 * raft.state.config.snapshotLogBytes;
      expect(await requestsSnapshotAt(raft, raft.logAllowanceBytes)).to.equal(!usesLogAllowance);
      expect(await requestsSnapshotAt(raft, raft.logAllowanceBytes + 1)).to.equal(usesLogAllowance);
    }
  });
});
