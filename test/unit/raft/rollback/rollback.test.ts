import { expect } from "chai";
import { describe, it } from "mocha";
import type { Message } from "../../../../src/raft/message.ts";
import { awaitedIncarnation, awaitedVoters, needsResync } from "../../../../src/raft/rollback/awaited.ts";
import { isRollbackMessage } from "../../../../src/raft/rollback/rollback-check.ts";
import { clusterVersionMax } from "../../../../src/storage/format/cluster-version.ts";
import type { CoreCluster } from "../../../support/core-cluster.ts";
import { type CoreNode, memberOf } from "../../../support/core-node.ts";
import {
  clusterOf,
  copyOf,
  ids,
  isCheckingRollback,
  noticeTicks,
  restart,
  write,
} from "../../../support/peer-records.ts";
import { addVoter, crashAll, expectEverywhere, rollBack, runAs } from "./support.ts";

/**
 * c's disk was rolled back, and the only other running process is a replaced one under b's id. `own` is the real b's
 * disk.
 */
function besideReplacedProcess(): { cluster: CoreCluster; b: CoreNode; c: CoreNode; own: CoreNode["disk"] } {
  const cluster = clusterOf();
  const b = cluster.node("b");
  const old = copyOf(b);
  write(cluster, "after the old process has left");
  const c = rollBack(cluster, "c", () => {
    write(cluster, "new");
    cluster.tick(noticeTicks);
  });
  crashAll(cluster);
  const own = b.disk;
  runAs(b, "replaced", old);
  return { cluster, b, c, own };
}

/** Leader a is cut off with uncommitted entries. It then learns of a new leader, but receives none of its entries. */
function replaceLeader(cluster: CoreCluster): CoreNode {
  cluster.isolate("a");
  for (const text of ["x", "y", "z"]) write(cluster, text);
  cluster.tick(40);
  cluster.shouldDrop = ({ kind, to }) => to === "a" && kind === "appendEntriesRequest";
  cluster.tick(2);
  const [leader] = cluster.leaders;
  if (leader === undefined || leader.id === "a") throw new Error("no other node leads");
  expect(cluster.node("a").state.currentTerm).to.equal(leader.state.currentTerm);
  return leader;
}

