import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { FreeSpace } from "../../../../src/raft/types.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";

describe("a follower with a full disk", () => {
  let cluster: CoreCluster;
  const lastIndex = (id: string): number => cluster.node(id).state.log.lastIndex;
  const setFreeSpace = (id: string, freeSpace: FreeSpace): void =>
    cluster.node(id).step({ kind: "freeSpace", freeSpace });
  const write = (count: number): void => {
    for (let at = 0; at < count; at++) {
      cluster.propose("a", `${at}`);
      cluster.settle();
    }
  };

  beforeEach(() => {
    cluster = new CoreCluster(["a", "b", "c"], { inflightMessagesMax: 4, trailingEntries: 1000 });
    cluster.elect("a");
    write(3);
  });

  it("accepts no more commands, while the others continue", () => {
    const before = lastIndex("c");
    setFreeSpace("c", "none");
    write(20);
    cluster.tick(30);
    expect(lastIndex("c")).to.equal(before);
    expect(cluster.node("a").state.log.commitIndex).to.equal(lastIndex("a"));
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["a"]);
  });

  it("is not sent the same entries again and again", () => {
    setFreeSpace("c", "none");
    write(20);
    let sent = 0;
    cluster.shouldDrop = (message) => {
      if (message.kind === "appendEntriesRequest" && message.to === "c") sent += message.entries.length;
      return false;
    };
    cluster.tick(50);
    expect(sent).to.equal(0);
  });

  it("catches up by itself once it has free space", () => {
    setFreeSpace("c", "none");
    write(20);
    setFreeSpace("c", "scarce");
    cluster.tick(3);
    expect(lastIndex("c")).to.equal(lastIndex("a"));
    expect(cluster.node("c").disk.applied).to.deep.equal(cluster.node("a").disk.applied);
  });

  it("votes, and accepts the first entry of a new leader", () => {
    for (const id of ["b", "c"]) setFreeSpace(id, "none");
    cluster.node("a").crash();
    cluster.tick(60);
    const [leader] = cluster.leaders;
    expect(leader?.id).to.be.oneOf(["b", "c"]);
    const { log } = cluster.node("b").state;
    expect(log.commitIndex).to.equal(log.lastIndex);
    expect(cluster.node("c").state.log.lastIndex).to.equal(log.lastIndex);
  });

  it("accepts commands within its allowance, also those that it has declined", () => {
    const before = lastIndex("c");
    setFreeSpace("c", "none");
    write(10);
    cluster.node("c").step({ kind: "diskAllowance", bytes: 5 });
    cluster.tick(10);
    expect(lastIndex("c")).to.equal(before + 4);
  });

  it("acknowledges nothing that it has not accepted", () => {
    setFreeSpace("b", "none");
    setFreeSpace("c", "none");
    const { commitIndex } = cluster.node("a").state.log;
    write(5);
    cluster.tick(5);
    expect(cluster.node("a").state.log.commitIndex).to.equal(commitIndex);
  });
});

describe("a log on a disk that is low on space", () => {
  it("is compacted right up to the snapshot, retaining nothing for followers", () => {
    const cluster = new CoreCluster(["a"], { trailingEntries: 1000 });
    const a = cluster.elect("a");
    cluster.propose("a", "1");
    cluster.settle();
    a.step({ kind: "freeSpace", freeSpace: "scarce" });
    a.snapshot();
    expect(a.collect().compactTo).to.equal(2);
  });
});
