import { expect } from "chai";
import { describe, it } from "mocha";
import { learnReach, remember } from "../../../../src/raft/rollback/witness.ts";
import type { CoreCluster } from "../../../support/core-cluster.ts";
import { type CoreNode, memberOf } from "../../../support/core-node.ts";
import { clusterOf, noticeTicks, restart, write } from "../../../support/witnesses.ts";
import { addVoter, crashAll, setBack } from "./support.ts";

/** The leader a, which has taken in b and remembers it. */
function grownCluster(): CoreCluster {
  const cluster = clusterOf(["a"]);
  addVoter(cluster, "b", cluster.node("a").disk.configuration);
  cluster.tick(noticeTicks);
  return cluster;
}

/** After a power cut: a has its log, and a state from before every change of members, which stands still. */
function restartWithOldState(cluster: CoreCluster): CoreNode {
  crashAll(cluster);
  const a = cluster.node("a");
  a.executes = false;
  a.restart({ rebuilt: true });
  return a;
}

/** The directories that the next record on disk tells of. */
function kept({ state }: CoreNode): readonly string[] | undefined {
  remember(state);
  return state.outbox.remember?.record.witnessed.map(({ incarnation }) => incarnation);
}

describe("what a node remembers of a member that its state does not name", () => {
  it("tells that member that its disk was set back", () => {
    const cluster = grownCluster();
    const b = setBack(cluster, "b", () => {
      write(cluster, "new");
      cluster.tick(noticeTicks);
    });
    const a = restartWithOldState(cluster);
    cluster.settle();
    restart(cluster, "b");
    expect(a.state.configuration.voters).to.deep.equal(["a"]);
    expect(b.state.inquiry?.setBack).to.deep.equal({ by: "a", reach: { term: 1, index: a.state.log.lastIndex } });
  });

  it("stays while the log is searched, and while a change in it names the member", () => {
    const cluster = grownCluster();
    const a = restartWithOldState(cluster);
    expect(kept(a)).to.deep.equal(["b"]);
    cluster.settle();
    expect(a.state.bootScan).to.equal(null);
    expect(kept(a)).to.deep.equal(["b"]);
  });

  it("does not give way to the directory that the member has replaced", () => {
    const cluster = clusterOf();
    cluster.node("c").crash();
    cluster.change("a", { steps: [{ kind: "remove", nodeId: "c" }], transition: "auto" });
    cluster.settle();
    const member = { ...memberOf("c"), incarnation: "new c" };
    cluster.change("a", { steps: [{ kind: "addLearner", nodeId: "c", member }], transition: "auto" });
    cluster.settle();
    learnReach(cluster.node("a").state, "c", "new c", { term: 1, index: 4 });
    cluster.tick(noticeTicks);
    const a = restartWithOldState(cluster);
    cluster.settle();
    learnReach(a.state, "c", "c", { term: 1, index: 2 });
    expect(kept(a)).to.have.members(["b", "new c"]);
  });

  it("goes when the member was removed", () => {
    const cluster = grownCluster();
    cluster.change("a", { steps: [{ kind: "remove", nodeId: "b" }], transition: "auto" });
    cluster.settle();
    expect(kept(cluster.node("a"))).to.deep.equal([]);
  });
});
