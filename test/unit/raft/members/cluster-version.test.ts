import { expect } from "chai";
import { describe, it } from "mocha";
import { clusterVersionOf } from "../../../../src/raft/members/configuration.ts";
import type { Message } from "../../../../src/raft/message.ts";
import type { ConfigurationStep } from "../../../../src/raft/types.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";
import { type CoreNode, memberOf, version1ConfigurationOf } from "../../../support/core-node.ts";

type Versions = Readonly<Record<"a" | "b" | "c", number>>;

/** Voters a and b and learner c, each on a release that supports up to the given cluster version. */
function clusterOf(versions: Versions): CoreCluster {
  const cluster = new CoreCluster(["a", "b", "c"], {}, version1ConfigurationOf(["a", "b"], ["c"]));
  for (const node of cluster.nodes) startAs(node, versions[node.id as keyof Versions]);
  return cluster;
}

/** Restarts the node on another release. */
function startAs(node: CoreNode, clusterVersionMax: number, clusterVersionMin = 1): void {
  node.crash();
  node.options = { ...node.options, clusterVersionMax, clusterVersionMin };
  node.restart();
}

function change(cluster: CoreCluster, step: ConfigurationStep): void {
  cluster.change("a", { steps: [step], transition: "auto" });
  cluster.settle();
}

function versionsIn({ nodes }: CoreCluster): number[] {
  return nodes.map(({ state }) => clusterVersionOf(state.configuration));
}

function isRaise(message: Message): boolean {
  if (message.kind !== "appendEntriesRequest") return false;
  return message.entries.some((entry) => entry.kind === "configuration" && entry.change.level !== undefined);
}

