import { expect } from "chai";
import { describe, it } from "mocha";
import { clusterVersionOf } from "../../../../src/raft/members/configuration.ts";
import { clusterVersionMax } from "../../../../src/storage/format/cluster-version.ts";
import { configOf, SteppedCluster } from "../../../support/actors/stepped-cluster.ts";
import { SteppedNode } from "../../../support/actors/stepped-node.ts";
import { joining, outcomeOf, put } from "../../../support/actors/three-voters.ts";
import { MemoryLogFiles } from "../../storage/log/memory-log-files.ts";

describe("a voter under a leader that stays below cluster version 18", () => {
  it("takes over, raises the version, and applies the write that has waited", async () => {
    const cluster = new SteppedCluster();
    const config = configOf("n1", true);
    const previous = { ...config, options: { ...config.options, clusterVersionMin: 1, clusterVersionLimit: 8 } };
    const leader = await SteppedNode.start(previous, { log: new MemoryLogFiles() });
    cluster.nodes.set("n1", leader);
    const follower = await cluster.start("n2", false);
    await cluster.until("leader", () => cluster.leader() !== undefined);
    await outcomeOf(cluster, leader, joining("n2"));
    await cluster.until("promotion", () => follower.members.voters.includes("n2"));
    await cluster.pass(50);
    expect(clusterVersionOf(follower.members)).to.equal(8);
    expect(await outcomeOf(cluster, follower, put("a", "1"))).to.include({ kind: "applied" });
    expect(cluster.leader()).to.equal(follower);
    expect(clusterVersionOf(follower.members)).to.equal(clusterVersionMax);
  });
});
