import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import { stateHashPeriodMs } from "../../../../src/kv/machine/machine.ts";
import { SteppedCluster, tickMs } from "../../../support/actors/stepped-cluster.ts";
import type { SteppedNode } from "../../../support/actors/stepped-node.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

function put(key: string, value: string): IngressRequest {
  const condition = { kind: "none" } as const;
  return {
    kind: "write",
    redirect: false,
    operation: { kind: "put", key: bytes(key), value: bytes(value), leaseId: 0, condition },
  };
}

function joining(id: string): IngressRequest {
  const addresses = { httpAddr: `127.0.0.1:80${id.slice(1)}`, raftAddr: `127.0.0.1:90${id.slice(1)}` };
  const member = { nodeId: id, incarnation: `incarnation-of-${id}`, joinsAs: "voter", ...addresses } as const;
  return { kind: "changeMembers", change: { kind: "join", member }, unreachableMsMax: 60_000 };
}

describe("states compared by the leader", () => {
  let cluster: SteppedCluster;
  let leader: SteppedNode;

  beforeEach(async () => {
    cluster = new SteppedCluster();
    leader = await cluster.start("n1", true);
    await cluster.start("n2", false);
    await cluster.start("n3", false);
    await cluster.until("leader", () => cluster.leader() !== undefined);
    for (const id of ["n2", "n3"]) await outcomeOf(leader, joining(id));
  });

  async function outcomeOf(node: SteppedNode, request: IngressRequest): Promise<void> {
    const requestId = node.request(request);
    await cluster.until(`answer to ${request.kind}`, () => node.responses.has(requestId));
  }

  /** Advances to the next entry at which the state is hashed, and waits until the hashes are compared. */
  async function nextStateHash(node: SteppedNode): Promise<void> {
    await cluster.pass(stateHashPeriodMs / tickMs);
    await outcomeOf(node, put("mark", "x"));
    const applied = (): number[] => [...cluster.nodes.values()].map(({ meta }) => meta.appliedIndex);
    await cluster.until("agreement", () => new Set(applied()).size === 1);
    await cluster.settle();
  }

  const alarmsOf = (node: SteppedNode): unknown[] => node.alarms.map(({ nodes }) => nodes.join(" "));

  it("raise no alarm when every member's state hashes match the leader's", async () => {
    for (let mark = 0; mark < 3; mark++) await nextStateHash(leader);
    const { own, received } = leader.comparison;
    expect(own.length).to.be.at.least(3);
    expect([...received.keys()].sort()).to.deep.equal(["n2", "n3"]);
    for (const mark of received.values()) expect(mark).to.deep.equal(own.at(-1));
    for (const node of cluster.nodes.values()) expect(node.alarms).to.deep.equal([]);
  });

  it("raise an alarm on the leader once a divergent value affects a node's hash", async () => {
    await outcomeOf(leader, put("a", "1"));
    await nextStateHash(leader);
    cluster.nodes.get("n3")?.alter("a", "2");
    await outcomeOf(leader, put("a", "3"));
    expect(leader.alarms).to.deep.equal([]);
    await nextStateHash(leader);
    const index = leader.comparison.own.at(-1)?.index;
    expect(leader.alarms).to.deep.equal([{ kind: "state-mismatch", nodes: ["n1", "n3"], index }]);
    expect(cluster.nodes.get("n2")?.alarms).to.deep.equal([]);
    expect(cluster.nodes.get("n3")?.alarms).to.deep.equal([]);
    await nextStateHash(leader);
    expect(leader.alarms, "the alarm keeps where it was seen first").to.deep.include({
      kind: "state-mismatch",
      nodes: ["n1", "n3"],
      index,
    });
  });

  it("stop no node, and clear the alarm once the state is rebuilt from the log", async () => {
    await outcomeOf(leader, put("a", "1"));
    cluster.nodes.get("n3")?.alter("a", "2");
    await outcomeOf(leader, put("a", "3"));
    await nextStateHash(leader);
    expect(alarmsOf(leader)).to.deep.equal(["n1 n3"]);
    const altered = cluster.nodes.get("n3");
    if (altered !== undefined) await outcomeOf(altered, put("by the altered one", "is applied"));
    cluster.crash("n3");
    await cluster.start("n3", false);
    await nextStateHash(leader);
    expect(alarmsOf(leader)).to.deep.equal([]);
  });

  it("are compared by the next leader, and no longer by the former one", async () => {
    await outcomeOf(leader, put("a", "1"));
    leader.alter("a", "2");
    await outcomeOf(leader, put("a", "3"));
    await nextStateHash(leader);
    expect(alarmsOf(leader), "the one that is wrong leads: both others differ").to.have.members(["n1 n2", "n1 n3"]);
    cluster.setDown("n1", true);
    await cluster.until("successor", () => cluster.leader() !== undefined && cluster.leader() !== leader);
    const successor = cluster.leader() ?? leader;
    cluster.setDown("n1", false);
    await outcomeOf(successor, put("b", "1"));
    await cluster.until("end of the old leader's alarms", () => leader.alarms.length === 0);
    await nextStateHash(successor);
    expect(alarmsOf(successor)).to.deep.equal([`${successor.id} n1`]);
  });

  it("are also compared for a member that applies entries later", async () => {
    for (const late of ["n2", "n3"]) {
      cluster.setDown(late, true);
      await nextMarkWithout(late);
      cluster.setDown(late, false);
      await nextStateHash(leader);
      const { own, received } = leader.comparison;
      expect(received.get(late)).to.deep.equal(own.at(-1));
    }
  });

  async function nextMarkWithout(late: string): Promise<void> {
    await cluster.pass(stateHashPeriodMs / tickMs);
    await outcomeOf(leader, put("mark", `without ${late}`));
    expect(leader.comparison.received.get(late)?.index ?? 0).to.be.below(leader.comparison.own.at(-1)?.index ?? 0);
  }
});
