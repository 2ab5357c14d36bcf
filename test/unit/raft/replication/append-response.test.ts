import { expect } from "chai";
import { describe, it } from "mocha";
import type { Message } from "../../../../src/raft/message.ts";
import type { RaftOptions } from "../../../../src/raft/options.ts";
import { becomeProbe, type Progress } from "../../../../src/raft/replication/progress.ts";
import { clusterVersionMax } from "../../../../src/storage/format/cluster-version.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";
import { type CoreNode, compactsAll } from "../../../support/core-node.ts";

/** A leads b and c, and all of them hold three entries. */
function ledByA(changes: Partial<RaftOptions> = {}): {
  readonly a: CoreNode;
  readonly ofB: Progress;
  readonly receive: (message: Message) => void;
} {
  const cluster = new CoreCluster(["a", "b", "c"], changes);
  const a = cluster.elect("a");
  for (const text of ["x", "y"]) cluster.propose("a", text);
  cluster.settle();
  const ofB = a.state.progress.find(({ id }) => id === "b");
  if (ofB === undefined) throw new Error("b is a member");
  expect(ofB).to.include({ kind: "replicate", matchIndex: 3 });
  return { a, ofB, receive: (message) => a.step({ kind: "receive", message, clusterVersionMax }) };
}

function matched(matchIndex: number): Message {
  return { kind: "appendEntriesMatched", from: "b", to: "a", term: 1, matchIndex };
}

describe("the response to an append", () => {
  it("ends probing if it confirms the known match index, even without new entries", () => {
    const { ofB, receive } = ledByA();
    becomeProbe(ofB);
    receive(matched(3));
    expect(ofB).to.include({ kind: "replicate", matchIndex: 3, nextIndex: 4 });
  });

  it("does not end probing if it is below the known match index", () => {
    const { ofB, receive } = ledByA();
    becomeProbe(ofB);
    receive(matched(2));
    expect(ofB).to.include({ kind: "probe", matchIndex: 3 });
  });

  it("changes nothing in flight if it repeats the known match index", () => {
    const { a, ofB, receive } = ledByA();
    const before = { ...ofB };
    receive(matched(3));
    expect(ofB).to.deep.equal(before);
    expect(a.collect().messages).to.deep.equal([]);
  });

  it("ends the wait for a snapshot only once it reaches the leader's log", () => {
    const { a, ofB, receive } = ledByA(compactsAll);
    a.snapshot();
    a.collect();
    expect(a.state.log.startIndex).to.equal(3);
    for (const [matchIndex, kind] of [
      [2, "snapshot"],
      [3, "replicate"],
    ] as const) {
      Object.assign(ofB, { kind: "snapshot", matchIndex: 1, nextIndex: 4, pendingSnapshot: 3 });
      receive(matched(matchIndex));
      expect(ofB, `at ${matchIndex}`).to.include({ kind, matchIndex });
    }
  });

  it("resumes replication at once when a probed member matches at a lower index", () => {
    const { a, ofB, receive } = ledByA();
    Object.assign(ofB, { matchIndex: 0, nextIndex: 2 });
    becomeProbe(ofB);
    receive(matched(1));
    expect(ofB.kind).to.equal("replicate");
    const sent = a.collect().messages.flatMap((message) => (message.kind === "appendEntriesRequest" ? [message] : []));
    expect(sent.map(({ to, prevLogIndex, entries }) => [to, prevLogIndex, entries.length])).to.deep.equal([
      ["b", 1, 2],
    ]);
  });
});

describe("an append whose entries are not consecutive", () => {
  it("is never accepted", () => {
    const b = new CoreCluster(["a", "b", "c"]).node("b");
    const entry = (index: number) => ({ kind: "noop", term: 1, index, time: 0 }) as const;
    for (const entries of [[entry(2)], [entry(1), entry(3)]]) {
      const request = { kind: "appendEntriesRequest", from: "a", to: "b", term: 1 } as const;
      const message = { ...request, prevLogIndex: 0, prevLogTerm: 0, entries, leaderCommit: 0 };
      expect(() => b.step({ kind: "receive", message })).to.throw("without a gap");
    }
  });
});
