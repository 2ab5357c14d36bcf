import { expect } from "chai";
import { describe, it } from "mocha";
import { collect } from "../../../src/raft/collect.ts";
import type { Entry } from "../../../src/raft/types.ts";
import { CoreCluster } from "../../support/core-cluster.ts";
import { bytesOfText } from "../../support/core-node.ts";
import { clusterOf } from "../../support/peer-records.ts";

describe("the entries that go to the state machine", () => {
  /** A single-voter leader with 21 committed entries, of which only the newest are in memory. */
  function withTailOnDisk(): CoreCluster {
    const cluster = new CoreCluster(["a"], { applyingBytesMax: 120, tailBytesMax: 100 });
    cluster.elect("a");
    for (let text = 0; text < 20; text += 1) cluster.propose("a", `${text}`);
    const a = cluster.node("a");
    cluster.endStep(a);
    while (a.persist());
    cluster.endStep(a);
    return cluster;
  }

  it("are read back only as far as they are committed and not in memory", () => {
    const cluster = withTailOnDisk();
    const a = cluster.node("a");
    const { log } = a.state;
    expect(log.commitIndex).to.equal(21);
    expect(log.tailFirst).to.be.within(10, 20);
    a.apply();
    cluster.endStep(a);
    expect(a.reads.map(({ from, to }) => [from, to])).to.deep.equal([[log.emittedIndex + 1, log.tailFirst]]);
    const read = a.reads[0];
    cluster.endStep(a);
    expect(a.reads, "asked once").to.deep.equal([read]);
    cluster.settle();
    expect(a.commands).to.deep.equal(Array.from({ length: 20 }, (_, text) => `${text}`));
  });

  it("are deferred while fewer than 128 are ready, and no longer", () => {
    for (const [ready, handedOn] of [
      [127, 0],
      [128, 128],
    ] as const) {
      const cluster = new CoreCluster(["a", "b"]);
      const a = cluster.elect("a");
      cluster.isolate("b");
      for (let text = 0; text <= ready; text += 1) cluster.propose("a", `${text}`);
      cluster.settle();
      // As if all but the last were committed.
      a.state.log.commitIndex = a.state.log.lastIndex - 1;
      expect(collect(a.state, { deferrable: true }).apply).to.have.length(handedOn);
    }
  });

  it("are deferred while the disk writes others and fewer than 512 are ready, and no longer", () => {
    for (const [ready, handedOn, handedOnThen] of [
      [511, 0, 511],
      [512, 512, 0],
    ] as const) {
      const cluster = new CoreCluster(["a", "b"]);
      const a = cluster.elect("a");
      cluster.isolate("b");
      for (let text = 0; text < ready; text += 1) cluster.propose("a", `${text}`);
      cluster.settle();
      a.state.log.commitIndex = a.state.log.lastIndex;
      cluster.propose("a", "that is being written");
      const { append, apply } = collect(a.state, { deferrable: true });
      expect(apply).to.have.length(handedOn);
      if (append === null) throw new Error("it is written");
      a.appends.push(append);
      a.persist();
      expect(collect(a.state, { deferrable: true }).apply).to.have.length(handedOnThen);
    }
  });

  it("are not deferred if a read that was granted here must see them", () => {
    const cluster = new CoreCluster(["a", "b"]);
    cluster.elect("a");
    const b = cluster.node("b");
    b.step({ kind: "readIndex", readId: 7 });
    const [question] = b.collect().messages;
    if (question?.kind !== "readIndexRequest") throw new Error("b asks its leader");
    for (const text of ["x", "y"]) cluster.propose("a", text);
    for (const message of cluster.endStep(cluster.node("a")).messages) cluster.deliver(message);
    b.collect();
    b.persist();
    const logged = { from: "a", to: "b", term: question.term } as const;
    cluster.deliver({ ...logged, kind: "heartbeatRequest", leaderCommit: 2, readRound: 0 });
    expect(collect(b.state, { deferrable: true }).apply).to.deep.equal([]);
    cluster.deliver({ ...logged, kind: "readIndexResponse", readId: question.readId, readIndex: 2 });
    expect(collect(b.state, { deferrable: true }).apply.map(({ index }) => index)).to.deep.equal([2]);
  });

  it("are deferred only while all are in memory, so deferring never causes a read from disk", () => {
    const cluster = new CoreCluster(["a", "b"], { tailBytesMax: 1000 });
    const a = cluster.elect("a");
    cluster.isolate("b");
    for (let text = 0; text < 100; text += 1) {
      cluster.propose("a", `${text}`.padEnd(100));
      const { append, apply, readEntries } = collect(a.state, { deferrable: true });
      if (append === null) throw new Error("it is written");
      a.appends.push(append);
      a.persist();
      const last = apply.at(-1);
      if (last !== undefined) a.step({ kind: "applied", index: last.index });
      // As if all were committed but the newest.
      a.state.log.commitIndex = a.state.log.lastIndex - 1;
      expect(readEntries).to.deep.equal([]);
      expect(a.state.log.tailBytes).to.be.below(2000);
    }
    expect(a.state.log.appliedIndex).to.be.above(80);
  });

  it("free their share of the limit as they are applied, entry by entry", () => {
    const cluster = withTailOnDisk();
    const a = cluster.node("a");
    const handedOn = a.applying.length;
    expect(handedOn).to.be.within(2, 5);
    const [first] = a.applying;
    if (first === undefined) throw new Error("something was handed on");
    const { bytes } = a.state.applying;
    a.step({ kind: "applied", index: first.index });
    expect(a.state.applying.bytes, "a chunk counts until all of it is applied").to.equal(bytes);
    a.step({ kind: "applied", index: first.index + handedOn - 1 });
    expect(a.state.applying).to.deep.include({ bytes: 0, chunks: [] });
  });

  it("include nothing that was read before a tail was overwritten", () => {
    const cluster = withTailOnDisk();
    const a = cluster.node("a");
    a.apply();
    cluster.endStep(a);
    const [request] = a.reads.splice(0);
    if (request === undefined) throw new Error("it was asked for");
    // The log reports that it now starts at a later index.
    a.step({ kind: "entriesRead", from: request.from, entries: [] });
    cluster.endStep(a);
    expect(a.applying).to.deep.equal([]);
    expect(a.reads, "it is asked again").to.have.length(1);
  });

  it("include a membership change only once its commit cannot be forgotten", () => {
    const cluster = clusterOf(["a", "b", "c", "d"]);
    cluster.change("a", { steps: [{ kind: "remove", nodeId: "d" }], transition: "auto" });
    cluster.settle();
    const [a, b] = [cluster.node("a"), cluster.node("b")];
    for (const { disk } of [a, b]) expect(disk.witness?.committedChange).to.deep.equal({ term: 1, index: 3 });
    for (const node of cluster.nodes) node.crash();
    // A power cut loses the unsynced state. Two of the three members restart; they were no quorum before the change.
    for (const node of [a, b]) node.restart({ rebuilt: true });
    cluster.tick(40);
    expect(cluster.leaders).to.have.length(1);
    expect(a.state.configuration.voters).to.deep.equal(["a", "b", "c"]);
  });
});

