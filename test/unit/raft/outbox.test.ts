import { expect } from "chai";
import { describe, it } from "mocha";
import type { Message } from "../../../src/raft/message.ts";
import { sendAfterWrite } from "../../../src/raft/outbox.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { CoreCluster } from "../../support/core-cluster.ts";
import { type CoreNode, compactsAll, configurationOf } from "../../support/core-node.ts";
import { clusterOf, noticeTicks, restart, write } from "../../support/peer-records.ts";
import { rollBack } from "./rollback/support.ts";

/** The notes that the node logs in this step. */
function notesOf(cluster: CoreCluster, id: string): readonly string[] {
  return cluster.endStep(cluster.node(id)).notes;
}

/** Returns an array that collects the node's notes from now on. */
function collectNotes(node: CoreNode): readonly string[] {
  const logged: string[] = [];
  const collect = node.collect.bind(node);
  node.collect = () => {
    const effects = collect();
    logged.push(...effects.notes);
    return effects;
  };
  return logged;
}

describe("the notes of a node", () => {
  it("say why it denies a vote, and where both logs end", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.isolate("c");
    cluster.propose("a", "x");
    cluster.settle();
    const request = { from: "c", to: "b", lastLogIndex: 1, lastLogTerm: 1, committed: { index: 1, term: 1 } } as const;
    const term = cluster.node("b").state.currentTerm + 1;
    cluster.node("b").step({
      kind: "receive",
      message: { kind: "requestVoteRequest", term, leadershipTransfer: true, ...request },
      incarnation: "c",
      clusterVersionMax,
    });
    const { lastIndex } = cluster.node("b").state.log;
    expect(notesOf(cluster, "b")).to.deep.equal([
      `denies c a vote for term ${term}: its own log, or one that it has acknowledged, goes further; ` +
        `that log ends at 1 of term 1, this one at ${lastIndex} of term ${term - 1}`,
    ]);
  });

  for (const [kind, what] of [
    ["preVoteRequest", "pre-vote"],
    ["requestVoteRequest", "vote"],
  ] as const) {
    it(`say why it denies a ${what} from an earlier term, or from a later one while it has a leader`, () => {
      const cluster = new CoreCluster(["a", "b", "c"]);
      cluster.elect("a");
      const { currentTerm, log } = cluster.node("b").state;
      const request = { from: "c", to: "b", lastLogIndex: 1, lastLogTerm: 1, committed: { index: 1, term: 1 } };
      for (const term of [currentTerm - 1, currentTerm + 1]) {
        const message = { kind, term, leadershipTransfer: false, ...request };
        cluster.node("b").step({ kind: "receive", message, incarnation: "c", clusterVersionMax });
      }
      const ends = `that log ends at 1 of term 1, this one at ${log.lastIndex} of term ${currentTerm}`;
      expect(notesOf(cluster, "b")).to.deep.equal([
        `denies c a ${what} for term ${currentTerm - 1}: it is in term ${currentTerm}; ${ends}`,
        `denies c a ${what} for term ${currentTerm + 1}: it believes that a leads; ${ends}`,
      ]);
    });
  }

  it("say why it stops campaigning", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.isolate("c");
    const c = cluster.node("c");
    const { currentTerm, log } = c.state;
    const heartbeat = { kind: "heartbeatRequest", from: "a", to: "c", leaderCommit: 0, readRound: 0 } as const;
    const ends = { lastLogIndex: log.lastIndex, lastLogTerm: currentTerm, committed: { index: 1, term: 1 } };
    const messages: readonly Message[] = [
      { kind: "preVoteRequest", from: "b", to: "c", term: currentTerm + 1, ...ends },
      { ...heartbeat, term: currentTerm },
      { ...heartbeat, term: currentTerm + 1 },
    ];
    const logged = messages.flatMap((message) => {
      for (let tick = 0; tick < 40 && c.state.role === "follower"; tick += 1) c.step({ kind: "tick" });
      notesOf(cluster, "c");
      c.step({ kind: "receive", message, incarnation: message.from, clusterVersionMax });
      return notesOf(cluster, "c");
    });
    expect(logged).to.deep.equal([
      "stops campaigning: b campaigns at the same time, and has priority",
      `stops campaigning: a leads term ${currentTerm}`,
      `stops campaigning: a is in term ${currentTerm + 1}`,
    ]);
  });

  it("say that it campaigns, and why it steps down", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.isolate("a");
    const logged: string[] = [];
    for (let tick = 0; tick < 40; tick += 1) {
      for (const id of ["a", "b", "c"]) {
        cluster.node(id).step({ kind: "tick" });
        logged.push(...notesOf(cluster, id).map((text) => `${id} ${text}`));
      }
      cluster.settle();
    }
    expect(logged).to.include("a steps down: no quorum has responded for 10 ticks");
    expect(logged.some((text) => /^[bc] has no leader, and requests pre-votes for term \d+$/.test(text))).to.equal(
      true,
    );
  });
});

