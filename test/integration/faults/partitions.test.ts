import { setTimeout } from "node:timers/promises";
import { expect } from "chai";
import { after, afterEach, describe, it } from "mocha";
import { BalsaClient, BalsaError, type BalsaNode, type Cluster, startCluster } from "../../../src/index.ts";
import { expectEqualStates } from "../../support/cluster/equal-states.ts";
import { failureOf, untilTrue } from "../../support/until.ts";

/** Elections take 0.5 to 1 s: fast, but tolerant of the pauses of a busy machine. */
const tickMs = 50;
const electionMsMax = 2 * 10 * tickMs;

let cluster: Cluster;
let isRunning = false;

/** The leader of an empty cluster. The previous test's cluster is reused if it has that size. */
async function start(nodes: number): Promise<BalsaNode> {
  if (isRunning && cluster.nodes.length === nodes) {
    await cluster.client.deleteRange({ prefix: "" });
    await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
  } else {
    await stop();
    cluster = await startCluster({ nodes, tickMs });
    isRunning = true;
  }
  return await cluster.leader();
}

async function stop(): Promise<void> {
  if (isRunning) await cluster.close();
  isRunning = false;
}

function othersThan(...nodes: readonly BalsaNode[]): BalsaNode[] {
  return cluster.nodes.filter((node) => !nodes.includes(node));
}

async function read(node: BalsaNode, key: string): Promise<string | undefined> {
  const found = await node.client.get(key);
  return found === undefined ? undefined : new TextDecoder().decode(found.value);
}

/** A client of this node with the given timeout. */
function clientWithTimeout(node: BalsaNode, timeoutMs: number): BalsaClient {
  return new BalsaClient({ endpoints: [node.httpUrl], timeoutMs });
}

/** The node's error after a short timeout. A client would report its own timeout if that response were late. */
async function rejectionBy(node: BalsaNode, request: RequestInit = {}): Promise<unknown> {
  return await (await fetch(`${node.httpUrl}/key/a`, { ...request, headers: { "balsa-timeout": "300ms" } })).json();
}

async function leaderOtherThan(node: BalsaNode): Promise<BalsaNode> {
  const leader = await cluster.leader();
  expect(leader.id).to.not.equal(node.id);
  return leader;
}

function leadingCount(nodes: readonly BalsaNode[]): number {
  return nodes.filter((node) => node.standing.role === "leader").length;
}

