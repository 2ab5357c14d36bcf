/**
 * @module
 * Members and maintenance through etcd's API, on a real cluster.
 */

import { connect } from "node:net";
import { expect } from "chai";
import type { Etcd3 } from "etcd3";
import { after, before, describe, it } from "mocha";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { connectEtcd, etcdUrlOf } from "../../support/etcd/node.ts";
import { failureOf, untilTrue } from "../../support/until.ts";

describe("etcd's API: the cluster", () => {
  let cluster: Cluster;
  let first: Etcd3;
  let second: Etcd3;

  before(async () => {
    cluster = await startCluster({ nodes: 2, etcd: true });
    [first, second] = [connectEtcd(cluster.node("n1")), connectEtcd(cluster.node("n2"))];
  });

  after(async () => {
    first.close();
    second.close();
    await cluster.close();
  });

  async function hashAt(id: string, revision: string): Promise<Record<string, unknown>> {
    const body = JSON.stringify({ revision });
    const response = await fetch(`${etcdUrlOf(cluster.node(id))}/v3/maintenance/hashkv`, { method: "POST", body });
    return (await response.json()) as Record<string, unknown>;
  }

  it("lists every member with its URLs, under the id in its own headers", async () => {
    const statuses = await Promise.all([first.maintenance.status(), second.maintenance.status()]);
    for (const client of [first, second]) {
      const { members } = await client.cluster.memberList({});
      expect(members.map(({ ID, name, peerURLs, clientURLs }) => [ID, name, peerURLs, clientURLs])).to.deep.equal(
        cluster.nodes.map((node, at) => [
          statuses[at]?.header.member_id,
          node.id,
          [`http://${node.raftAddr}`],
          [node.etcdUrl],
        ]),
      );
    }
    expect(new Set(statuses.map(({ header, leader }) => `${header.cluster_id} ${leader}`)).size).to.equal(1);
    for (const { version, dbSize, raftIndex, raftTerm, header } of statuses) {
      expect(version).to.equal("3.6.8");
      for (const count of [dbSize, raftIndex, raftTerm, header.raft_term, header.revision])
        expect(Number(count)).to.be.above(0);
    }
  });

  it("serves a call whose :authority is a URL, as etcd 3.4's Go client sends it", async () => {
    // From `etcdctl endpoint status`: the preface and SETTINGS; then their acknowledgement, HEADERS and DATA.
    const opening = "505249202a20485454502f322e300d0a0d0a534d0d0a0d0a000000040000000000";
    const request =
      "0000000401000000000000770104000000018386459760a924882d9dcb6571afa066a925a87510ac6e48d36a3f41909d29aee30c044eae05" +
      "c0b86e3416c4df5f8b1d75d0620d263d4c4d65647a8b9acac8b4c7602bb2caecff40027465864d833505b11f40899acac8b24d494f6a7f86" +
      "7de79f75fb7f408d25062d495875996ee5b1063d5f03332e340000050001000000010000000000";
    const socket = connect(Number(new URL(etcdUrlOf(cluster.node("n1"))).port), "127.0.0.1");
    let received = "";
    socket.once("data", () => socket.write(request, "hex"));
    socket.on("data", (chunk) => {
      received += chunk.toString("latin1");
    });
    socket.write(opening, "hex");
    await untilTrue("the response to Status", () => received.includes("3.6.8")).finally(() => socket.destroy());
  });

  it("moves leadership only at the leader, and only to a voter", async () => {
    const [leader, follower] = (await cluster.leader()).id === "n1" ? [first, second] : [second, first];
    const targetID = (await follower.maintenance.status()).header.member_id;
    expect(String(await failureOf(follower.maintenance.moveLeader({ targetID })))).to.include("etcdserver: not leader");
    expect(String(await failureOf(leader.maintenance.moveLeader({ targetID: 7 })))).to.include("bad leader transferee");
    await leader.maintenance.moveLeader({ targetID });
    expect((await leader.maintenance.status()).leader).to.equal(targetID);
  });

  it("hashes the keys at a revision alike on all members, whatever is written later", async () => {
    const { revision } = await cluster.node("n1").client.put("hashed", "1");
    const { hash } = await hashAt("n1", String(revision));
    const later = await cluster.node("n2").client.put("hashed", "2");
    expect(await hashAt("n2", String(revision))).to.include({ hash, compact_revision: "-1" });
    expect((await hashAt("n2", "0"))["hash"])
      .to.be.a("number")
      .and.not.equal(hash);
    expect(await hashAt("n2", String(later.revision + 1))).to.include({ code: 11 });
  });

  it("serves /version and /health, has no alarms, and accepts Defragment", async () => {
    const url = etcdUrlOf(cluster.node("n2"));
    expect(await (await fetch(`${url}/version`)).json()).to.deep.equal({ etcdserver: "3.6.8", etcdcluster: "3.6.0" });
    expect(await (await fetch(`${url}/health`)).json()).to.deep.equal({ health: "true", reason: "" });
    expect((await second.maintenance.alarm({})).alarms).to.deep.equal([]);
    expect((await second.maintenance.defragment()).header.member_id).not.to.equal("0");
  });
});
