/**
 * @module
 * `balsa cluster` as a user starts, signals and continues it.
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Child } from "../../../scripts/stage/child.ts";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import { makeCa, makeNodeCertificate } from "../../support/certificates.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { processExists, RunningCluster, untilGone } from "../../support/cluster/running-cluster.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

describe("balsa cluster", function () {
  this.timeout(60_000);
  let directory = "";
  let ports: readonly string[] = [];
  let httpPort = 0;
  let running: RunningCluster | undefined;

  beforeEach(async () => {
    directory = temporaryDirectory();
    await choosePorts();
  });

  afterEach(async () => {
    await running?.signalUntilExit();
  });

  async function choosePorts(): Promise<void> {
    httpPort = await freePortRange(3);
    ports = ["--http-port", String(httpPort), "--raft-port", String(await freePortRange(3))];
  }

  async function start(nodes: number, ...extra: readonly string[]): Promise<RunningCluster> {
    running = new RunningCluster(["--nodes", String(nodes), "--data", join(directory, "data"), ...ports, ...extra]);
    await running.ready();
    return running;
  }

  /** Leaves the directory of a stopped cluster, in which the key a has the value "kept". */
  async function runBefore(nodes: number): Promise<void> {
    const cluster = await start(nodes);
    expect((await fetch(`http://127.0.0.1:${httpPort}/key/a`, { method: "PUT", body: "kept" })).status).to.equal(204);
    expect(await cluster.end()).to.equal(0);
  }

  it("starts, labels each node's lines, and stops all nodes on a signal with exit 0", async () => {
    const etcdPort = await freePortRange(1);
    const cluster = await start(1, "--etcd-port", String(etcdPort));
    expect(cluster.stdout).to.include(`cluster ready http://127.0.0.1:${httpPort}\n`);
    expect(cluster.stdout).to.include(`etcd endpoints http://127.0.0.1:${etcdPort}\n`);
    expect((await fetch(`http://127.0.0.1:${etcdPort}/health`)).status).to.equal(200);
    expect((await fetch(`http://127.0.0.1:${httpPort}/key/a`, { method: "PUT", body: "kept" })).status).to.equal(204);
    expect(cluster.stdout).to.include(`console http://127.0.0.1:${httpPort}/ui\n`);
    expect(await (await fetch(`http://127.0.0.1:${httpPort}/ui`)).text()).to.include("<title>Balsa</title>");
    expect(cluster.playground).to.equal("");
    expect((await fetch(`http://127.0.0.1:${httpPort}/playground/n1/kill`, { method: "POST" })).status).to.equal(404);
    const [pid = 0] = cluster.pids;
    expect(await cluster.end()).to.equal(0);
    expect(() => process.kill(pid, 0)).to.throw("ESRCH");
    for (const line of cluster.stderr.split("\n").filter((text) => text.includes('{"time"'))) {
      expect(line).to.match(/^n1 \| \{"time":.*"node":"n1",.*\}$/);
    }
  });

  it("prints the command that starts a node again after it has died", async () => {
    const cluster = await start(3);
    await fetch(`http://127.0.0.1:${httpPort}/key/a`, { method: "PUT", body: "kept" });
    process.kill(cluster.pids[0] ?? expect.fail(), "SIGKILL");
    const advice = /^n1 \| .*ended unexpectedly.* To start it again, .*: (node .*)\n/m;
    await cluster.until(() => advice.test(cluster.stderr));
    const again = new Child("sh", ["-c", `exec ${advice.exec(cluster.stderr)?.[1]}`]);
    try {
      const read = () => fetch(`http://127.0.0.1:${httpPort}/key/a`).then((response) => response.text(), String);
      await until("n1 serves its key", async () => (await read()) === "kept" || undefined);
    } finally {
      again.process.kill("SIGKILL");
      await again.exited;
    }
  });

  it("leaves no node behind when it is killed while that node starts", async () => {
    const cluster = new RunningCluster(["--nodes", "1", "--data", join(directory, "data"), ...ports]);
    running = cluster;
    await cluster.until(() => cluster.pids.length > 0);
    cluster.signal("SIGKILL");
    await untilGone(cluster.pids[0] ?? 0);
  });

  it("continues with more nodes, and passes its config file, --no-ui and SIGUSR2 on to them", async () => {
    await runBefore(1);
    const config = join(directory, "config.json");
    writeFileSync(config, JSON.stringify({ "slow-request": "0", "log-format": "pretty", endpoints: "unused" }));
    const cluster = await start(3, "--config", config, "--no-ui");
    expect((await fetch(`http://127.0.0.1:${httpPort + 2}/ui`)).status).to.equal(404);
    expect(cluster.stdout).not.to.include("/ui");
    expect(await (await fetch(`http://127.0.0.1:${httpPort + 2}/key/a`)).text()).to.equal("kept");
    // A node logs this line after it has reported on stdout that it is ready.
    await cluster.until(() => /^n2 \|.* main +ready\b/m.test(cluster.stderr));
    expect(cluster.stderr).to.match(/^n2 \| \d\d:\d\d:\d\d\.\d{3}Z info {2}n2 main {4}ready( |$)/m);
    cluster.signal("SIGUSR2");
    await cluster.until(() => cluster.stderr.match(/^n\d \|.*level debug and above/gm)?.length === 3);
    expect(await cluster.end()).to.equal(0);
  });

  it("joins its nodes over TLS when its config file has a certificate for clients", async () => {
    const authority = makeCa();
    const { cert, key } = makeNodeCertificate(authority, "all");
    const files = { "tls-cert": cert, "tls-key": key, "tls-ca": authority.cert };
    const named = Object.entries(files).map(([name, text]) => {
      writeFileSync(join(directory, name), text, { mode: 0o600 });
      return [name, join(directory, name)] as const;
    });
    const config = join(directory, "tls.json");
    writeFileSync(config, JSON.stringify(Object.fromEntries(named)));
    running = new RunningCluster(["--nodes", "2", "--data", join(directory, "tls"), ...ports, "--config", config]);
    await running.ready();
    const curl = `curl --cacert ${join(directory, "tls-ca")}`;
    expect(running.stdout).to.include(`cluster ready https://127.0.0.1:${httpPort} https://`);
    expect(running.stdout).to.include(` && ${curl} https://127.0.0.1:${httpPort + 1}/key/a`);
    expect(await running.end()).to.equal(0);
  });

  it("writes only complete JSON objects with their node in JSON mode, and treats two signals as one", async () => {
    const cluster = await start(2, "--log-format", "json");
    expect(await cluster.pressControlC()).to.equal(0);
    const lines = cluster.stderr.trimEnd().split("\n");
    const parsed = lines.map((line) => JSON.parse(line) as Readonly<Record<string, unknown>>);
    for (const line of parsed) {
      expect(line).to.include.keys("time", "level", "node", "actor", "message");
      expect(line["node"]).to.be.oneOf(["n1", "n2", "cluster"]);
    }
    const ended = parsed.filter(({ message }) => message === "closed in order").map(({ node }) => node);
    expect(ended).to.have.members(["n1", "n2"]);
    expect(parsed.find(({ message }) => /^started, pid \d+/.test(String(message)))).to.include({ actor: "launcher" });
  });

  it("kills all nodes on a later signal, even one that hangs", async () => {
    const cluster = await start(2);
    const [, hanging = 0] = cluster.pids;
    process.kill(hanging, "SIGSTOP");
    try {
      expect(await cluster.signalUntilExit()).to.equal(1);
      await untilGone(hanging);
    } finally {
      if (processExists(hanging)) process.kill(hanging, "SIGKILL");
    }
  });

  it("continues with fewer nodes if they are a majority, and says what happens to the others", async () => {
    await runBefore(3);
    const cluster = await start(2);
    expect(cluster.stderr).to.match(/^balsa: n3 has data in this directory.*counts as a member that is down/m);
    expect(cluster.stderr).to.match(/^balsa: 2 nodes survive the loss of 0, as 1 does/m);
    expect(await (await fetch(`http://127.0.0.1:${httpPort}/key/a`)).text()).to.equal("kept");
    expect(await cluster.end()).to.equal(0);
  });

  it("leaves out a removed node, whether or not that knows of it, and does not count it", async () => {
    const remove = async (id: string) => {
      const args = ["member", "remove", id, "--yes", "--endpoints", `http://127.0.0.1:${httpPort}`];
      expect(await runCli(args)).to.include({ code: 0 });
    };
    await runBefore(3);
    const withoutThird = await start(2);
    await remove("n3");
    await remove("n2");
    expect(await withoutThird.end()).to.equal(0);

    for (const nodes of [3, 1]) {
      const cluster = await start(nodes);
      expect(cluster.stdout).to.include(`cluster ready http://127.0.0.1:${httpPort}\n`);
      expect(cluster.stderr.match(/n\d(?= was removed from the cluster, and is not started)/g) ?? []).to.deep.equal(
        ["n2", "n3"].slice(0, nodes - 1),
      );
      expect(await (await fetch(`http://127.0.0.1:${httpPort}/key/a`)).text()).to.equal("kept");
      expect(await cluster.end()).to.equal(0);
    }
  });

  it("continues at other ports, all of them changed at once", async () => {
    await runBefore(3);
    await choosePorts();
    const cluster = await start(3);
    expect(await (await fetch(`http://127.0.0.1:${httpPort + 1}/key/a`)).text()).to.equal("kept");
    expect(await cluster.end()).to.equal(0);
  });

  it("rejects a playground without the console", async () => {
    const { code, stderr } = await runCli(["cluster", "--playground", "--no-ui", "--data", directory, ...ports]);
    expect(code).to.equal(2);
    expect(stderr).to.include("which --no-ui turns off");
  });

  it("fails to start with too few nodes to elect a leader", async () => {
    const used = join(directory, "used");
    for (const id of ["n1", "n2", "n3", "n4", "n5"]) {
      mkdirSync(join(used, id), { recursive: true });
      writeFileSync(join(used, id, "identity.json"), "");
    }
    const { code, stderr } = await runCli(["cluster", "--nodes", "2", "--data", used, ...ports]);
    expect(code).to.equal(1);
    expect(stderr).to.match(
      /^balsa: 5 nodes have data.*2 of them are not a majority.*--nodes 5.*remove n3, n4, n5.*\n$/,
    );
    const asJson = await runCli(["cluster", "--nodes", "2", "--data", used, "--log-format", "json", ...ports]);
    expect(asJson.code).to.equal(1);
    expect(JSON.parse(asJson.stderr)).to.include({ level: "error", node: "cluster" });
  });
});
