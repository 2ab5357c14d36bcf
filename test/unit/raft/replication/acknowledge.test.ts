import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { bytesBetween } from "../../../../src/raft/log/log-weight.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";

const unappliedBytesMax = 10_000;
const windowBytes = 2_000;

/** b's state machine is stalled, c is unreachable, and a leads, so each commit needs b. */
describe("a follower whose state machine lags", () => {
  let cluster: CoreCluster;

  const write = (count: number, at: string = "a"): void => {
    for (let number = 0; number < count; number += 1) {
      cluster.propose(at, `${number}`.padEnd(200, "."));
      cluster.settle();
    }
    cluster.tick(3);
  };
  const unapplied = (id: string): number => {
    const { log } = cluster.node(id).state;
    return bytesBetween(log.weight, log.appliedIndex, log.lastIndex);
  };
  /** Collects the recipients of snapshots from now on. */
  const snapshotsSent = (): readonly string[] => {
    const sent: string[] = [];
    cluster.shouldDrop = ({ kind, to }) => {
      if (kind === "installSnapshotRequest") sent.push(to);
      return false;
    };
    return sent;
  };
  const commitOf = (id: string): number => cluster.node(id).state.log.commitIndex;

  beforeEach(() => {
    cluster = new CoreCluster(["a", "b", "c"], {
      unappliedBytesMax,
      inflightBytesMax: windowBytes,
      appendBytesMax: windowBytes,
      tailBytesMax: windowBytes,
      applyingBytesMax: windowBytes,
      trailingEntries: 60,
    });
    cluster.elect("a");
    write(3);
    cluster.node("b").executes = false;
  });

  it("delays commits that need it, to stay within the limit", () => {
    cluster.node("c").crash();
    write(500);
    expect(unapplied("b")).to.be.within(unappliedBytesMax, unappliedBytesMax + 3 * windowBytes);
    expect(commitOf("a")).to.be.below(cluster.node("a").state.log.lastIndex);
  });

  it("releases them as soon as its state machine resumes, without a resend", () => {
    cluster.node("c").crash();
    write(500);
    const sent: number[] = [];
    cluster.shouldDrop = (message) => {
      if (message.kind === "appendEntriesRequest" && message.to === "b")
        sent.push(...message.entries.map(({ index }) => index));
      return false;
    };
    cluster.node("b").executes = true;
    cluster.tick(3);
    const { lastIndex } = cluster.node("a").state.log;
    expect([commitOf("a"), commitOf("b")]).to.deep.equal([lastIndex, lastIndex]);
    expect(sent).to.deep.equal([...new Set(sent)]);
    expect(cluster.node("b").disk.applied).to.deep.equal(cluster.node("a").disk.applied);
  });

  it("delays nothing when it is not needed, and lags within the limit", () => {
    write(500);
    expect(commitOf("a")).to.equal(cluster.node("a").state.log.lastIndex);
    expect(unapplied("b")).to.be.at.most(unappliedBytesMax + 3 * windowBytes);
    cluster.node("b").executes = true;
    cluster.tick(5);
    expect(cluster.node("b").disk.applied).to.deep.equal(cluster.node("a").disk.applied);
  });

  it("blocks only a new leader's writes beyond the limit: the leader learns the commit index, and grants reads", () => {
    write(500);
    cluster.node("a").crash();
    // After this long without a leader, b grants votes.
    cluster.tick(10, ["b"]);
    const c = cluster.elect("c");
    const { log } = c.state;
    c.step({ kind: "readIndex", readId: 1 });
    cluster.tick(5);
    expect(c.granted).to.deep.equal([{ readId: 1, readIndex: log.lastIndex }]);
    write(500, "c");
    const committedBytes = bytesBetween(log.weight, c.granted[0]?.readIndex ?? 0, log.commitIndex);
    expect(committedBytes).to.be.within(0.9 * unappliedBytesMax, unappliedBytesMax + 3 * windowBytes);
    cluster.node("b").executes = true;
    cluster.tick(3);
    expect(log.commitIndex).to.equal(log.lastIndex);
  });

  it("stays within the limit when the leader changes and commits without it", () => {
    write(500);
    const a = cluster.node("a");
    // A few entries per read, as the byte limit of a real log allows.
    const c = cluster.node("c");
    const read = c.read.bind(c);
    c.read = () => {
      c.reads = c.reads.map((range) => ({ ...range, to: Math.min(range.to, range.from + 8) }));
      return read();
    };
    a.step({ kind: "transferLeadership", transferee: "c" });
    cluster.tick(5);
    expect(c.state.role).to.equal("leader");
    expect(commitOf("c")).to.equal(c.state.log.lastIndex);
    expect(unapplied("b")).to.be.at.most(unappliedBytesMax + 6 * windowBytes);
    cluster.node("b").executes = true;
    cluster.tick(5);
    expect(cluster.node("b").disk.applied).to.deep.equal(c.disk.applied);
  });

  it("accepts entries that were lost in transit, although the leader resends from entries that it already has", () => {
    write(51);
    const { acknowledged, log } = cluster.node("b").state;
    expect(acknowledged.reportedIndex).to.be.below(log.commitIndex);
    cluster.shouldDrop = ({ kind, to }) => kind === "appendEntriesRequest" && to === "b";
    write(2);
    cluster.heal();
    write(1);
    expect(log.lastIndex).to.equal(cluster.node("a").state.log.lastIndex);
  });

  it("gets one snapshot, not a series, when the leader has compacted beyond the acknowledged index", () => {
    write(53);
    const a = cluster.node("a");
    a.step({ kind: "freeSpace", freeSpace: "scarce" });
    a.snapshot();
    cluster.endStep(a);
    const b = a.state.progress.find(({ id }) => id === "b");
    expect(b?.matchIndex).to.be.below(a.state.log.startIndex);
    const snapshots = snapshotsSent();
    a.step({ kind: "peerUnreachable", peer: "b" });
    cluster.tick(5);
    write(1);
    expect(snapshots).to.have.length(1);
    expect(cluster.node("b").state.log.lastIndex).to.equal(a.state.log.lastIndex);
  });

  it("leads when the others need its log, although its state machine is stalled", () => {
    write(30);
    cluster.isolate("c");
    write(3);
    cluster.node("a").crash();
    cluster.heal();
    cluster.tick(60);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["b"]);
  });

  it("gets no snapshot from a new leader that has compacted beyond this follower's applied index", () => {
    write(100);
    const [b, c] = [cluster.node("b"), cluster.node("c")];
    c.snapshot();
    cluster.endStep(c);
    expect(c.state.log.startIndex).to.be.within(b.state.log.appliedIndex + 1, b.state.log.lastIndex);
    cluster.node("a").crash();
    const snapshots = snapshotsSent();
    cluster.tick(10, ["b"]);
    cluster.elect("c");
    cluster.tick(5);
    expect(snapshots).to.deep.equal([]);
  });
});
