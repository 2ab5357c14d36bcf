/**
 * @module
 * Leaders whose lease has expired without their noticing must serve no read from it.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressRequest } from "../../../src/actors/ingress/request.ts";
import type { SteppedCluster } from "../../support/actors/stepped-cluster.ts";
import type { SteppedNode } from "../../support/actors/stepped-node.ts";
import { outcomeOf, put, threeVoters } from "../../support/actors/three-voters.ts";

const leaseRead: IngressRequest = { kind: "leaseRead", minRevision: 0, redirect: false };

interface Led {
  readonly cluster: SteppedCluster;
  readonly leader: SteppedNode;
  readonly other: SteppedNode;
}

/** The leader holds a lease, and `a` is 1. */
async function led(): Promise<Led> {
  const { cluster, nodes } = await threeVoters({ leaseReads: true });
  const [leader, other] = nodes;
  if (leader === undefined || other === undefined) throw new RangeError("three nodes");
  await outcomeOf(cluster, leader, put("a", "1"));
  const readId = leader.request(leaseRead);
  cluster.setDown(leader.id, true);
  await cluster.settle();
  expect(leader.responses.get(readId), "with a lease, and nobody to ask").to.deep.equal({ kind: "readable" });
  cluster.setDown(leader.id, false);
  return { cluster, leader, other };
}

async function writtenByAnother({ cluster, leader, other }: Led): Promise<void> {
  await cluster.until("another leader", () => {
    const present = cluster.leader();
    return present !== undefined && present !== leader;
  });
  expect(await outcomeOf(cluster, other, put("a", "2"))).to.deep.include({ kind: "applied" });
}

describe("a paused leader", () => {
  it("does not serve from an expired lease: its clock shows the time, although no tick has fired", async () => {
    const all = await led();
    const { cluster, leader } = all;
    cluster.setPaused(leader.id, true);
    // Messages to it are lost meanwhile, so it resumes unaware of the new leader.
    cluster.setDown(leader.id, true);
    const before = new Set(cluster.nodes.values());
    before.delete(leader);
    await cluster.until("another leader", () => [...before].some((node) => node.role === "leader"));
    const [writer] = before;
    if (writer === undefined) throw new RangeError("three nodes");
    expect(await outcomeOf(cluster, writer, put("a", "2"))).to.deep.include({ kind: "applied" });

    cluster.setPaused(leader.id, false);
    const readId = leader.request(leaseRead);
    await cluster.settle();
    expect(leader.role).to.equal("leader");
    expect(leader.responses.has(readId)).to.equal(false);
    cluster.setDown(leader.id, false);
    await cluster.until("answer", () => leader.responses.has(readId));
    expect(leader.read("a")).to.equal("2");
  });
});

describe("a leader that is cut off", () => {
  it("serves no lease read from the time when the others can elect a leader", async () => {
    const all = await led();
    const { cluster, leader } = all;
    cluster.setDown(leader.id, true);
    let respondedAlone = 0;
    let last = leader.request(leaseRead);
    await cluster.until("another leader", () => {
      if (leader.responses.has(last)) respondedAlone += 1;
      const isElected = cluster.leader() !== undefined;
      if (!isElected) last = leader.request(leaseRead);
      return isElected;
    });
    expect(respondedAlone, "while its lease lasts").to.be.within(5, 9);
    await writtenByAnother(all);
    const late = leader.request(leaseRead);
    await cluster.settle();
    for (const readId of [last, late]) expect(leader.responses.has(readId)).to.equal(false);
    cluster.setDown(leader.id, false);
    await cluster.until("answers", () => leader.responses.has(last) && leader.responses.has(late));
    expect(leader.read("a")).to.equal("2");
  });
});
