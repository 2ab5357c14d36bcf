/**
 * @module
 * One test for each fault that a cluster survives. Each stops or replaces nodes, so each has its own cluster.
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type Cluster, startCluster } from "../../src/index.ts";
import { until } from "../support/until.ts";

describe("three nodes under faults", () => {
  let cluster: Cluster;

  beforeEach(async () => {
    cluster = await startCluster({ tickMs: 50 });
    await cluster.client.put("a", "1");
  });

  afterEach(() => cluster.close());

  async function voters(): Promise<string[]> {
    return (await cluster.client.members.list()).filter(({ role }) => role === "voter").map(({ id }) => id);
  }

  it("failover: the others continue when the leader crashes, and it catches up", async () => {
    const leader = await cluster.leader();
    await leader.crash();
    expect(await cluster.client.increment("a")).to.equal(2);
    const restarted = await cluster.restart(leader.id);
    await restarted.ready();
    expect(await restarted.client.getText("a")).to.equal("2");
  });

  it("partitions: the majority writes, and the old leader serves no outdated read", async () => {
    const leader = await cluster.leader();
    await cluster.partition([leader.id]);
    const elected = await cluster.leader();
    expect(elected.id).to.not.equal(leader.id);
    await elected.client.put("a", "2");
    const read = await fetch(`${leader.httpUrl}/key/a`, { headers: { "Balsa-Timeout": "500ms" } });
    expect(read.status).to.be.oneOf([503, 504]);
    await cluster.heal();
    expect(await leader.client.getText("a")).to.equal("2");
  });

  it("durability: a write survives a crash of all nodes", async () => {
    await Promise.all(cluster.nodes.map((node) => node.crash()));
    const restarted = await Promise.all(cluster.nodes.map(({ id }) => cluster.restart(id)));
    await Promise.all(restarted.map((node) => node.ready()));
    for (const { client } of restarted) expect(await client.getText("a")).to.equal("1");
  });

  it("resync: a node that has lost its log and state gets the data again, and votes", async () => {
    const lost = cluster.node("n3");
    await lost.crash();
    for (const name of ["log", "state", "witness.json"]) await rm(join(lost.data, name), { recursive: true });
    const restarted = await cluster.restart("n3");
    await restarted.ready();
    expect(await restarted.client.getText("a")).to.equal("1");
    await until("it is a voter", async () => (await voters()).find((id) => id === "n3"));
  });

  it("members: a new node replaces the first one, and has its data", async () => {
    const added = await cluster.add();
    await cluster.transfer(added.id);
    await cluster.remove("n1");
    expect(await voters()).to.have.members(["n2", "n3", added.id]);
    expect(await added.client.increment("a")).to.equal(2);
  });
});