describe("the cluster version", () => {
  it("is raised to what all members support, learners included, and every node learns it from the log", () => {
    const cluster = clusterOf({ a: 4, b: 4, c: 3 });
    cluster.elect("a");
    cluster.tick(3);
    expect(versionsIn(cluster)).to.deep.equal([3, 3, 3]);
    expect(cluster.node("b").state.configuration.voters, "no member changes with it").to.deep.equal(["a", "b"]);
  });

  it("is raised to the leader's minimum at once, and further only when every member has responded", () => {
    const cluster = clusterOf({ a: 16, b: 16, c: 16 });
    startAs(cluster.node("a"), 16, 15);
    cluster.node("c").crash();
    const a = cluster.elect("a");
    cluster.tick(30);
    expect(clusterVersionOf(a.state.configuration)).to.equal(15);
    cluster.node("c").restart();
    cluster.tick(3);
    expect(versionsIn(cluster)).to.deep.equal([16, 16, 16]);
  });

  it("is held back by the limit of the listed instances only above the minimum", () => {
    const cluster = clusterOf({ a: 16, b: 16, c: 16 });
    startAs(cluster.node("a"), 16, 15);
    cluster.node("a").step({ kind: "clusterVersionLimit", version: 8 });
    cluster.elect("a");
    cluster.tick(30);
    expect(versionsIn(cluster)).to.deep.equal([15, 15, 15]);
  });

  it("stays while a member supports only version 1, and no entry names it", () => {
    const cluster = clusterOf({ a: 4, b: 4, c: 1 });
    cluster.elect("a");
    cluster.tick(30);
    for (const { state, disk } of cluster.nodes) {
      expect(state.configuration).not.to.have.property("level");
      expect(disk.entries.filter(({ kind }) => kind === "configuration")).to.deep.equal([]);
    }
  });

  it("stays while a member is unreachable, without blocking other changes, and is raised when it returns", () => {
    const cluster = clusterOf({ a: 2, b: 2, c: 2 });
    cluster.node("c").crash();
    const a = cluster.elect("a");
    cluster.tick(30);
    expect(clusterVersionOf(a.state.configuration)).to.equal(1);
    expect(a.disk.entries, "the leader's first alone").to.have.lengthOf(1);
    const d = { kind: "addLearner", nodeId: "d", member: memberOf("d", "learner") } as const;
    change(cluster, d);
    change(cluster, { kind: "remove", nodeId: "d" });
    expect(a.state.configuration.learners).to.deep.equal(["c"]);
    cluster.node("c").restart();
    cluster.tick(3);
    expect(versionsIn(cluster)).to.deep.equal([2, 2, 2]);
  });

  it("is not raised on the report of a newer release that a member no longer runs", () => {
    const cluster = clusterOf({ a: 2, b: 1, c: 2 });
    const a = cluster.elect("a");
    cluster.tick(3);
    startAs(cluster.node("c"), 1);
    cluster.tick(3);
    startAs(cluster.node("b"), 2);
    cluster.tick(3);
    expect(a.state.role).to.equal("leader");
    expect(versionsIn(cluster)).to.deep.equal([1, 1, 1]);
  });

  it("is not raised on the report of a data directory that was replaced", () => {
    const cluster = clusterOf({ a: 2, b: 1, c: 2 });
    // The leader receives only the messages from c that the test injects.
    cluster.shouldDrop = ({ from }) => from === "c";
    const a = cluster.elect("a");
    const message = (incarnation: string) => {
      const message = {
        kind: "heartbeatResponse",
        from: "c",
        to: "a",
        term: a.state.currentTerm,
        readRound: 0,
      } as const;
      a.step({ kind: "receive", message, incarnation, clusterVersionMax: 2 });
    };
    message("c");
    change(cluster, { kind: "remove", nodeId: "c" });
    change(cluster, { kind: "addLearner", nodeId: "c", member: { ...memberOf("c", "learner"), incarnation: "c2" } });
    message("c");
    startAs(cluster.node("b"), 2);
    cluster.tick(3);
    expect(clusterVersionOf(a.state.configuration)).to.equal(1);
    message("c2");
    cluster.tick(3);
    expect(clusterVersionOf(a.state.configuration)).to.equal(2);
  });

  it("is raised by the next leader if the first one crashed during its raise", () => {
    const cluster = clusterOf({ a: 2, b: 2, c: 2 });
    cluster.shouldDrop = isRaise;
    cluster.elect("a");
    cluster.tick(3);
    expect(versionsIn(cluster)).to.deep.equal([1, 1, 1]);
    cluster.node("a").crash();
    cluster.shouldDrop = () => false;
    // No majority can vote until a, whose log holds the raise, is back.
    cluster.node("a").restart();
    cluster.tick(40);
    expect(versionsIn(cluster)).to.deep.equal([2, 2, 2]);
  });

  it("reaches no node that was downgraded while it was raised", () => {
    const cluster = clusterOf({ a: 2, b: 2, c: 2 });
    cluster.shouldDrop = (message) => message.to === "c" && isRaise(message);
    cluster.elect("a");
    cluster.tick(3);
    const c = cluster.node("c");
    startAs(c, 1);
    cluster.shouldDrop = () => false;
    cluster.tick(10);
    expect(versionsIn(cluster)).to.deep.equal([2, 2, 1]);
    expect(c.disk.entries.filter(({ kind }) => kind === "configuration")).to.deep.equal([]);
    startAs(c, 2);
    cluster.tick(10);
    expect(versionsIn(cluster)).to.deep.equal([2, 2, 2]);
  });

  it("is kept when members change, and never lowered", () => {
    const cluster = clusterOf({ a: 4, b: 4, c: 4 });
    const a = cluster.elect("a");
    cluster.tick(3);
    change(cluster, { kind: "remove", nodeId: "c" });
    expect(clusterVersionOf(a.state.configuration)).to.equal(4);
    for (const id of ["a", "b"]) startAs(cluster.node(id), 5);
    cluster.elect("b");
    cluster.tick(3);
    expect(clusterVersionOf(a.state.configuration)).to.equal(5);
  });

  it("is raised only by leaders: a proposal that names a version is rejected", () => {
    const cluster = clusterOf({ a: 2, b: 2, c: 1 });
    const a = cluster.elect("a");
    const change = { steps: [], transition: "auto", level: 2 } as const;
    a.step({ kind: "propose", proposalId: 7, proposal: { kind: "configuration", change } });
    cluster.settle();
    expect(a.proposals.refused).to.deep.equal([{ proposalId: 7, reason: "invalidConfiguration" }]);
    expect(versionsIn(cluster)).to.deep.equal([1, 1, 1]);
  });
});
