import { expect } from "chai";
import { describe, it } from "mocha";
import { SteppedRaft, snapshotAt } from "../../../../support/actors/stepped-raft.ts";

const mebibyte = 1024 * 1024;

/** A follower with a snapshot of 400 MiB. The test's store makes each snapshot that is requested. */
class Follower {
  readonly raft: SteppedRaft;
  snapshots = 0;
  /** The size of a new snapshot; null if the store declines it. */
  bytesOf: (cost: number) => number | null = (cost) => cost;

  constructor(raft: SteppedRaft) {
    this.raft = raft;
    raft.appliedIndex = 5;
    raft.largestSnapshotBytes = 400 * mebibyte;
  }

  static async start(): Promise<Follower> {
    const raft = await SteppedRaft.start(snapshotAt(5));
    Object.assign(raft.core.options, { trailingEntries: 10_000, trailingBytesMax: 64 * mebibyte });
    return new Follower(raft);
  }

  /** Applies one entry per second, while the state has this size. */
  async run(seconds: number, mebibytes: number): Promise<void> {
    const { raft } = this;
    raft.snapshotCost = mebibytes * mebibyte;
    for (let second = 0; second < seconds; second += 1) {
      const index = raft.appliedIndex + 1;
      const entries = [{ kind: "noop", term: 1, index, time: 0 } as const];
      const request = { kind: "appendEntriesRequest", from: "n2", to: "n1", term: 1, prevLogTerm: 1 } as const;
      await raft.receive({ ...request, prevLogIndex: index - 1, entries, leaderCommit: index });
      raft.appliedIndex = index;
      await this.idle(1);
      if (raft.state.snapshotInFlight) await this.#makeSnapshot();
    }
  }

  /** Lets time pass without an entry, and without a response from the store. */
  async idle(seconds: number): Promise<void> {
    const { raft } = this;
    for (let ms = 0; ms < seconds * 1_000; ms += raft.state.config.options.tickMs) await raft.step({ kind: "tick" });
  }

  async #makeSnapshot(): Promise<void> {
    const { raft } = this;
    const bytes = this.bytesOf(raft.snapshotCost);
    const snapshot = bytes === null ? null : snapshotAt(raft.appliedIndex);
    this.snapshots += 1;
    raft.largestSnapshotBytes = bytes ?? raft.largestSnapshotBytes;
    await raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot, bytes: bytes ?? 0 } });
  }
}

function requestsOf(raft: SteppedRaft): number {
  return raft.toStore.filter(({ kind }) => kind === "takeSnapshot").length;
}

function removalsOf(raft: SteppedRaft): number[] {
  return raft.toStore.flatMap((message) => (message.kind === "removeSnapshots" ? [message.belowIndex] : []));
}

