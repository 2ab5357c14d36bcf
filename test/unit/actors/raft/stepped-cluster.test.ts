import { expect } from "chai";
import { describe, it } from "mocha";
import { SteppedCluster, tickMs } from "../../../support/actors/stepped-cluster.ts";
import { outcomeOf, put, read, threeVoters } from "../../../support/actors/three-voters.ts";

describe("nodes stepped without threads, sockets or time", () => {
  it("form a cluster of one node, which others join", async () => {
    const { cluster, nodes } = await threeVoters();
    for (const node of nodes) {
      expect(await outcomeOf(cluster, node, put(`by-${node.id}`, "hello"))).to.deep.include({ kind: "applied" });
    }
    await cluster.until("agreement", () => nodes.every((node) => node.read("by-n3") === "hello"));
  });

  it("serve a linearizable read on a follower only once the required state is applied", async () => {
    const { cluster, nodes } = await threeVoters();
    const [leader, follower] = nodes;
    if (leader === undefined || follower === undefined) throw new RangeError("three nodes");
    await outcomeOf(cluster, leader, put("a", "1"));
    expect(await outcomeOf(cluster, follower, read)).to.deep.equal({ kind: "readable" });
    expect(follower.read("a")).to.equal("1");
  });

  it("propose again, and apply once, a write that a lost leader accepted but did not replicate", async () => {
    const { cluster, nodes } = await threeVoters();
    const [leader, other] = nodes;
    if (leader === undefined || other === undefined) throw new RangeError("three nodes");
    cluster.setDown(leader.id, true);
    const lost = leader.request(put("lost", "by the first"));
    await cluster.until("new leader", () => cluster.leader() !== undefined && cluster.leader() !== leader);
    expect(await outcomeOf(cluster, other, put("kept", "by the second"))).to.deep.include({ kind: "applied" });
    expect(leader.responses.has(lost)).to.equal(false);

    cluster.setDown(leader.id, false);
    await cluster.until("answer to the first", () => leader.responses.has(lost));
    expect(leader.responses.get(lost)).to.deep.include({ kind: "applied", revision: 2 });
    await cluster.until("agreement", () => nodes.every((node) => node.read("lost") === "by the first"));
  });

  it("send a tick's time to the leader's store only at the next tick, since entries stamped with it may be that recent", async () => {
    const cluster = new SteppedCluster();
    const node = await cluster.start("n1", true);
    await cluster.until("leader", () => cluster.leader() !== undefined);
    // Without a lease, the store gets the time only once a second.
    await outcomeOf(cluster, node, {
      kind: "write",
      redirect: false,
      operation: { kind: "leaseGrant", ttlMs: 60_000 },
    });
    await cluster.pass(3);
    await cluster.settle();
    await outcomeOf(cluster, node, put("a", "1"));
    const stamp = node.meta.time;
    expect(node.storeTime).to.equal(stamp - tickMs);
    await cluster.pass(1);
    await cluster.settle();
    expect(node.storeTime).to.equal(stamp);
  });

  it("recover all acknowledged writes after a crash", async () => {
    const { cluster, nodes } = await threeVoters();
    const [first] = nodes;
    if (first === undefined) throw new RangeError("three nodes");
    for (let count = 0; count < 20; count++) await outcomeOf(cluster, first, put(`key-${count}`, `${count}`));
    for (const { id } of nodes) cluster.crash(id);
    const again = [await cluster.start("n1", true), await cluster.start("n2", false), await cluster.start("n3", false)];
    for (const node of again) {
      await outcomeOf(cluster, node, read);
      for (let count = 0; count < 20; count++) expect(node.read(`key-${count}`)).to.equal(`${count}`);
    }
  });
});
