import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { ChangeWatch } from "../../../../../src/actors/raft/report/change-watch.ts";
import { createCounterMemory, SharedCounters } from "../../../../../src/actors/runtime/shared-counters.ts";
import type { SteppedCluster } from "../../../../support/actors/stepped-cluster.ts";
import type { SteppedNode } from "../../../../support/actors/stepped-node.ts";
import { outcomeOf, put, threeVoters } from "../../../../support/actors/three-voters.ts";

describe("the changes that wake an instance of auto", () => {
  let cluster: SteppedCluster;
  let leader: SteppedNode;
  let follower: SteppedNode;
  let counters: SharedCounters;
  let watch: ChangeWatch;

  beforeEach(async () => {
    const started = await threeVoters();
    cluster = started.cluster;
    [leader, follower] = started.nodes as [SteppedNode, SteppedNode];
    counters = new SharedCounters(createCounterMemory());
    watch = new ChangeWatch(counters);
    await cluster.pass(20);
  });

  async function reportsIn(ticks: number, node: SteppedNode): Promise<number> {
    node.hasChanged(watch);
    let reports = 0;
    for (let tick = 0; tick < ticks; tick++) {
      await cluster.pass(1);
      if (node.hasChanged(watch)) reports++;
    }
    return reports;
  }

  it("are neither time nor writes", async () => {
    expect(await reportsIn(50, follower)).to.equal(0);
    expect(await reportsIn(50, leader)).to.equal(0);
    await outcomeOf(cluster, leader, put("a", "1"));
    expect(leader.hasChanged(watch)).to.equal(false);
  });

  it("include a member that no longer responds to the leader", async () => {
    cluster.setDown(follower.id, true);
    expect(await reportsIn(12, leader)).to.be.above(0);
  });

  it("include a lost leader, and a state that keeps aging", async () => {
    cluster.setDown(follower.id, true);
    await reportsIn(40, follower);
    expect(await reportsIn(40, follower)).to.be.at.least(2);
  });

  it("include a link that opens, hangs or closes, and not its usual delays", () => {
    const links = [[], [{ peer: "n1", ms: 1 }], [{ peer: "n1", ms: 20 }], [{ peer: "n1", ms: 900 }], []];
    expect(links.map((each) => follower.hasChanged(watch, each)).slice(1)).to.eql([true, false, true, true]);
  });

  it("include an ingress that reads no frames", async () => {
    follower.hasChanged(watch);
    counters.add("raft>ingress:sent", 1);
    expect(await reportsIn(10, follower)).to.equal(1);
  });
});
