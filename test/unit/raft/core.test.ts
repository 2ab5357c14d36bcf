import { expect } from "chai";
import { describe, it } from "mocha";
import { RaftAssertionError } from "../../../src/raft/assert.ts";
import { checkInvariants, collect } from "../../../src/raft/collect.ts";
import { progressOf, statusOf } from "../../../src/raft/status.ts";
import { CoreCluster } from "../../support/core-cluster.ts";
import { compactsAll, memberOf, version1ConfigurationOf } from "../../support/core-node.ts";

/** The kind of each message in three election timeouts. */
function sentWhileIdle(cluster: CoreCluster): readonly string[] {
  cluster.elect("a");
  cluster.tick(1);
  const logged: string[] = [];
  cluster.shouldDrop = ({ kind }) => {
    logged.push(kind);
    return false;
  };
  cluster.tick(30);
  return logged;
}

describe("core", () => {
  it("is pure: the same inputs produce the same state and effects", () => {
    const runs = [1, 2].map(() => {
      const cluster = new CoreCluster(["a", "b", "c"]);
      cluster.tick(40);
      cluster.propose("b", "x");
      cluster.tick(10);
      cluster.node("c").crash();
      cluster.tick(10);
      return JSON.stringify(cluster.nodes.map(({ state, disk }) => [state, disk]));
    });
    expect(runs[0]).to.equal(runs[1]);
  });

  it("emits every effect once", () => {
    const cluster = new CoreCluster(["a"], compactsAll);
    const a = cluster.elect("a");
    cluster.propose("a", "x");
    expect(a.collect().append?.entries).to.have.length(1);
    const empty = a.collect();
    expect(empty).to.deep.include({ append: null, messages: [], apply: [], proposalsAccepted: [] });
    cluster.settle();
    a.snapshot();
    expect(a.collect().compactTo).to.equal(2);
    expect(a.collect().compactTo).to.equal(null);
  });

  it("reports a membership change once", () => {
    const cluster = new CoreCluster(["a"]);
    const a = cluster.elect("a");
    const step = { kind: "addLearner", nodeId: "b", member: memberOf("b", "learner") } as const;
    cluster.change("a", { steps: [step], transition: "auto" });
    a.collect();
    a.persist();
    expect(a.collect().configurationChanged, "not before it is applied").to.equal(false);
    a.apply();
    expect(a.collect().configurationChanged).to.equal(true);
    expect(a.collect().configurationChanged).to.equal(false);
  });

  it("releases uncommitted bytes as entries are applied, and no more", () => {
    const cluster = new CoreCluster(["a"], { uncommittedBytesMax: 160 });
    const a = cluster.elect("a");
    const propose = (proposalId: number): void => cluster.propose("a", "x".repeat(48), proposalId);
    propose(1);
    cluster.endStep(a);
    while (a.persist());
    cluster.endStep(a);
    propose(2);
    // The first is applied, the second is not: there is room for one more.
    a.apply();
    propose(3);
    propose(4);
    cluster.settle();
    expect(a.proposals.accepted.map(({ proposalId }) => proposalId)).to.deep.equal([1, 2, 3]);
    expect(a.proposals.refused).to.deep.equal([{ proposalId: 4, reason: "overloaded" }]);
  });

  it("sends only heartbeats, their responses, and a rare notice of the members' positions in an idle cluster", () => {
    const logged = sentWhileIdle(new CoreCluster(["a", "b", "c"]));
    expect([...new Set(logged)].sort()).to.deep.equal(["heartbeatRequest", "heartbeatResponse", "peerRecordsNotice"]);
    expect(
      logged.filter((kind) => kind === "peerRecordsNotice"),
      "one to each follower",
    ).to.have.length(2);
  });

  it("sends only heartbeats and their responses in an idle cluster of version 1", () => {
    const logged = sentWhileIdle(
      new CoreCluster(["a", "b", "c"], { clusterVersionMax: 1 }, version1ConfigurationOf(["a", "b", "c"])),
    );
    expect([...new Set(logged)].sort()).to.deep.equal(["heartbeatRequest", "heartbeatResponse"]);
  });

  it("defers committed entries for batching under a leader, but not without one", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    const { state } = cluster.node("b");
    cluster.shouldDrop = ({ kind }) => kind === "appendEntriesMatched";
    for (const text of ["x", "y"]) cluster.propose("a", text);
    cluster.settle();
    // The first is known to be committed, the second is not.
    state.log.commitIndex = state.log.lastIndex - 1;
    expect(collect(state, { deferrable: true }).apply).to.deep.equal([]);
    state.leaderId = null;
    expect(collect(state, { deferrable: true }).apply.map(({ index }) => index)).to.deep.equal([state.log.commitIndex]);
  });

  it("numbers writes from 1 without gaps, including writes of hard state alone", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    const b = cluster.node("b");
    for (const term of [3, 4]) {
      const heartbeat = {
        kind: "heartbeatRequest",
        from: `of ${term}`,
        to: "b",
        leaderCommit: 0,
        readRound: 0,
      } as const;
      b.step({ kind: "receive", message: { ...heartbeat, term } });
      const { append, messages } = b.collect();
      const hardState = { currentTerm: term, votedFor: null };
      expect(append).to.deep.equal({ writeId: term - 2, term: 0, lastIndex: 0, hardState, entries: [] });
      expect(messages, "an answer of a term waits for the term").to.deep.equal([]);
    }
    b.persist();
    b.persist();
    expect(b.collect().messages.map(({ kind }) => kind)).to.deep.equal(["heartbeatResponse", "heartbeatResponse"]);
  });

  it("limits the state machine's backlog", () => {
    const cluster = new CoreCluster(["a"], { applyingBytesMax: 100 });
    const a = cluster.elect("a");
    for (let text = 0; text < 10; text += 1) cluster.propose("a", "x".repeat(20));
    a.collect();
    a.persist();
    expect(a.collect().apply.length).to.equal(1);
    expect(a.collect().apply.length).to.equal(1);
    expect(a.collect().apply.length, "until it has done some").to.equal(0);
    a.apply();
    expect(a.collect().apply.length).to.be.greaterThan(0);
  });

  it("passes no more entries on when the backlog is exactly at the limit", () => {
    // Two commands of 20 bytes with their overhead.
    const cluster = new CoreCluster(["a"], { applyingBytesMax: 104 });
    const a = cluster.elect("a");
    for (let text = 0; text < 3; text += 1) cluster.propose("a", "x".repeat(20));
    a.collect();
    a.persist();
    expect(a.collect().apply).to.have.length(2);
    expect(a.collect().apply).to.have.length(0);
    a.apply();
    expect(a.collect().apply).to.have.length(1);
  });

  it("reports its status, and as leader the progress of its members", () => {
    const cluster = new CoreCluster(["a", "b"]);
    cluster.elect("a");
    expect(statusOf(cluster.node("b").state)).to.include({ role: "follower", term: 1, leaderId: "a", commitIndex: 1 });
    expect(progressOf(cluster.node("b").state)).to.deep.equal([]);
    expect(progressOf(cluster.node("a").state)).to.deep.equal([
      { id: "a", matchIndex: 1, recentActive: true, kind: "replicate" },
      { id: "b", matchIndex: 1, recentActive: true, kind: "replicate" },
    ]);
  });

  it("probes a peer whose messages are lost, until it recovers", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    a.step({ kind: "peerUnreachable", peer: "b" });
    expect(progressOf(a.state)[1]).to.include({ id: "b", kind: "probe" });
    cluster.propose("a", "x");
    cluster.tick(2);
    expect(progressOf(a.state)[1]).to.include({ kind: "replicate", matchIndex: 2 });
  });

  it("throws a readable error when an invariant is broken", () => {
    const { state } = new CoreCluster(["a", "b", "c"]).node("a");
    checkInvariants(state);
    state.log.commitIndex = 5;
    const sentence = "broken invariant: what is committed is in the log";
    expect(() => checkInvariants(state))
      .to.throw(sentence)
      .with.property("name", "RaftAssertionError");
    expect(() => collect(state), "at the end of each turn").to.throw(sentence);
  });

  it("throws a readable error on an unknown input", () => {
    const a = new CoreCluster(["a", "b"]).node("a");
    const message = { kind: "unheardOf", from: "b", to: "a", term: 0 } as never;
    expect(() => a.step({ kind: "receive", message })).to.throw(RaftAssertionError);
    expect(() => a.step({ kind: "unheardOf" } as never)).to.throw(RaftAssertionError);
  });

  it("accepts no message that is addressed to another node", () => {
    const { state } = new CoreCluster(["a", "b", "c"]).node("a");
    const cluster = new CoreCluster(["a", "b", "c"]);
    const message = { kind: "heartbeatRequest", from: "c", to: "b", term: 3, leaderCommit: 0, readRound: 0 } as const;
    cluster.node("a").step({ kind: "receive", message });
    expect(cluster.node("a").state.currentTerm).to.equal(state.currentTerm);
  });
});
