import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressRequest } from "../../../src/actors/ingress/request.ts";
import type { SteppedCluster } from "../../support/actors/stepped-cluster.ts";
import type { SteppedNode } from "../../support/actors/stepped-node.ts";
import { joining, outcomeOf, put, threeVoters } from "../../support/actors/three-voters.ts";

const removal = (nodeId: string): IngressRequest => ({
  kind: "changeMembers",
  change: { kind: "remove", nodeId },
  unreachableMsMax: 60_000,
});

const done = { kind: "done" };
const applied = { kind: "applied" };

/** Three voters: n1 leads, and n3 was replaced. n3's old process keeps running, and its new one has not started. */
async function replaced(): Promise<{ cluster: SteppedCluster; n1: SteppedNode }> {
  const { cluster, nodes } = await threeVoters();
  const [n1] = nodes;
  if (n1 === undefined) throw new Error("there are three");
  expect(await outcomeOf(cluster, n1, put("a", "1"))).to.deep.include(applied);
  expect(await outcomeOf(cluster, n1, removal("n3"))).to.deep.include(done);
  n1.request(joining("n3", "-new"));
  await cluster.pass(10);
  return { cluster, n1 };
}

describe("Two data directories under one id", () => {
  it("acknowledge nothing in each other's name", async () => {
    const { cluster, n1 } = await replaced();
    cluster.setDown("n2", true);
    const requestId = n1.request(put("a", "2"));
    await cluster.pass(5);
    expect(n1.responses.get(requestId), "only the old process of n3 could have acknowledged it").to.equal(undefined);
    cluster.setDown("n2", false);
    await cluster.until("answer with n2", () => n1.responses.has(requestId));
    expect(n1.responses.get(requestId)).to.deep.include(applied);
  });

  it("never vote in each other's name", async () => {
    const { cluster } = await replaced();
    const next = await cluster.start("n3", false, "-new");
    await cluster.until("vote of the new n3", () => next.members.voters.includes("n3"));
    // n2 needs the vote of the new n3, which is down.
    for (const away of ["n1", "n3-new"]) cluster.setDown(away, true);
    await cluster.pass(60);
    expect(cluster.nodes.get("n2")?.role).not.to.equal("leader");
    cluster.setDown("n3-new", false);
    await cluster.until("leader with the new n3", () => cluster.leader() !== undefined);
  });

  it("are told apart by what each has in its log", async () => {
    const { cluster, n1 } = await replaced();
    const next = await cluster.start("n3", false, "-new");
    await cluster.until("value at the new n3", () => next.read("a") === "1");
    expect(await outcomeOf(cluster, n1, put("a", "2"))).to.deep.include(applied);
    await cluster.until("new value at the new n3", () => next.read("a") === "2");
  });
});
