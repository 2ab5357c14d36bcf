import { expect } from "chai";
import { describe, it } from "mocha";
import { awaitedVoters, needsResync } from "../../../../src/raft/rollback/awaited.ts";
import { isRollbackMessage } from "../../../../src/raft/rollback/rollback-check.ts";
import { clusterVersionMax } from "../../../../src/storage/format/cluster-version.ts";
import {
  clusterOf,
  clusterWithUnnamed,
  copyOf,
  ids,
  isCheckingRollback,
  noticeTicks,
  restart,
  write,
} from "../../../support/peer-records.ts";
import { crashAll, expectEverywhere, rollBack } from "./support.ts";

describe("a node that starts", () => {
  it("votes and acknowledges only once a quorum, itself included, has responded", () => {
    const cluster = clusterOf();
    const c = cluster.node("c");
    c.crash();
    cluster.isolate("c");
    restart(cluster, "c");
    const { currentTerm: term } = c.state;
    const request = { term: term + 1, lastLogIndex: 99, lastLogTerm: term, committed: { index: 0, term: 0 } };
    c.step({ kind: "receive", message: { kind: "preVoteRequest", from: "b", to: "c", ...request } });
    expect(c.collect().messages.map(({ kind }) => kind)).not.to.include("preVoteResponse");
    expect(isCheckingRollback(c)).to.equal(true);
    cluster.heal();
    cluster.tick(1);
    expect(isCheckingRollback(c)).to.equal(false);
    write(cluster, "new");
    cluster.tick(1);
    expect(c.commands).to.deep.equal(["old", "new"]);
  });

  it("runs no rollback check when it is alone, or when its cluster has older nodes", () => {
    const alone = clusterOf(["a"]);
    alone.node("a").crash();
    restart(alone, "a");
    alone.tick(1);
    expect(alone.leaders).to.have.length(1);
    const older = clusterOf(ids, 1);
    older.node("c").crash();
    let requested = 0;
    older.shouldDrop = (message) => isRollbackMessage(message) && (requested += 1) > 0;
    restart(older, "c");
    older.tick(2 * noticeTicks);
    expect(requested).to.equal(0);
    expect(isCheckingRollback(older.node("c"))).to.equal(false);
  });

  it("continues at once after a crash, whatever the others have recorded", () => {
    const cluster = clusterOf();
    cluster.tick(noticeTicks);
    crashAll(cluster);
    restart(cluster, ...ids);
    expect(cluster.nodes.map(isCheckingRollback)).to.deep.equal([false, false, false]);
    cluster.tick(25);
    expect(cluster.leaders).to.have.length(1);
  });
});

