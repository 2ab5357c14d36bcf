/**
 * @module
 * Alarms, health and the member list in states that a healthy cluster does not reach.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { ReadinessCheck } from "../../../src/actors/ingress/request.ts";
import { maintenanceHandlers } from "../../../src/etcd/cluster/maintenance.ts";
import { createContext, type EtcdContext } from "../../../src/etcd/context.ts";
import type { PlainGet } from "../../../src/etcd/rpc.ts";
import { type Invoke, putOperation, TestNode } from "../server/service/support.ts";

class CheckedNode extends TestNode {
  checks: readonly ReadinessCheck[] = [];

  override readiness(): readonly ReadinessCheck[] {
    return this.checks;
  }
}

describe("etcd's API: maintenance", () => {
  let node: CheckedNode;
  let context: EtcdContext;

  beforeEach(() => {
    node = new CheckedNode({ tokens: "accepted" });
    context = createContext(node.service, { clusterId: "c", nodeId: "n1" }, { keyBytesMax: 1, requestBytesMax: 1 });
  });

  function health(query = ""): readonly unknown[] {
    let response: readonly unknown[] = [];
    const respond: PlainGet["respond"] = (...parts) => {
      response = parts;
    };
    maintenanceHandlers["/health"]?.(context, { respond } as PlainGet, new URLSearchParams(query));
    return response;
  }

  const healthy = [200, { health: "true", reason: "" }];

  it("is unhealthy without a leader, unless the probe is serializable", () => {
    node.checks = [{ name: "leader", ok: false, detail: "" }];
    expect(health()).to.deep.equal([503, { health: "false", reason: "RAFT NO LEADER" }]);
    expect(health("serializable=true")).to.deep.equal(healthy);
  });

  it("has the alarm NOSPACE only while the cluster rejects data", () => {
    const space = { kind: "spaceChanged", refusing: false, short: [{ id: "n2", freeSpace: "none" }] } as const;
    node.node = { ...node.node, space };
    expect(health()).to.deep.equal(healthy);
    node.node = { ...node.node, space: { ...space, refusing: true } };
    expect(health()).to.deep.equal([503, { health: "false", reason: "ALARM NOSPACE" }]);
    expect(health("exclude=NOSPACE")).to.deep.equal(healthy);
  });

  it("has the alarm CORRUPT for the member whose state differs", () => {
    node.node = { ...node.node, alarms: [{ kind: "state-mismatch", nodes: ["n1", "n3"], index: 5 }] };
    expect(node.service.maintenance.alarms()).to.deep.equal([{ kind: "state-mismatch", nodeId: "n3" }]);
    expect(health()).to.deep.equal([503, { health: "false", reason: "ALARM CORRUPT" }]);
  });

  it("shows peer URLs only to observers", async () => {
    const members = { n1: { httpAddr: "a:1", raftAddr: "a:2", incarnation: "", standing: "voter" } } as const;
    const { leadership } = node.node;
    const configuration = { ...leadership.configuration, voters: ["n1"], members };
    node.node = { ...node.node, leadership: { ...leadership, configuration } };
    node.addToken("reader", { read: ["a/"] });
    node.addToken("observer", { observe: true });
    const peerUrl: Invoke = (service, call, send) =>
      service.members.directory(call, { linearizable: true }, ([member]) => send(member?.peerUrl));
    expect(await node.run(peerUrl, { token: "reader" })).to.deep.equal({ value: undefined });
    expect(await node.run(peerUrl, { token: "observer" })).to.deep.equal({ value: "http://a:2" });
  });

  it("hashes every key, also those before an empty value", async () => {
    const hashOf = (value: string): Promise<unknown> => {
      const other = new TestNode();
      other.apply(putOperation("a", value));
      other.apply(putOperation("b", ""));
      return other.run(({ maintenance }, call, send) => maintenance.hash(call, undefined, send));
    };
    expect(await hashOf("1"))
      .to.deep.equal(await hashOf("1"))
      .and.not.deep.equal(await hashOf("2"));
  });
});