describe("entries that were read back for the state machine and held", () => {
  it("are read again if a leader has overwritten their end meanwhile", () => {
    const b = new CoreCluster(["a", "b", "c"]).node("b");
    const entryOf = (term: number, index: number): Entry => {
      return { kind: "command", term, index, time: 0, command: bytesOfText(`${term}@${index}`) };
    };
    b.crash();
    b.disk.entries = [1, 2, 3].map((index) => entryOf(1, index));
    b.disk.hardState = { currentTerm: 1, votedFor: null };
    b.restart();
    b.collect();
    const append = (term: number, entries: readonly Entry[], leaderCommit: number): void => {
      const request = {
        kind: "appendEntriesRequest",
        from: "a",
        to: "b",
        term,
        prevLogIndex: 1,
        prevLogTerm: 1,
      } as const;
      b.step({ kind: "receive", message: { ...request, entries, leaderCommit } });
    };
    append(1, [], 1);
    b.collect();
    // As if the state machine had no capacity.
    const { applying, options } = b.state;
    applying.bytes = options.applyingBytesMax;
    // The response to the startup scan of the log: all three entries.
    b.read();
    b.collect();
    append(
      2,
      [2, 3, 4].map((index) => entryOf(2, index)),
      3,
    );
    b.collect();
    while (b.persist());
    applying.bytes = 0;
    for (let round = 0; round < 5; round += 1) {
      b.collect();
      while (b.read());
      b.apply();
    }
    expect(b.commands).to.deep.equal(["1@1", "2@2", "2@3"]);
  });
});
