import { expect } from "chai";
import { describe, it } from "mocha";
import type { Message } from "../../src/raft/message.ts";
import { CoreCluster } from "../support/core-cluster.ts";

/** What the node says of itself in this turn. */
function notesOf(cluster: CoreCluster, id: string): readonly string[] {
  return cluster.turn(cluster.node(id)).notes;
}

describe("the notes of a node", () => {
  it("say why it refuses a vote, and where both logs end", () => {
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
      levelMax: 1,
    });
    const { lastIndex } = cluster.node("b").state.log;
    expect(notesOf(cluster, "b")).to.deep.equal([
      `refuses c a vote for term ${term}: its own log, or one that it has acknowledged, goes further; ` +
        `that log ends at 1 of term 1, this one at ${lastIndex} of term ${term - 1}`,
    ]);
  });

  for (const [kind, what] of [
    ["preVoteRequest", "pre-vote"],
    ["requestVoteRequest", "vote"],
  ] as const) {
    it(`say why it refuses a ${what} of an earlier term, or of a later one beside a leader`, () => {
      const cluster = new CoreCluster(["a", "b", "c"]);
      cluster.elect("a");
      const { currentTerm, log } = cluster.node("b").state;
      const request = { from: "c", to: "b", lastLogIndex: 1, lastLogTerm: 1, committed: { index: 1, term: 1 } };
      for (const term of [currentTerm - 1, currentTerm + 1]) {
        const message = { kind, term, leadershipTransfer: false, ...request };
        cluster.node("b").step({ kind: "receive", message, incarnation: "c", levelMax: 1 });
      }
      const ends = `that log ends at 1 of term 1, this one at ${log.lastIndex} of term ${currentTerm}`;
      expect(notesOf(cluster, "b")).to.deep.equal([
        `refuses c a ${what} for term ${currentTerm - 1}: it is in term ${currentTerm}; ${ends}`,
        `refuses c a ${what} for term ${currentTerm + 1}: it believes that a leads; ${ends}`,
      ]);
    });
  }

  it("say why it campaigns no more", () => {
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
    const said = messages.flatMap((message) => {
      for (let tick = 0; tick < 40 && c.state.role === "follower"; tick += 1) c.step({ kind: "tick" });
      notesOf(cluster, "c");
      c.step({ kind: "receive", message, incarnation: message.from, levelMax: 1 });
      return notesOf(cluster, "c");
    });
    expect(said).to.deep.equal([
      "campaigns no more: b asks at the same time, and goes first",
      `campaigns no more: a leads term ${currentTerm}`,
      `campaigns no more: a speaks of term ${currentTerm + 1}`,
    ]);
  });

  it("say that it campaigns, and why it leads no more", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.isolate("a");
    const said: string[] = [];
    for (let tick = 0; tick < 40; tick += 1) {
      for (const id of ["a", "b", "c"]) {
        cluster.node(id).step({ kind: "tick" });
        said.push(...notesOf(cluster, id).map((text) => `${id} ${text}`));
      }
      cluster.settle();
    }
    expect(said).to.include("a leads no more: no quorum was heard for 10 ticks");
    expect(
      said.some((text) => /^[bc] hears no leader, and asks who would vote for it in term \d+$/.test(text)),
    ).to.equal(true);
  });
});