describe("a node whose disk was rolled back", () => {
  it("is detected by the leader, and gets its entries back without a new term", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    let reported = 0;
    cluster.shouldDrop = (message) =>
      message.kind === "rollbackCheckRequest" && message.isRolledBack && (reported += 1) === 0;
    restart(cluster, "c");
    cluster.tick(3);
    expect(reported, "it says so to both, twice").to.equal(4);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.commands).to.deep.equal(["old", "new"]);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["a"]);
    expect(c.state.rollback.voteFloor, "it holds all again").to.equal(null);
  });

  it("has no vote floor once a snapshot has brought its entries back", () => {
    const cluster = clusterOf(ids, clusterVersionMax, { trailingEntries: 0 });
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    cluster.node("a").snapshot();
    restart(cluster, "c");
    cluster.tick(5);
    expect(c.state.snapshot.lastIncludedIndex).to.equal(cluster.node("a").state.log.lastIndex);
    expect(c.state.rollback.voteFloor).to.equal(null);
  });

  it("loses nothing that was acknowledged when the leader is gone and the third node is behind", () => {
    const cluster = clusterOf();
    rollBack(cluster, "c", () => {
      write(cluster, "known to b");
      cluster.tick(noticeTicks);
      cluster.node("b").crash();
      write(cluster, "on a and c alone");
    });
    crashAll(cluster);
    restart(cluster, "b", "c");
    cluster.tick(60);
    expect(cluster.leaders.length).to.equal(0);
    restart(cluster, "a");
    cluster.tick(40);
    expect(cluster.leaders).to.have.length(1);
    expectEverywhere(cluster, ["old", "known to b", "on a and c alone"]);
  });

  it("votes for no log that lacks what another voter holds, until it holds that itself", () => {
    const cluster = clusterOf();
    const a = cluster.node("a");
    const c = rollBack(cluster, "c", () => {
      cluster.isolate("b");
      write(cluster, "on a and c alone");
    });
    // Every voter responds, but the leader sends nothing else.
    cluster.shouldDrop = (message) => message.from === "a" && !isRollbackMessage(message);
    restart(cluster, "c");
    cluster.tick(2);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.state.rollback.voteFloor).to.deep.equal({ term: a.state.currentTerm, index: a.state.log.lastIndex });
    a.crash();
    cluster.tick(60);
    expect(cluster.leaders.length, "neither b nor c may lead").to.equal(0);
    c.crash();
    restart(cluster, "c");
    cluster.tick(60);
    expect(cluster.leaders.length, "also after another start").to.equal(0);
    cluster.heal();
    restart(cluster, "a");
    cluster.tick(40);
    expectEverywhere(cluster, ["old", "on a and c alone"]);
  });

  it("is detected by its start count when nothing was written since", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => restart(cluster, "c"));
    restart(cluster, "c");
    expect(c.state.rollback.check?.detected).not.to.equal(null);
    cluster.tick(2);
    expect(isCheckingRollback(c)).to.equal(false);
    c.crash();
    restart(cluster, "c");
    expect(isCheckingRollback(c), "its next start is one like any other").to.equal(false);
  });

  it("is detected by its start count even if the copy was started many times before any contact", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => restart(cluster, "c"));
    cluster.isolate("c");
    for (let starts = 0; starts < 4; starts += 1) {
      restart(cluster, "c");
      c.crash();
    }
    cluster.heal();
    restart(cluster, "c");
    expect(c.state.rollback.check?.detected ?? null).not.to.equal(null);
  });

  it("recovers without an operator when all nodes were rolled back, each to a different time", () => {
    const cluster = clusterOf();
    const copies = cluster.nodes.map((node, at) => {
      write(cluster, `before the copy ${at + 1}`);
      cluster.tick(noticeTicks);
      return copyOf(node);
    });
    write(cluster, "in no copy");
    crashAll(cluster);
    cluster.nodes.forEach((node, at) => Object.assign(node, { disk: copies[at] }));
    restart(cluster, ...ids);
    cluster.tick(60);
    expect(cluster.leaders).to.have.length(1);
    const longest = ["old", "before the copy 1", "before the copy 2", "before the copy 3"];
    expectEverywhere(cluster, longest);
  });

  it("detects the rollback while running, when a leader expects more than it holds", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    // The node with the newer peer record is silent, while the other completes a quorum.
    cluster.shouldDrop = ({ from }) => from === "a";
    restart(cluster, "c");
    expect(isCheckingRollback(c)).to.equal(false);
    cluster.heal();
    cluster.tick(5);
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.commands).to.deep.equal(["old", "new"]);
  });

  it("is detected even if the configuration did not list its incarnation at first", () => {
    const cluster = clusterWithUnnamed("c");
    cluster.elect("a");
    cluster.tick(2);
    const c = rollBack(cluster, "c", () => {
      write(cluster, "new");
      cluster.tick(noticeTicks);
    });
    cluster.node("a").crash();
    restart(cluster, "c");
    expect(c.state.rollback.check?.detected?.by).to.equal("b");
  });

  it("accepts the response of a voter whose incarnation the configuration does not list yet", () => {
    const cluster = clusterWithUnnamed("b");
    cluster.shouldDrop = (message) => message.to === "b" && !isRollbackMessage(message);
    cluster.elect("a");
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    cluster.node("b").crash();
    restart(cluster, "c");
    cluster.tick(3);
    expect(awaitedVoters(c.state), "it is waited for like any other").to.equal("b");
    restart(cluster, "b");
    cluster.tick(3);
    expect(c.state.configuration.members["b"]?.incarnation).to.equal("");
    expect(isCheckingRollback(c)).to.equal(false);
    expect(c.commands).to.deep.equal(["new"]);
  });

  it("is resynced when a voter stays unreachable, but only if the others can do without it", () => {
    const cluster = clusterOf(["a", "b", "c", "d", "e"]);
    const c = rollBack(cluster, "c", () => write(cluster, "new"));
    cluster.node("e").crash();
    restart(cluster, "c");
    cluster.tick(90);
    expect(needsResync(c.state), "it may come back").to.equal(false);
    cluster.tick(20);
    expect(needsResync(c.state)).to.equal(true);

    const few = clusterOf();
    const other = rollBack(few, "c", () => write(few, "new"));
    few.node("b").crash();
    restart(few, "c");
    few.tick(200);
    expect(isCheckingRollback(other)).to.equal(true);
    expect(needsResync(other.state)).to.equal(false);
  });
});