describe("a snapshot of a state that has shrunk", () => {
  it("is made once, after 20 s, and ends the log's need for the previous one", async () => {
    const node = await Follower.start();
    await node.run(19, 20);
    expect(node.snapshots).to.equal(0);
    await node.run(100, 20);
    expect(node.snapshots).to.equal(1);
    expect(removalsOf(node.raft)).to.deep.equal([5, 6]);
  });

  for (const [fileMebibytes, stateMebibytes, snapshots] of [
    [400, 200, 0],
    [400, 199, 1],
    [100, 37, 0],
    [100, 36, 1],
    [400, 0, 0],
  ] as const) {
    it(`is ${snapshots ? "" : "not "}made for a file of ${fileMebibytes} MiB at a cost of ${stateMebibytes} MiB`, async () => {
      const node = await Follower.start();
      node.raft.largestSnapshotBytes = fileMebibytes * mebibyte;
      await node.run(30, stateMebibytes);
      expect(node.snapshots).to.equal(snapshots);
    });
  }

  it("is not needed if the log has caused a small one, after which nothing is written", async () => {
    const node = await Follower.start();
    await node.run(3, 20);
    node.raft.state.snapshotInFlight = true;
    await node.run(1, 20);
    for (let ticks = 0; ticks < 3; ticks++) await node.raft.step({ kind: "tick" });
    expect([node.snapshots, removalsOf(node.raft)]).to.deep.equal([1, [5, 6]]);
  });

  it("is not made for a queue that fills and empties", async () => {
    const node = await Follower.start();
    for (let cycle = 0; cycle < 10; cycle += 1) {
      await node.run(2, 400);
      await node.run(15, 20);
    }
    expect(node.snapshots).to.equal(0);
  });

  it("is made only once for a queue that stays empty for long, until the log's growth causes a large one", async () => {
    const node = await Follower.start();
    for (let cycle = 0; cycle < 5; cycle += 1) {
      await node.run(2, 400);
      await node.run(50, 20);
    }
    expect(node.snapshots).to.equal(1);
  });

  it("is repeated ever more rarely if the estimate is too low", async () => {
    const node = await Follower.start();
    node.bytesOf = () => 400 * mebibyte;
    await node.run(310, 20);
    expect(node.snapshots, "after 20, 60, 140 and 300 s").to.equal(4);
  });

  it("is requested again after a pause if the store declines it", async () => {
    const node = await Follower.start();
    node.bytesOf = () => null;
    await node.run(50, 20);
    expect(node.snapshots).to.equal(2);
  });

  it("waits for a running transfer", async () => {
    const node = await Follower.start();
    node.raft.state.transfers.set("n3", 1);
    await node.run(30, 20);
    expect(node.snapshots).to.equal(0);
    await node.raft.step({ kind: "snapshotSent", to: "n3", transfer: 1, delivered: true });
    await node.run(1, 20);
    expect(node.snapshots).to.equal(1);
  });

  it("waits for the installation of a leader's snapshot", async () => {
    const node = await Follower.start();
    const { raft } = node;
    await node.run(19, 20);
    const snapshot = snapshotAt(100);
    await raft.receive({ kind: "installSnapshotRequest", from: "n2", to: "n1", term: 1, snapshot });
    await node.idle(5);
    expect(requestsOf(raft), "snapshots requested during the installation").to.equal(0);
    raft.appliedIndex = 100;
    await raft.step({ kind: "fromStore", message: { kind: "snapshotInstalled", snapshot } });
    await node.run(1, 20);
    expect(requestsOf(raft)).to.equal(1);
  });

  it("waits for an entry after the last snapshot", async () => {
    const node = await Follower.start();
    node.raft.snapshotCost = 20 * mebibyte;
    await node.idle(30);
    expect(requestsOf(node.raft), "snapshots requested without a new entry").to.equal(0);
    await node.run(1, 20);
    expect(requestsOf(node.raft)).to.equal(1);
  });
});

describe("the removal of snapshots that the log does not continue", () => {
  it("waits until the log has made its compaction durable, and until no transfer runs", async () => {
    const { raft } = await Follower.start();
    await raft.step({ kind: "tick" });
    expect(removalsOf(raft), "what an earlier process has left").to.deep.equal([5]);
    raft.state.transfers.set("n3", 1);
    await raft.step({ kind: "fromLog", message: { kind: "compacted", index: 9 } }, { kind: "tick" });
    expect(removalsOf(raft)).to.deep.equal([5]);
    await raft.step({ kind: "snapshotSent", to: "n3", transfer: 1, delivered: false }, { kind: "tick" });
    expect(removalsOf(raft)).to.deep.equal([5, 9]);
  });

  it("is not requested in the step that compacts the log", async () => {
    const node = await Follower.start();
    await node.run(3, 400);
    Object.assign(node.raft.core.options, { trailingEntries: 0 });
    const taken = { kind: "snapshotTaken", snapshot: snapshotAt(8), bytes: 1 } as const;
    await node.raft.step({ kind: "fromStore", message: taken }, { kind: "tick" });
    expect(removalsOf(node.raft)).to.deep.equal([5]);
    await node.raft.step({ kind: "tick" });
    expect(removalsOf(node.raft)).to.deep.equal([5, 8]);
  });

  it("follows the installation of a leader's snapshot", async () => {
    const { raft } = await Follower.start();
    const snapshot = snapshotAt(9);
    await raft.receive({ kind: "installSnapshotRequest", from: "n2", to: "n1", term: 1, snapshot });
    await raft.step({ kind: "tick" });
    expect(removalsOf(raft)).to.deep.equal([5]);
    await raft.step({ kind: "fromStore", message: { kind: "snapshotInstalled", snapshot } }, { kind: "tick" });
    expect(removalsOf(raft)).to.deep.equal([5, 9]);
  });
});
