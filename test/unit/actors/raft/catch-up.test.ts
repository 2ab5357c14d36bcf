import { expect } from "chai";
import { describe, it } from "mocha";
import type { StoreToRaft } from "../../../../src/actors/protocol/raft-store.ts";
import { step } from "../../../../src/raft/step.ts";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";

const lastIndex = 106;
const envelope = { to: "n1", term: 2 } as const;

/** A leader that has applied 101 entries after its snapshot. n3 has none of them, and has just responded. */
async function leaderWithLaggard(
  fromStore: readonly StoreToRaft[] = [],
  { snapshotCost, keyChanges } = { snapshotCost: 10_000, keyChanges: 100 },
): Promise<SteppedRaft> {
  const raft = await SteppedRaft.start(snapshotAt(5));
  raft.snapshotCost = snapshotCost;
  await raft.elect();
  for (const message of fromStore) await raft.step({ kind: "fromStore", message });
  const commands = Array.from({ length: 100 }, () => new Uint8Array(10));
  step(raft.core, { kind: "propose", proposalId: 1, proposal: { kind: "commands", commands } });
  await raft.step({ kind: "tick" });
  await raft.receive({ ...envelope, kind: "appendEntriesMatched", from: "n2", matchIndex: lastIndex });
  await raft.step({ kind: "tick" });
  raft.appliedIndex = lastIndex;
  raft.keyChanges = keyChanges;
  raft.toPeers.length = 0;
  await raft.receive({ ...envelope, kind: "heartbeatResponse", from: "n3", readRound: 0 });
  return raft;
}

function snapshotRequests(raft: SteppedRaft): number {
  return raft.toStore.filter(({ kind }) => kind === "takeSnapshot").length;
}

function appendsToLaggard(raft: SteppedRaft): number {
  return raft.toPeers.filter(({ kind, to }) => kind === "appendEntriesRequest" && to === "n3").length;
}

describe("a snapshot for a member that is far behind", () => {
  it("is requested once, and its transfer outlasts responses to earlier appends", async () => {
    const raft = await leaderWithLaggard();
    await raft.step({ kind: "tick" });
    expect(snapshotRequests(raft)).to.equal(1);
    const snapshot = { ...snapshotAt(lastIndex), lastIncludedTerm: 2 };
    await raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot, bytes: 1 } });
    expect(raft.sendSnapshots.map((sent) => [sent.to, sent.snapshot])).to.deep.equal([["n3", snapshot]]);
    await raft.receive({ ...envelope, kind: "appendEntriesMatched", from: "n3", matchIndex: 6 });
    await raft.step({ kind: "tick" });
    expect([snapshotRequests(raft), appendsToLaggard(raft)]).to.deep.equal([1, 0]);
  });

  it("is not requested again if the store has made none", async () => {
    const raft = await leaderWithLaggard();
    await raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot: null, bytes: 0 } });
    await raft.step({ kind: "tick" });
    expect([snapshotRequests(raft), appendsToLaggard(raft)]).to.deep.equal([1, 1]);
  });

  it("is requested for entries that change many keys, but not for as many single writes", async () => {
    const batched = await leaderWithLaggard([], { snapshotCost: 1_000_000, keyChanges: 10_000 });
    const single = await leaderWithLaggard([], { snapshotCost: 1_000_000, keyChanges: 100 });
    expect([snapshotRequests(batched), snapshotRequests(single)]).to.deep.equal([1, 0]);
  });

  it("is not requested while a disk is too small for it", async () => {
    const raft = await leaderWithLaggard([{ kind: "spareChanged", spareBytes: 15_000 }]);
    await raft.step({ kind: "tick" });
    expect([snapshotRequests(raft), appendsToLaggard(raft)]).to.deep.equal([0, 1]);
  });
});
