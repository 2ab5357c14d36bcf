/**
 * @module
 * Reads that could be stale or never complete. Lease reads are in `lease-reads.test.ts`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { Message } from "../../../src/raft/message.ts";
import { outcomeOf, put, read, threeVoters } from "../../support/actors/three-voters.ts";
import { CoreCluster } from "../../support/core-cluster.ts";

function ledByA(): CoreCluster {
  const cluster = new CoreCluster(["a", "b", "c"]);
  cluster.elect("a");
  return cluster;
}

describe("a read index before an entry of the leader's own term is committed", () => {
  it("is not granted: the previous leader may have acknowledged entries above this leader's commit index", () => {
    const cluster = ledByA();
    const [a, b] = [cluster.node("a"), cluster.node("b")];
    const index = a.state.log.lastIndex + 1;
    const tellsB = (message: Message): boolean => "leaderCommit" in message && message.leaderCommit >= index;
    cluster.shouldDrop = (message) => message.to === "c" || tellsB(message);
    cluster.propose("a", "acknowledged");
    cluster.settle();
    expect(a.commands).to.deep.equal(["acknowledged"]);
    expect(b.state.log.commitIndex).to.be.lessThan(index);

    a.crash();
    cluster.shouldDrop = ({ kind }) => kind === "appendEntriesRequest";
    for (let tick = 0; tick < 100 && b.state.role !== "leader"; tick += 1) cluster.tick(1);
    expect(b.state.role).to.equal("leader");
    b.step({ kind: "readIndex", readId: 1 });
    cluster.settle();
    expect(b.granted).to.deep.equal([]);
    cluster.heal();
    cluster.tick(3);
    expect(b.granted).to.have.length(1);
    expect(b.granted[0]?.readIndex).to.be.greaterThan(index);
  });
});

describe("a confirmation round that started before the request", () => {
  it("confirms only the reads that were requested before it", () => {
    const cluster = ledByA();
    const a = cluster.node("a");
    a.step({ kind: "readIndex", readId: 1 });
    cluster.endStep(a);
    const heartbeats = cluster.network.splice(0);
    for (const message of heartbeats) cluster.deliver(message);
    for (const id of ["b", "c"]) cluster.endStep(cluster.node(id));
    const responses = cluster.network.splice(0);
    expect(responses.map(({ kind }) => kind)).to.deep.equal(["heartbeatResponse", "heartbeatResponse"]);
    a.step({ kind: "readIndex", readId: 2 });
    cluster.endStep(a);
    for (const message of responses) cluster.deliver(message);
    cluster.endStep(a);
    expect(a.granted.map(({ readId }) => readId)).to.deep.equal([1]);
    cluster.settle();
    expect(a.granted.map(({ readId }) => readId)).to.deep.equal([1, 2]);
  });
});

describe("a read during an election", () => {
  it("is not silently dropped: the next leader grants it, or it is rejected", () => {
    const cluster = ledByA();
    const [a, b] = [cluster.node("a"), cluster.node("b")];
    b.step({ kind: "readIndex", readId: 1 });
    a.crash();
    b.step({ kind: "readIndex", readId: 2 });
    cluster.tick(60);
    const settled = [...b.granted.map(({ readId }) => readId), ...b.readsRejected];
    expect(settled).to.have.members([1, 2]);
    expect(b.state.reads).to.deep.include({ local: [], confirming: [] });
  });
});

describe("a response with an id that an earlier process of the node has used", () => {
  it("matches no request: the next process uses other ids", () => {
    const cluster = ledByA();
    const c = cluster.node("c");
    const responses: Message[] = [];
    cluster.shouldDrop = (message) => {
      if (message.kind === "readIndexResponse") responses.push(message);
      return message.kind === "readIndexResponse";
    };
    for (let readId = 1; readId <= 20; readId += 1) c.step({ kind: "readIndex", readId });
    cluster.settle();
    expect(responses).to.have.length(20);
    c.crash();
    c.restart();
    c.granted = [];
    cluster.tick(1);
    cluster.propose("a", "acknowledged");
    cluster.settle();
    for (let readId = 1; readId <= 20; readId += 1) c.step({ kind: "readIndex", readId });
    cluster.endStep(c);
    cluster.network.length = 0;
    for (const message of responses.splice(0)) cluster.deliver(message);
    cluster.endStep(c);
    expect(c.granted).to.deep.equal([]);
    cluster.heal();
    cluster.tick(3);
    expect(c.granted).to.have.length(20);
    for (const { readIndex } of c.granted) expect(readIndex).to.equal(cluster.node("a").disk.appliedIndex);
  });
});

describe("a follower whose state has not reached what was acknowledged elsewhere", () => {
  it("serves the read only once it has, however long that takes", async () => {
    const { cluster, nodes } = await threeVoters();
    const [leader, , behind] = nodes;
    if (leader === undefined || behind === undefined) throw new RangeError("three nodes");
    cluster.setPaused(behind.id, true);
    cluster.setDown(behind.id, true);
    expect(await outcomeOf(cluster, leader, put("a", "acknowledged"))).to.deep.include({ kind: "applied" });
    cluster.setPaused(behind.id, false);
    const readId = behind.request(read);
    await cluster.pass(5);
    expect(behind.responses.has(readId)).to.equal(false);
    expect(behind.read("a")).to.equal(undefined);
    cluster.setDown(behind.id, false);
    await cluster.until("answer", () => behind.responses.has(readId));
    expect(behind.responses.get(readId)).to.deep.equal({ kind: "readable" });
    expect(behind.read("a")).to.equal("acknowledged");
  });
});
