/**
 * @module
 * Dissertation §10.2: parallel disk writes (§10.2.1), batching and pipelining (§10.2.2). The limits of the window are
 * tested in section-5-3-log-replication.test.ts.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { AppendEntriesRequest } from "../../../src/raft/message.ts";
import type { CoreCluster } from "../../support/core-cluster.ts";
import { ledByA, termsOf } from "./support.ts";

/** The appends that a sends to b for these proposals, each in its own step. */
function appendsToB(cluster: CoreCluster, texts: readonly string[]): AppendEntriesRequest[] {
  return texts.flatMap((text) => {
    cluster.propose("a", text);
    const { messages } = cluster.node("a").collect();
    return messages.filter((message) => message.kind === "appendEntriesRequest" && message.to === "b");
  }) as AppendEntriesRequest[];
}

describe("dissertation §10.2.1, writing to the leader's disk in parallel", () => {
  it("the entry is sent to the followers in the same step as to the leader's own disk", () => {
    const cluster = ledByA();
    cluster.propose("a", "x");
    const { append, messages } = cluster.node("a").collect();
    expect(append?.entries).to.have.length(1);
    const sent = messages.filter((message) => message.kind === "appendEntriesRequest");
    expect(sent.map(({ to, entries }) => [to, entries])).to.deep.equal([
      ["b", append?.entries],
      ["c", append?.entries],
    ]);
  });

  it("the leader may commit before its own disk has it, and executes it only then", () => {
    const cluster = ledByA();
    const a = cluster.node("a");
    cluster.propose("a", "x");
    cluster.endStep(a);
    for (const id of ["b", "c"]) {
      for (const message of cluster.network.filter(({ to }) => to === id)) cluster.deliver(message);
      cluster.endStep(cluster.node(id));
      cluster.node(id).persist();
    }
    cluster.network.length = 0;
    for (const id of ["b", "c"]) cluster.endStep(cluster.node(id));
    for (const message of cluster.network.splice(0)) cluster.deliver(message);
    cluster.endStep(a);
    expect(a.state.log).to.include({ commitIndex: 2, persistedIndex: 1, emittedIndex: 1 });
    expect(a.disk.entries).to.have.length(1);
    cluster.settle();
    expect(a.commands).to.deep.equal(["x"]);
  });
});

describe("dissertation §10.2.2, batching and pipelining", () => {
  it("the leader sends the next entries without waiting: nextIndex moves when they are sent", () => {
    const cluster = ledByA();
    const appends = appendsToB(cluster, ["x", "y", "z"]);
    expect(appends.map(({ prevLogIndex, entries }) => [prevLogIndex, entries.length])).to.deep.equal([
      [1, 1],
      [2, 1],
      [3, 1],
    ]);
    expect(cluster.node("a").state.progress[1]).to.include({ id: "b", nextIndex: 5, matchIndex: 1 });
  });

  it("a follower writes entries that arrive together at once, and acknowledges them with one response", () => {
    const cluster = ledByA();
    const b = cluster.node("b");
    for (const append of appendsToB(cluster, ["x", "y", "z"])) cluster.deliver(append);
    const { append, messages } = b.collect();
    expect(append?.entries).to.have.length(3);
    expect(messages).to.deep.equal([]);
    b.persist();
    const responses = b.collect().messages;
    expect(responses.map((response) => ({ ...response }))).to.deep.equal([
      { kind: "appendEntriesMatched", from: "b", to: "a", term: 1, matchIndex: 4 },
    ]);
  });

  it("an append that overtakes another is rejected by the consistency check, and sent again", () => {
    const cluster = ledByA();
    const [b, c] = [cluster.node("b"), cluster.node("c")];
    const [first, second, third] = appendsToB(cluster, ["x", "y", "z"]);
    if (first === undefined || second === undefined || third === undefined) throw new Error("three appends were sent");
    c.crash();
    cluster.deliver(third);
    const { messages } = cluster.endStep(b);
    expect(messages).to.have.length(1);
    expect(messages[0]).to.include({ kind: "appendEntriesRejected", prevLogIndex: 3 });
    expect(termsOf(b)).to.have.length(1);
    cluster.deliver(first);
    cluster.deliver(second);
    cluster.settle();
    expect(b.commands).to.deep.equal(["x", "y", "z"]);
    expect(cluster.node("a").commands).to.deep.equal(["x", "y", "z"]);
  });

  it("when one of several is lost, the leader goes back to what is known to match and sends the rest again", () => {
    const cluster = ledByA();
    const [, second, third] = appendsToB(cluster, ["x", "y", "z"]);
    if (second === undefined || third === undefined) throw new Error("three appends were sent");
    cluster.node("c").crash();
    const resent: number[] = [];
    cluster.shouldDrop = (message) => {
      if (message.kind === "appendEntriesRequest" && message.to === "b") resent.push(message.prevLogIndex);
      return false;
    };
    cluster.deliver(second);
    cluster.deliver(third);
    cluster.settle();
    expect(cluster.node("b").commands).to.deep.equal(["x", "y", "z"]);
    expect(resent[0]).to.equal(1);
  });
});
