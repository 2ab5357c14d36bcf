import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import type { SteppedCluster } from "../../../support/actors/stepped-cluster.ts";
import type { SteppedNode } from "../../../support/actors/stepped-node.ts";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";
import { outcomeOf, put, threeVoters } from "../../../support/actors/three-voters.ts";

const removal = (nodeId: string): IngressRequest => ({
  kind: "changeMembers",
  change: { kind: "remove", nodeId },
  unreachableMsMax: 60_000,
});

describe("the health of members, as the leader sees it", () => {
  let cluster: SteppedCluster;
  let leader: SteppedNode;
  let follower: SteppedNode;

  beforeEach(async () => {
    const started = await threeVoters();
    cluster = started.cluster;
    [leader, follower] = started.nodes as [SteppedNode, SteppedNode];
    await cluster.pass(20);
  });

  const faults = (node = leader): string[] => node.health.flatMap(({ id, fault }) => (fault ? `${id} ${fault}` : []));

  /** Asserts at each tick that no member has a fault. */
  async function passWithoutFault(ticks: number): Promise<void> {
    for (let tick = 0; tick < ticks; tick++) {
      await cluster.pass(1);
      expect(faults()).to.deep.equal([]);
    }
  }

  it("has no fault and no lag in an idle cluster", async () => {
    await outcomeOf(cluster, leader, put("a", "1"));
    await passWithoutFault(120);
    const sound = { isVoter: true, fault: null, lagEntries: 0, lagBytes: 0 };
    expect(leader.health).to.deep.equal(["n1", "n2", "n3"].map((id) => ({ id, ...sound })));
    expect(follower.health).to.deep.equal([]);
  });

  it("has no fault when a voter is down for a few seconds under writes", async () => {
    cluster.setDown("n2", true);
    await outcomeOf(cluster, leader, put("a", "1"));
    await passWithoutFault(45);
    cluster.setDown("n2", false);
    await passWithoutFault(100);
  });

  it("names a dead voter and its lag until it is back", async () => {
    cluster.setDown("n2", true);
    await outcomeOf(cluster, leader, put("a", "x".repeat(10_000)));
    await cluster.until("fault", () => faults().length > 0);
    expect(leader.health[1]).to.include({ id: "n2", fault: "unreachable", lagEntries: 1 });
    expect(leader.health[1]?.lagBytes).to.be.above(0);
    cluster.setDown("n2", false);
    await cluster.until("recovery", () => faults().length === 0);
    await passWithoutFault(100);
  });

  it("forgets a dead voter that is removed", async () => {
    cluster.setDown("n2", true);
    await cluster.until("fault", () => faults().length > 0);
    expect(await outcomeOf(cluster, leader, removal("n2"))).to.include({ kind: "done" });
    await cluster.until("two members", () => leader.health.length === 2);
    expect(faults()).to.deep.equal([]);
  });

  it("counts a voter as lagging that stores entries and does not apply them", async () => {
    follower.isStoreHung = true;
    await outcomeOf(cluster, leader, put("a", "1"));
    await cluster.until("fault", () => faults().length > 0);
    expect(faults()).to.deep.equal(["n2 lagging"]);
    expect(await outcomeOf(cluster, leader, removal("n3"))).to.include({ code: "QUORUM_AT_RISK" });
    follower.isStoreHung = false;
    await cluster.until("recovery", () => faults().length === 0);
    expect(await outcomeOf(cluster, leader, removal("n3"))).to.include({ kind: "done" });
  });

  it("does not let the healthy follower be removed while the other is stalled, even without writes", async () => {
    follower.setStalled(true);
    await cluster.until("fault", () => faults().length > 0);
    expect(faults()).to.deep.equal(["n2 stalled"]);
    expect(await outcomeOf(cluster, leader, removal("n3"))).to.include({ code: "QUORUM_AT_RISK" });
    expect(await outcomeOf(cluster, leader, removal("n2"))).to.include({ kind: "done" });
  });

  const move: IngressRequest = {
    kind: "changeMembers",
    change: { kind: "update", nodeId: "n2", httpAddr: null, raftAddr: "127.0.0.1:9999", incarnation: "" },
    unreachableMsMax: 60_000,
  };
  for (const [verb, request] of Object.entries({ remove: removal("n2"), move })) {
    for (const role of ["leader", "follower"]) {
      it(`does not let the ${role} ${verb} a voter right after another has failed`, async () => {
        cluster.setDown("n3", true);
        const outcome = await outcomeOf(cluster, role === "leader" ? leader : follower, request);
        expect(outcome).to.include({ code: "QUORUM_AT_RISK" });
        expect(leader.members.voters).to.have.length(3);
      });
    }
  }

  it("does not count the requests of a voter that receives nothing as responses", async () => {
    await cluster.settle();
    follower.receive = () => undefined;
    expect(await outcomeOf(cluster, leader, removal("n3"))).to.include({ code: "QUORUM_AT_RISK" });
  });

  it("moves to the next leader", async () => {
    cluster.setDown("n1", true);
    await cluster.until("next leader", () => cluster.leader() !== undefined && faults(cluster.leader()).length > 0);
    expect(faults(cluster.leader())).to.deep.equal(["n1 unreachable"]);
    expect(leader.health).to.deep.equal([]);
  });
});

describe("a member whose responses wait behind a large message", () => {
  it("is not unreachable while it is in contact", async () => {
    const raft = await SteppedRaft.start(snapshotAt(5));
    await raft.elect();
    const contact = {
      kind: "peerContact",
      peer: "n2",
      incarnation: "n2",
      term: raft.core.currentTerm,
      ageMs: 0,
    } as const;
    for (let tick = 0; tick < 80; tick += 1) await raft.step(contact, { kind: "tick" });
    const unreachable = raft.state.health.published.filter(({ fault }) => fault === "unreachable");
    expect(unreachable.map(({ id }) => id)).to.deep.equal(["n3"]);
  });
});
