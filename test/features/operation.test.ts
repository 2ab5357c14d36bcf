/**
 * @module
 * One test for each way to start, secure and restore a cluster of three.
 */

import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { freePortRange } from "../../scripts/stage/ports.ts";
import { historyPage } from "../../src/client/api/history.ts";
import { BalsaClient } from "../../src/client/index.ts";
import { startCluster, startNode } from "../../src/index.ts";
import { callCli } from "../support/cluster/call-cli.ts";
import { Instances } from "../support/cluster/instances.ts";
import { RunningCluster } from "../support/cluster/running-cluster.ts";
import { temporaryDirectory } from "../support/host/temporary.ts";
import { failureOf } from "../support/until.ts";

const secret = `balsa-secret-${"ab".repeat(32)}`;

describe("operating three nodes", () => {
  let directory = "";

  beforeEach(() => {
    directory = temporaryDirectory();
  });

  it("balsa cluster: one command starts three processes, and SIGTERM stops them", async () => {
    const port = await freePortRange(6);
    const cluster = new RunningCluster([
      "--nodes",
      "3",
      "--data",
      directory,
      "--http-port",
      `${port}`,
      "--raft-port",
      `${port + 3}`,
    ]);
    try {
      await cluster.ready();
      expect(cluster.pids).to.have.length(3);
      await fetch(`http://127.0.0.1:${port}/key/a`, { method: "PUT", body: "1" });
      expect(await (await fetch(`http://127.0.0.1:${port + 2}/key/a`)).text()).to.equal("1");
    } finally {
      expect(await cluster.end()).to.equal(0);
    }
  });

  it("auto and TLS: identical instances form a cluster that needs their secret", async () => {
    const instances = await Instances.create(3);
    try {
      const started = await instances.startAll([0, 1, 2], { secret, tickMs: 100 });
      expect(started.map(({ role }) => role)).to.deep.equal(["voter", "voter", "voter"]);
      await started[0]?.client.put("a", "1", { timeoutMs: 30_000 });
      await using client = new BalsaClient({ endpoints: [instances.address(2)], secret, timeoutMs: 30_000 });
      expect(await client.getText("a")).to.equal("1");
      expect((await fetch(`http://${instances.address(2)}/key/a`)).status).to.equal(400);
    } finally {
      await instances.close();
    }
  }).timeout(120_000);

  it("tokens: every node enforces a token's permissions", async () => {
    await using cluster = await startCluster({ tokens: "required" });
    await cluster.client.put("jobs/1", "due");
    const { token } = await cluster.client.tokens.create("app", { read: ["jobs/"] });
    for (const { httpUrl } of cluster.nodes) {
      await using app = new BalsaClient({ endpoints: [httpUrl], token });
      expect(await app.getText("jobs/1")).to.equal("due");
      expect(await failureOf(app.put("jobs/1", "done"))).to.include({ code: "FORBIDDEN" });
      expect((await fetch(`${httpUrl}/key/jobs/1`)).status).to.equal(401);
    }
  });

  it("backups: a follower's backup restores the keys in a new cluster", async () => {
    const [file, data] = [join(directory, "backup.balsa"), join(directory, "restored")];
    await using cluster = await startCluster();
    await cluster.client.put("a", "1");
    const saved = await callCli(["snapshot", "save", file, "--endpoints", cluster.node("n3").httpUrl]);
    expect(saved.code, saved.stderr).to.equal(0);
    const { revision } = await cluster.client.put("a", "2");
    const restored = await callCli(["snapshot", "restore", file, "--data", data, "--id", "n1"]);
    expect(restored.code, restored.stderr).to.equal(0);
    await using node = await startNode({ id: "n1", data, begin: { kind: "continue" } });
    await node.ready();
    expect(await node.client.getText("a")).to.equal("1");
    const { changes, since } = await historyPage(node.client, { key: "a" });
    expect(changes, "the history starts again").to.deep.equal([]);
    expect(since).to.be.above(revision);
  });
});