describe("a disk that was rolled back, while other nodes are late, unreachable or replaced", () => {
  it("is detected by a node that responds after a quorum has", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => {
      cluster.isolate("b");
      write(cluster, "on a and c alone");
      cluster.tick(noticeTicks);
    });
    crashAll(cluster);
    cluster.heal();
    restart(cluster, "b", "c");
    expect(isCheckingRollback(c), "b knows of nothing").to.equal(false);
    restart(cluster, "a");
    cluster.tick(2);
    cluster.node("b").step({ kind: "campaign" });
    cluster.tick(40);
    expect(cluster.leaders).to.have.length(1);
    expectEverywhere(cluster, ["old", "on a and c alone"]);
  });

  it("holds what its old acknowledgement committed after another voter had responded", () => {
    const cluster = clusterOf();
    const [a, b] = [cluster.node("a"), cluster.node("b")];
    const c = rollBack(cluster, "c", () => {
      write(cluster, "known to b");
      cluster.tick(noticeTicks);
      // The leader's own disk is slow, and b gets the entry late.
      a.persist = () => false;
      cluster.shouldDrop = ({ kind, to }) => to === "b" && kind === "appendEntriesRequest";
      write(cluster, "new");
    });
    const isLostToLeader = ({ kind, to }: Message): boolean => to === "a" && kind === "rollbackCheckRequest";
    cluster.shouldDrop = (message) =>
      isLostToLeader(message) || (message.to === "b" && message.kind === "appendEntriesRequest");
    restart(cluster, "c");
    cluster.tick(2);
    expect([...(c.state.rollback.check?.responses.keys() ?? [])]).to.deep.equal(["b"]);
    cluster.shouldDrop = isLostToLeader;
    cluster.tick(2);
    const all = ["old", "known to b", "new"];
    expect(b.commands, "the leader counts on what c has forgotten").to.deep.equal(all);
    a.crash();
    Reflect.deleteProperty(a, "persist");
    cluster.heal();
    restart(cluster, "a");
    cluster.tick(3);
    expect(isCheckingRollback(c)).to.equal(false);
    cluster.isolate("b");
    cluster.tick(60);
    expect(cluster.leaders.length, "b alone has what was acknowledged").to.equal(0);
    cluster.heal();
    cluster.tick(60);
    expectEverywhere(cluster, all);
  });

  it("does not wait for voters that were replaced since", () => {
    const cluster = clusterOf();
    const { configuration } = cluster.node("a").disk;
    const c = rollBack(cluster, "c", () => {
      cluster.change("a", { steps: [{ kind: "remove", nodeId: "b" }], transition: "auto" });
      cluster.settle();
      cluster.node("b").crash();
      const d = addVoter(cluster, "d", configuration);
      write(cluster, "new");
      cluster.tick(noticeTicks);
      expect(d.commands).to.deep.equal(["old", "new"]);
    });
    restart(cluster, "c");
    cluster.tick(120);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.commands).to.deep.equal(["old", "new"]);
  });

  it("waits ten election timeouts for a removed voter that a lagging one still names, and then leads", () => {
    const cluster = clusterOf();
    const a = cluster.node("a");
    const { electionTimeoutTicks } = a.state.options;
    cluster.shouldDrop = (message) => message.to === "c" && !isRollbackMessage(message);
    cluster.change("a", { steps: [{ kind: "remove", nodeId: "b" }], transition: "auto" });
    cluster.settle();
    cluster.node("b").crash();
    rollBack(cluster, "a", () => restart(cluster, "a"));
    cluster.heal();
    restart(cluster, "a");
    cluster.tick(10 * electionTimeoutTicks - 2);
    expect(a.state.configuration.voters).to.deep.equal(["a", "c"]);
    expect(awaitedVoters(a.state)).to.equal("b");
    expect(cluster.leaders.length).to.equal(0);
    cluster.tick(3 * electionTimeoutTicks);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["a"]);
    write(cluster, "new");
    expect(cluster.node("c").commands).to.deep.equal(["old", "new"]);
  });

  it("is not cleared by the old process of a replaced member, and retries until the member responds", () => {
    const { cluster, b, c, own } = besideReplacedProcess();
    restart(cluster, "c");
    cluster.tick(3);
    expect(isCheckingRollback(c), "no member has answered").to.equal(true);
    runAs(b, "b", own);
    cluster.tick(2);
    expect(c.state.rollback.check?.detected?.by).to.equal("b");
  });

  it("is not resynced on the response of a replaced process: the others could not do without it", () => {
    const { cluster, c } = besideReplacedProcess();
    restart(cluster, "a", "c");
    cluster.tick(120);
    expect(c.state.rollback.check?.responses.get("b")?.incarnation, "its answer is kept").to.equal("replaced");
    expect(c.state.rollback.check?.isCurrentVotersOnly, "the time for waiting is over").to.equal(true);
    expect(needsResync(c.state)).to.equal(false);
  });

  it("turns from a process that its copy names to the voter that has replaced it", () => {
    const cluster = clusterOf(["a", "b", "c", "d", "e"]);
    const c = rollBack(cluster, "c", () => {
      cluster.isolate("b");
      const member = { ...memberOf("b"), incarnation: "successor" };
      for (const step of [{ kind: "remove" }, { kind: "addVoter", member }] as const) {
        cluster.change("a", { steps: [{ ...step, nodeId: "b" }], transition: "auto" });
        cluster.settle();
      }
    });
    restart(cluster, "c");
    cluster.tick(5);
    expect(awaitedIncarnation(c.state, "b"), "the former voter is awaited too").to.equal(undefined);
    cluster.tick(120);
    expect(c.state.configuration.members["b"]?.incarnation).to.equal("b");
    expect(awaitedIncarnation(c.state, "b")).to.equal("successor");
  });

  it("does not wait for ever for a voter that was removed after the others had responded", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    cluster.shouldDrop = ({ from, to }) => from === "b" && to === "c";
    restart(cluster, "c");
    cluster.tick(2);
    expect(awaitedVoters(c.state)).to.equal("b");
    cluster.change("a", { steps: [{ kind: "remove", nodeId: "b" }], transition: "auto" });
    cluster.settle();
    expect(cluster.node("a").state.configuration.voters, "a needs c from now on").to.deep.equal(["a", "c"]);
    cluster.node("b").crash();
    cluster.tick(150);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(cluster.leaders).to.have.length(1);
    expect(c.commands).to.deep.equal(["old", "new"]);
  });

  it("keeps a voter's response when another incarnation responds to the repeated request", () => {
    const cluster = clusterOf();
    const b = cluster.node("b");
    const old = copyOf(b);
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    cluster.shouldDrop = ({ from, to }) =>
      from === "a" && to === "c" && (c.state.rollback.check?.notified.size ?? 0) > 0;
    restart(cluster, "c");
    cluster.tick(3);
    expect(awaitedVoters(c.state), "b has given its second answer").to.equal("a");
    runAs(b, "replaced", old);
    cluster.tick(12);
    expect(c.state.rollback.check?.responses.get("b")?.incarnation).to.equal("b");
    cluster.heal();
    cluster.tick(60);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.commands).to.deep.equal(["old", "new"]);
  });

  it("is not resynced on the responses of other rolled-back nodes: all of them would leave", () => {
    const cluster = clusterOf(["a", "b", "c", "d", "e"]);
    const copied = ["b", "c", "d"].map((id) => ({ node: cluster.node(id), disk: copyOf(cluster.node(id)) }));
    write(cluster, "new");
    cluster.tick(noticeTicks);
    crashAll(cluster);
    for (const { node, disk } of copied) node.disk = disk;
    restart(cluster, "a", "b", "c", "d");
    for (let tick = 0; tick < 150; tick += 1) {
      cluster.tick(1);
      for (const { node } of copied) expect(needsResync(node.state), `${node.id} at ${tick}`).to.equal(false);
    }
    expect(copied.map(({ node }) => awaitedVoters(node.state))).to.deep.equal(["e", "e", "e"]);
    restart(cluster, "e");
    cluster.tick(100);
    expectEverywhere(cluster, ["old", "new"]);
  });

  it("is not resynced on the responses of voters that have since gone silent, only once they return", () => {
    const cluster = clusterOf(["a", "b", "c", "d", "e"]);
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    cluster.node("e").crash();
    restart(cluster, "c");
    cluster.tick(5);
    expect(awaitedVoters(c.state)).to.equal("e");
    cluster.node("d").crash();
    cluster.tick(120);
    expect(needsResync(c.state)).to.equal(false);
    restart(cluster, "d");
    cluster.tick(11);
    expect(needsResync(c.state)).to.equal(true);
  });

  it("counts another incarnation whose log reaches as far: a change that this node lacks may have made it the member", () => {
    const cluster = clusterOf();
    const b = cluster.node("b");
    crashAll(cluster);
    runAs(b, "successor", copyOf(b));
    restart(cluster, "c");
    expect(isCheckingRollback(cluster.node("c"))).to.equal(false);
  });

  it("repeats the request to an id from which another incarnation than the voter's has responded", () => {
    const cluster = clusterOf();
    const b = cluster.node("b");
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    const own = b.disk;
    runAs(b, "other", copyOf(b));
    restart(cluster, "c");
    cluster.tick(3);
    expect(c.state.rollback.check?.responses.get("b")?.incarnation).to.equal("other");
    expect(awaitedVoters(c.state)).to.equal("b");
    runAs(b, "b", own);
    cluster.tick(5);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.commands).to.deep.equal(["old", "new"]);
  });

  it("is not assumed when a leader has replaced the end of the log", () => {
    const cluster = clusterOf();
    const a = cluster.node("a");
    replaceLeader(cluster);
    a.crash();
    restart(cluster, "a");
    cluster.heal();
    cluster.tick(5);
    crashAll(cluster);
    restart(cluster, "a", "b");
    cluster.tick(2);
    expect(isCheckingRollback(a), "with one other that answers").to.equal(false);
  });

  it("executes nothing that its leader has replaced", () => {
    const cluster = clusterOf();
    const leader = replaceLeader(cluster);
    const a = rollBack(cluster, "a", () => {
      cluster.heal();
      cluster.propose(leader.id, "new");
      cluster.tick(5);
      expect(cluster.node("a").commands).to.deep.equal(["old", "new"]);
    });
    restart(cluster, "a");
    cluster.tick(5);
    expect(a.commands).to.deep.equal(["old", "new"]);
  });

  it("is treated like any other once all have responded, even if it restarts before it has caught up", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    cluster.shouldDrop = (message) => message.to === "c" && !isRollbackMessage(message);
    restart(cluster, "c");
    cluster.tick(3);
    expect(isCheckingRollback(c)).to.equal(false);
    cluster.node("b").crash();
    c.crash();
    restart(cluster, "c");
    cluster.tick(2);
    expect(isCheckingRollback(c)).to.equal(false);
    cluster.heal();
    cluster.tick(40);
    expect(c.commands).to.deep.equal(["old", "new"]);
  });

  it("is also cleared by a node that later forgets the request", () => {
    const cluster = clusterOf();
    const b = cluster.node("b");
    const c = rollBack(cluster, "c", () => restart(cluster, "c"));
    const { witness: peerRecords } = copyOf(b);
    restart(cluster, "c");
    cluster.tick(3);
    expect(isCheckingRollback(c)).to.equal(false);
    crashAll(cluster);
    b.disk.witness = peerRecords ?? null;
    restart(cluster, "b", "c");
    cluster.tick(2);
    expect(isCheckingRollback(c)).to.equal(false);
  });

  it("is not cleared before it has stored the term of all others", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => {
      cluster.isolate("a");
      cluster.tick(40);
      cluster.heal();
      cluster.tick(noticeTicks);
    });
    c.persist = () => false;
    restart(cluster, "c");
    cluster.tick(3);
    expect(c.state.rollback.check?.isResolved).to.equal(true);
    expect(c.disk.witness?.isRolledBack).to.equal(true);
    Reflect.deleteProperty(c, "persist");
    cluster.tick(1);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.disk.witness?.isRolledBack).to.equal(false);
    expect(c.disk.hardState.currentTerm).to.equal(cluster.node("b").state.currentTerm);
  });

  for (const elections of [1, 2, 3]) {
    it(`stops, and is not resynced, if its node continued alone while its cluster elected ${elections} leaders`, () => {
      const cluster = clusterOf(["a"]);
      const { configuration } = cluster.node("a").disk;
      const a = rollBack(cluster, "a", () => {
        for (const id of ["b", "c"]) addVoter(cluster, id, configuration);
      });
      for (let elected = 0; elected < elections; elected += 1) {
        for (const leader of cluster.leaders) leader.restart();
        cluster.tick(40);
      }
      cluster.isolate("a");
      restart(cluster, "a");
      write(cluster, "alone");
      expect(a.commands).to.deep.equal(["old", "alone"]);
      cluster.heal();
      cluster.tick(20);
      expect(a.state.rollback.check?.contradictedBy).to.be.oneOf(["b", "c"]);
      expect(needsResync(a.state)).to.equal(false);
      expect(a.commands).to.deep.equal(["old", "alone"]);
      expect(cluster.leaders).to.have.length(1);
    });
  }
});

describe("a member that starts", () => {
  it("continues from the log, even if a snapshot is taken before it has reported its position", () => {
    const cluster = clusterOf(ids, clusterVersionMax, { trailingEntries: 0 });
    const [a, c] = [cluster.node("a"), cluster.node("c")];
    a.snapshot();
    const { lastIndex } = c.state.log;
    c.crash();
    for (const text of ["x", "y", "z"]) write(cluster, text);
    cluster.shouldDrop = ({ from, kind }) => from === "c" && kind !== "rollbackCheckRequest";
    restart(cluster, "c");
    expect(a.state.progress.find(({ id }) => id === "c")?.matchIndex, "counted anew").to.equal(0);
    a.snapshot();
    expect(a.state.log.startIndex).to.equal(lastIndex);
  });
});
