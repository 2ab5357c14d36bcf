import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";

describe("a busy leader whose commits need only n2", () => {
  let raft: SteppedRaft;
  let proposalId = 0;

  const envelope = (from: string) => ({ from, to: "n1", term: raft.core.currentTerm });
  const response = (from: string) =>
    raft.receive({ kind: "appendEntriesMatched", ...envelope(from), matchIndex: raft.core.log.lastIndex });
  const propose = (bytes = 2) =>
    raft.step({
      kind: "fromIngress",
      message: { kind: "propose", proposalId: ++proposalId, commands: [new Uint8Array(bytes)] },
    });

  async function commit(writes: number): Promise<void> {
    for (let write = 0; write < writes; write += 1) {
      await propose();
      await response("n2");
    }
  }

  /** The appends with entries since the last call: their receivers and entry counts. */
  function sent(): string {
    const appends = raft.toPeers.splice(0).filter((message) => message.kind === "appendEntriesRequest");
    return appends.flatMap(({ to, entries }) => (entries.length > 0 ? [`${to}:${entries.length}`] : [])).join(" ");
  }

  beforeEach(async () => {
    raft = await SteppedRaft.start(snapshotAt(5));
    await raft.elect();
    await response("n2");
    await response("n3");
    await commit(4);
    await response("n3");
    await raft.step({ kind: "tick" });
    sent();
  });

  it("sends n3 one append for each deferral", async () => {
    for (const deferrals of [1, 2]) {
      await commit(3);
      expect(sent()).to.equal("n2:1 n2:1 n2:1");
      await raft.step({ kind: "deferralOver" });
      expect(sent()).to.equal("n3:3");
      expect(raft.deferralsBegun).to.equal(deferrals);
    }
  });

  it("commits with n3 after one deferral when n2 falls silent, and waits for no other", async () => {
    await propose();
    await raft.step({ kind: "deferralOver" });
    expect(sent()).to.equal("n2:1 n3:1");
    await response("n3");
    expect(raft.core.log.commitIndex).to.equal(raft.core.log.lastIndex);
    await propose();
    expect(sent()).to.equal("n3:1");
  });

  it("sends deferred entries at a tick, and defers nothing once writes are rare", async () => {
    await commit(2);
    await raft.step({ kind: "tick" });
    await commit(1);
    expect(sent()).to.equal("n2:1 n2:1 n3:2 n2:1 n3:1");
  });

  it("sends at once when n3 has a read, and for some appends after it", async () => {
    await commit(2);
    sent();
    await raft.receive({ kind: "readIndexRequest", ...envelope("n3"), readId: 1 });
    expect(sent()).to.equal("n3:2");
    await commit(4);
    expect(sent()).to.equal("n2:1 n3:1 n2:1 n3:1 n2:1 n3:1 n2:1");
  });

  it("sends at once when n3 is to lead", async () => {
    await commit(1);
    await raft.step({ kind: "fromIngress", message: { kind: "transferLeadership", transferee: "n3" } });
    expect(sent()).to.equal("n2:1 n3:1");
  });

  it("sends at once when the connection of n2 is reset", async () => {
    await propose();
    await raft.step({ kind: "peerDisconnected", peer: "n2" });
    expect(sent()).to.equal("n2:1 n3:1");
  });

  it("sends large entries at once", async () => {
    await propose(1024 * 1024);
    expect(sent()).to.equal("n2:1 n3:1");
  });
});

describe("a leader with many reads that only n2 has to confirm", () => {
  let raft: SteppedRaft;
  let readId = 0;

  const envelope = (from: string) => ({ from, to: "n1", term: raft.core.currentTerm });
  const request = () => raft.step({ kind: "fromIngress", message: { kind: "readIndex", readId: ++readId } });
  const confirm = (from: string, readRound = raft.core.reads.round) =>
    raft.receive({ kind: "heartbeatResponse", ...envelope(from), readRound });
  const isGranted = () => raft.toIngress.flat().some((each) => each.kind === "readGranted" && each.readId === readId);
  /** The receivers of heartbeats since the last call. */
  const requested = () => raft.toPeers.splice(0).flatMap(({ kind, to }) => (kind === "heartbeatRequest" ? [to] : []));

  beforeEach(async () => {
    raft = await SteppedRaft.start(snapshotAt(5));
    await raft.elect();
    await raft.receive({ kind: "appendEntriesMatched", ...envelope("n2"), matchIndex: raft.core.log.lastIndex });
    for (let reads = 0; reads < 4; reads += 1) {
      await request();
      await confirm("n2");
    }
    requested();
    await request();
  });

  it("does not contact n3", async () => {
    expect(isGranted()).to.equal(false);
    await confirm("n2");
    expect(isGranted()).to.equal(true);
    await raft.step({ kind: "deferralOver" });
    expect(requested()).to.deep.equal(["n2"]);
  });

  it("contacts n3 after one deferral when n2 falls silent, and at once from then on", async () => {
    expect(raft.state.isDeferring).to.equal(true);
    await raft.step({ kind: "deferralOver" });
    expect(requested()).to.deep.equal(["n2", "n3"]);
    await confirm("n3");
    expect(isGranted()).to.equal(true);
    await request();
    expect(requested()).to.deep.equal(["n3"]);
  });

  it("does not count an earlier response of n3 for a round that it was not sent", async () => {
    await confirm("n3", raft.core.reads.round - 1);
    expect(isGranted()).to.equal(false);
  });

  it("contacts n3 at once when the connection of n2 is reset", async () => {
    await raft.step({ kind: "peerDisconnected", peer: "n2" });
    expect(requested()).to.deep.equal(["n2", "n3"]);
  });

  it("sends both the heartbeat of a tick, and the next round", async () => {
    requested();
    await raft.step({ kind: "tick" });
    await confirm("n2");
    await request();
    expect(requested()).to.deep.equal(["n2", "n3", "n2", "n3"]);
  });
});
