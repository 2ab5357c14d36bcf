import { expect } from "chai";
import { describe, it } from "mocha";
import { clusterTime } from "../../../../src/raft/replication/append-own.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";

function idleCluster(isOn: boolean): CoreCluster {
  const cluster = new CoreCluster(["a", "b", "c"], { tickMs: 100 });
  cluster.elect("a").step({ kind: "recordsTime", isOn });
  return cluster;
}

function lastTimes(cluster: CoreCluster): readonly number[] {
  return ["a", "b", "c"].map((id) => cluster.node(id).state.log.lastTime);
}

describe("the cluster time of an idle cluster", () => {
  it("is recorded every ten seconds", () => {
    const cluster = idleCluster(true);
    const { log } = cluster.node("a").state;
    const before = log.lastIndex;
    cluster.tick(299);
    expect(lastTimes(cluster)).to.deep.equal([20_000, 20_000, 20_000]);
    expect(log).to.include({ lastIndex: before + 2, commitIndex: before + 2 });
  });

  it("is not recorded unless the core is told to", () => {
    const cluster = idleCluster(false);
    cluster.tick(299);
    cluster.node("a").step({ kind: "transferLeadership", transferee: "b" });
    cluster.settle();
    expect(cluster.node("b").state.role).to.equal("leader");
    expect(lastTimes(cluster)).to.deep.equal([0, 0, 0]);
  });

  it("is recorded while the disks are full", () => {
    const cluster = idleCluster(true);
    for (const id of ["a", "b", "c"]) cluster.node(id).step({ kind: "freeSpace", freeSpace: "none" });
    cluster.tick(101);
    expect(lastTimes(cluster)).to.deep.equal([10_000, 10_000, 10_000]);
  });

  it("is passed on by a transfer of leadership", () => {
    const cluster = idleCluster(true);
    cluster.tick(73);
    cluster.node("a").step({ kind: "transferLeadership", transferee: "b" });
    cluster.settle();
    expect(cluster.node("b").state.role).to.equal("leader");
    expect(clusterTime(cluster.node("b").state)).to.equal(7_300);
  });

  it("is recorded when a follower proposes no commands", () => {
    const cluster = idleCluster(true);
    cluster.tick(5);
    cluster.node("c").step({ kind: "propose", proposalId: 1, proposal: { kind: "commands", commands: [] } });
    cluster.settle();
    expect(lastTimes(cluster)).to.deep.equal([500, 500, 500]);
  });

  it("does not run fast when each leader ticks twice right after its election", () => {
    const cluster = idleCluster(true);
    cluster.tick(10);
    for (const [leader, next] of [
      ["a", "b"],
      ["b", "c"],
      ["c", "a"],
      ["a", "b"],
    ] as const) {
      cluster.propose(leader, "now");
      cluster.node(leader).step({ kind: "transferLeadership", transferee: next });
      cluster.settle();
      cluster.tick(2, [next]);
      expect(clusterTime(cluster.node(next).state)).to.equal(1_000);
    }
    cluster.tick(1);
    expect(clusterTime(cluster.node("b").state)).to.equal(1_100);
  });
});