describe("a partitioned cluster", function () {
  this.timeout(60_000);

  // A test that passes leaves its cluster healed.
  afterEach(async function () {
    if (this.currentTest?.state !== "passed") await stop();
  });

  after(stop);

  it("continues without an isolated leader, which steps down and reports true outcomes for its pending writes", async () => {
    const leader = await start(3);
    await leader.client.put("a", "before");
    await cluster.partition([leader.id]);
    const writes = Array.from({ length: 8 }, (_, at) =>
      failureOf(clientWithTimeout(leader, 2_500).put(`w${at}`, "cut off")),
    );
    const [one, other] = othersThan(leader);
    await one?.client.put("a", "after");
    expect(other === undefined ? undefined : await read(other, "a")).to.equal("after");
    await untilTrue("it steps down", () => leader.standing.role !== "leader");

    const rejected = await failureOf(clientWithTimeout(leader, 500).get("a"));
    expect(rejected, "a linearizable read on the wrong side").to.be.instanceOf(BalsaError);
    const outcomes = await Promise.all(writes);
    await cluster.heal();
    expect(await read(leader, "a")).to.equal("after");
    for (const [at, outcome] of outcomes.entries()) {
      const found = await read(leader, `w${at}`);
      if (outcome === undefined) expect(found).to.equal("cut off");
      else expect(outcome).to.be.instanceOf(BalsaError);
      if (outcome instanceof BalsaError && outcome.outcome === "not-applied") expect(found).to.equal(undefined);
    }
    await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
  });

  it("writes nothing while no two nodes are connected, and continues when they are", async () => {
    await start(3);
    await cluster.client.put("a", "1");
    await cluster.partition(["n1"], ["n2"], ["n3"]);
    await untilTrue("nobody knows a leader", () =>
      cluster.nodes.every(({ standing }) => standing.role === "preCandidate"),
    );
    const failures = await Promise.all(
      cluster.nodes.map((node) => rejectionBy(node, { method: "PUT", body: node.id })),
    );
    for (const failure of failures) expect(failure).to.include({ code: "NO_LEADER", outcome: "not-applied" });
    const terms = cluster.nodes.map((node) => node.standing.term);

    await cluster.heal();
    await cluster.client.put("b", "2");
    expect(await Promise.all(cluster.nodes.map((node) => read(node, "a")))).to.deep.equal(["1", "1", "1"]);
    const risen = cluster.node("n1").standing.term - Math.max(...terms);
    expect(risen, "terms that an election after the healing took").to.be.within(1, 4);
  });

  it("replaces a leader that cannot send, and one that cannot receive", async () => {
    let leader = await start(3);
    for (const [index, direction] of (["mute", "deaf"] as const).entries()) {
      for (const { id } of othersThan(leader)) {
        await cluster.cut(direction === "mute" ? { from: leader.id, to: id } : { from: id, to: leader.id });
      }
      const successor = await leaderOtherThan(leader);
      await successor.client.put(direction, "written");
      await untilTrue(`the ${direction} one steps down`, () => leader.standing.role !== "leader");
      await cluster.heal();
      expect(await read(leader, direction)).to.equal("written");
      await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
      expect(leadingCount(cluster.nodes), `round ${index}`).to.equal(1);
      leader = await cluster.leader();
    }
  });

  it("does not hold endless elections when one of three links is cut", async () => {
    const leader = await start(3);
    const [cutOff, between] = othersThan(leader);
    if (cutOff === undefined || between === undefined) throw new RangeError("two follow");
    const { term } = leader.standing;
    await cluster.cut({ from: leader.id, to: cutOff.id });
    await cluster.cut({ from: cutOff.id, to: leader.id });
    const end = performance.now() + 2.5 * electionMsMax;
    let written = 0;
    while (performance.now() < end) {
      await between.client.put("a", String(++written));
      await setTimeout(tickMs / 2);
    }
    expect(between.standing.term - term, "terms in five election timeouts").to.be.at.most(2);
    await cluster.heal();
    expect(await read(cutOff, "a")).to.equal(String(written));
    await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
  });

  it("catches a long-absent node up from the log, without an election", async () => {
    const leader = await start(3);
    const [away] = othersThan(leader);
    if (away === undefined) throw new RangeError("two follow");
    await cluster.partition([away.id]);
    const { term } = leader.standing;
    for (let round = 0; round < 20; round++) {
      await Promise.all(
        Array.from({ length: 50 }, (_, at) => leader.client.put(`k${at}`, `${round} ${"x".repeat(1000)}`)),
      );
    }
    await cluster.heal();
    expect(await read(away, "k49")).to.match(/^19 x/);
    await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
    expect(leader.standing).to.include({ term, role: "leader" });
  });

  it("stays partitioned for nodes that restart", async () => {
    const leader = await start(3);
    await cluster.partition([leader.id]);
    await leaderOtherThan(leader);
    await cluster.node(leader.id).crash();
    const again = await cluster.restart(leader.id);
    expect(await rejectionBy(again)).to.include({ code: "NO_LEADER" });
    await cluster.heal();
    await again.ready();
    await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
  });

  it("continues where it was after all nodes were crashed at once", async () => {
    await start(3);
    await Promise.all(Array.from({ length: 100 }, (_, at) => cluster.client.put(`k${at}`, `v${at}`)));
    await Promise.all(cluster.nodes.map((node) => node.crash()));
    await Promise.all(["n1", "n2", "n3"].map((id) => cluster.restart(id)));
    for (const node of cluster.nodes) {
      await node.ready();
      const found = await Promise.all(Array.from({ length: 100 }, (_, at) => read(node, `k${at}`)));
      expect(found).to.deep.equal(Array.from({ length: 100 }, (_, at) => `v${at}`));
    }
  });

  it("keeps its leader on the side of three of five, and the other two cause no disruption when they return", async () => {
    const leader = await start(5);
    const { term } = leader.standing;
    const [one, other] = othersThan(leader);
    if (one === undefined || other === undefined) throw new RangeError("four follow");
    await cluster.partition([one.id, other.id]);
    await untilTrue("they try to elect somebody", () => one.standing.role === "preCandidate");
    await leader.client.put("a", "three of five");
    expect(await rejectionBy(one)).to.include({ code: "NO_LEADER" });
    await cluster.heal();
    expect(await read(one, "a")).to.equal("three of five");
    await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
    expect(leader.standing).to.include({ term, role: "leader" });
  });

  it("elects another on the side of three of five when the leader is among the other two", async () => {
    const leader = await start(5);
    const [companion, ...majority] = othersThan(leader);
    if (companion === undefined) throw new RangeError("four follow");
    await cluster.partition([leader.id, companion.id]);
    const [one] = majority;
    await one?.client.put("a", "three of five");
    expect(majority).to.include(await leaderOtherThan(leader));
    await untilTrue("nobody leads two of five", () => leadingCount([leader, companion]) === 0);
    await cluster.heal();
    expect(await read(companion, "a")).to.equal("three of five");
    await expectEqualStates(cluster.nodes.map((node) => node.httpUrl));
  });
});

describe("a cluster whose members change", function () {
  this.timeout(60_000);

  afterEach(stop);

  it("grows from one node to five and shrinks to three, removing its leader too", async () => {
    await start(1);
    await cluster.client.put("first", "of one");
    await Promise.all([cluster.add(), cluster.add()]);
    await cluster.add();
    await cluster.add();
    for (const node of cluster.nodes) expect(await read(node, "first")).to.equal("of one");
    await cluster.remove((await cluster.leader()).id);
    await cluster.client.put("second", "of four");
    await cluster.remove((await cluster.leader()).id);
    for (const node of cluster.nodes) {
      expect(await read(node, "first")).to.equal("of one");
      expect(await read(node, "second")).to.equal("of four");
    }
    expect(cluster.nodes).to.have.length(3);
  });

  it("transfers leadership to the requested node repeatedly", async () => {
    await start(3);
    for (const id of ["n2", "n3", "n1", "n3"]) {
      await cluster.transfer(id);
      await cluster.client.put("led by", id);
      await untilTrue(`${id} leads`, () => cluster.node(id).standing.role === "leader");
    }
    await cluster.node("n1").crash();
    expect(await failureOf(cluster.transfer("n1"))).to.include({ code: "TIMEOUT" });
    await cluster.client.put("led by", "whoever");
  });

  it("does not remove a voter if the only other one left would be unreachable", async () => {
    const leader = await start(3);
    const [deaf, needed] = othersThan(leader);
    if (deaf === undefined || needed === undefined) throw new RangeError("two follow");
    await cluster.cut({ from: leader.id, to: deaf.id });
    await untilTrue("it asks for votes", () => deaf.standing.role === "preCandidate");
    expect(await failureOf(cluster.remove(needed.id))).to.include({ code: "QUORUM_AT_RISK" });
    await cluster.heal();
    await cluster.client.put("with", "all three");
    await cluster.remove(needed.id);
  });
});