describe("the notes of a node that does not campaign", () => {
  it("say why, once each time that the leader falls silent", () => {
    const cluster = new CoreCluster(["a", "b"], {}, configurationOf(["a"], ["b"]));
    cluster.elect("a");
    const logged = collectNotes(cluster.node("b"));
    const line = "has no leader, and does not campaign: it is not a voter";
    for (const expected of [[line], [line, line]]) {
      cluster.isolate("b");
      cluster.tick(60);
      cluster.heal();
      cluster.tick(5);
      expect(logged).to.deep.equal(expected);
    }
  });

  it("say that it holds its vote for a lease", () => {
    const cluster = new CoreCluster(["a", "b", "c"], { voteHoldMs: 1000 });
    cluster.tick(40);
    const follower = cluster.nodes.find(({ state }) => state.role === "follower");
    if (follower === undefined) throw new Error("nobody follows");
    // Its clock stands still.
    for (let tick = 0; tick < 40; tick += 1) follower.step({ kind: "tick" });
    expect(notesOf(cluster, follower.id)).to.deep.equal([
      "has no leader, and does not campaign: it holds its vote for a leader's lease",
    ]);
  });

  it("say why it does not take over when the leader asks it to", () => {
    const cluster = new CoreCluster(["a", "b", "c"], {}, configurationOf(["a", "b"], ["c"]));
    const term = cluster.elect("a").state.currentTerm;
    cluster.node("b").step({ kind: "campaign" });
    notesOf(cluster, "b");
    const logged = ["b", "c"].flatMap((to) => {
      cluster.deliver({ kind: "timeoutNowRequest", from: "a", to, term });
      return notesOf(cluster, to);
    });
    expect(logged).to.deep.equal([
      "does not take over from a: it campaigns already",
      "does not take over from a: it is not a voter",
    ]);
  });
});

describe("the notes about a log that lacks entries", () => {
  it("say why a snapshot is sent, and why a probe follows it", () => {
    const cluster = new CoreCluster(["a", "b", "c"], compactsAll);
    cluster.isolate("c");
    const a = cluster.elect("a");
    for (const text of ["x", "y"]) write(cluster, text);
    a.snapshot();
    const logged = collectNotes(a);
    cluster.heal();
    cluster.tick(5);
    expect(logged).to.deep.equal([
      "sends c the snapshot up to 3: it needs entry 1, and this log is compacted up to 3",
      "probes the log of c: the snapshot has arrived",
    ]);
  });

  it("say that a member is probed because it has restarted", () => {
    const cluster = clusterOf();
    const logged = collectNotes(cluster.node("a"));
    restart(cluster, "c");
    cluster.tick(5);
    expect(logged).to.deep.equal(["probes the log of c: it has restarted, and may no longer hold entry 2"]);
  });

  it("say once which node has recorded more data for a disk that was rolled back", () => {
    const cluster = clusterOf();
    const c = rollBack(cluster, "c", () => {
      write(cluster, "new");
      cluster.tick(noticeTicks);
    });
    const logged = collectNotes(c);
    restart(cluster, "c");
    cluster.tick(5);
    expect(logged).to.deep.equal([
      "stops voting and acknowledging: a has recorded more data for this disk; this log ends at 2 of term 1",
    ]);
  });

  it("say that the only voter steps down because another node leads", () => {
    const cluster = clusterOf(["a"]);
    cluster.deliver({ kind: "heartbeatRequest", from: "b", to: "a", term: 2, leaderCommit: 0, readRound: 0 });
    expect(notesOf(cluster, "a")).to.deep.equal([
      "stops leading: b contradicts what is committed here; this log ends at 2 of term 1",
    ]);
  });
});

function matched(matchIndex: number, to = "a", term = 1): Message {
  return { kind: "appendEntriesMatched", from: "b", to, term, matchIndex };
}

function rejected(to = "a"): Message {
  const hint = { term: 0, index: 0 };
  return { kind: "appendEntriesRejected", from: "b", to, term: 1, prevLogIndex: 3, hint };
}

describe("acknowledgements within one step", () => {
  for (const [what, messages, left] of [
    ["are one, the highest", [matched(3), matched(5), matched(5)], [matched(5)]],
    ["stay two when the later says less", [matched(5), matched(3)], [matched(5), matched(3)]],
    ["stay two to two nodes", [matched(3), matched(5, "c")], [matched(3), matched(5, "c")]],
    ["stay two of two terms", [matched(3), matched(5, "a", 2)], [matched(3), matched(5, "a", 2)]],
    ["do not stand for a refusal", [rejected(), matched(5)], [rejected(), matched(5)]],
    ["are not taken back by one", [matched(5), rejected()], [matched(5), rejected()]],
  ] as const)
    it(what, () => {
      const { state } = new CoreCluster(["a", "b", "c"]).node("b");
      for (const message of messages) sendAfterWrite(state, message);
      expect(state.outbox.afterWrite).to.deep.equal(left);
    });
});
