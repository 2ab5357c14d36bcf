/**
 * @module
 * `balsa cluster --playground` over HTTP: who may call it, and what it leaves behind. The browser test has three nodes.
 */

import { request } from "node:http";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import type { PlaygroundNode, PlaygroundState } from "../../../src/base/playground.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { RunningCluster, untilGone } from "../../support/cluster/running-cluster.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

class Playground {
  readonly directory = temporaryDirectory();
  cluster: RunningCluster | undefined;
  nodeUrl = "";
  url = "";

  async start(): Promise<RunningCluster> {
    const port = await freePortRange(2);
    const ports = ["--http-port", String(port), "--raft-port", String(port + 1)];
    this.cluster = new RunningCluster(["--playground", "--nodes", "1", "--data", this.directory, ...ports]);
    await this.cluster.ready();
    [this.nodeUrl, this.url] = [`http://127.0.0.1:${port}`, this.cluster.playground];
    return this.cluster;
  }

  async act(action: string): Promise<void> {
    expect((await fetch(`${this.url}/playground/n1/${action}`, { method: "POST" })).status).to.equal(204);
  }

  async node(): Promise<PlaygroundNode | undefined> {
    return ((await (await fetch(`${this.url}/playground`)).json()) as PlaygroundState).nodes[0];
  }

  /** `fetch` cannot set `Host`. */
  statusOf(method: string, path: string, headers: Readonly<Record<string, string>> = {}): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      request(this.url + path, { method, headers, agent: false }, (response) => resolve(response.resume().statusCode))
        .on("error", reject)
        .end();
    });
  }

  async close(): Promise<void> {
    await this.cluster?.signalUntilExit();
  }
}

describe("balsa cluster --playground", () => {
  describe("while it runs", () => {
    let playground: Playground;

    before(async () => {
      playground = new Playground();
      await playground.start();
    });

    after(() => playground.close());

    it("has its routes in the launcher only, to which a node's console redirects", async () => {
      const { nodeUrl, url } = playground;
      expect((await fetch(`${nodeUrl}/playground/n1/kill`, { method: "POST" })).status).to.equal(404);
      const page = await fetch(`${nodeUrl}/ui`);
      expect(page.url).to.equal(`${url}/ui`);
      expect(page.headers.get("content-security-policy")).to.include("default-src 'none'");
      expect(await page.text()).to.include('<meta name="balsa-playground"');
    });

    it("rejects other sites, other host names, links, and unknown nodes and actions", async () => {
      const pid = (await playground.node())?.pid;
      const kill = "/playground/n1/kill";
      const statuses = await Promise.all([
        playground.statusOf("POST", kill, { origin: "https://site.example" }),
        playground.statusOf("POST", kill, { origin: "null" }),
        playground.statusOf("POST", kill, { origin: playground.nodeUrl, "sec-fetch-site": "same-site" }),
        playground.statusOf("POST", kill, { "sec-fetch-site": "cross-site" }),
        playground.statusOf("PUT", "/key/a", { origin: "https://site.example" }),
        playground.statusOf("POST", kill, { host: "site.example", origin: "http://site.example" }),
        playground.statusOf("GET", kill, { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" }),
        playground.statusOf("POST", "/playground/n2/kill"),
        playground.statusOf("POST", "/playground/n1/melt"),
      ]);
      expect(statuses).to.deep.equal([403, 403, 403, 403, 403, 421, 405, 404, 404]);
      expect(await playground.node()).to.include({ pid, state: "running" });
    });

    it("ends the watches of a paused node, and forwards to it again once it is resumed", async () => {
      const watch = await fetch(`${playground.url}/watch?prefix=a`);
      expect(watch.status).to.equal(200);
      await playground.act("pause");
      expect(await watch.text().catch(() => "broken")).to.equal("broken");
      expect(await playground.node()).to.include({ state: "paused", status: null });
      await playground.act("resume");
      expect((await fetch(`${playground.url}/key/a`, { method: "PUT", body: "1" })).status).to.equal(204);
    });

    it("outlives its last node, and starts one process for concurrent restarts", async () => {
      const { url, cluster } = playground;
      await fetch(`${url}/key/kept`, { method: "PUT", body: "value" });
      await playground.act("kill");
      expect(await playground.node()).to.include({ state: "down", pid: null, failure: null });
      const rejected = await fetch(`${url}/key/kept`, { method: "PUT", body: "other" });
      expect(await rejected.json()).to.include({ code: "UNREACHABLE", outcome: "not-applied" });
      expect(await (await fetch(`${url}/whoami`)).json()).to.include({ admin: true });
      const unchecked = { authorization: "Bearer unknown" };
      expect(await playground.statusOf("POST", "/playground/n1/restart", unchecked)).to.equal(503);
      await Promise.all([playground.act("restart"), playground.act("restart")]);
      await until("n1 runs", async () => (await playground.node())?.state === "running" || undefined);
      expect(await (await fetch(`${url}/key/kept`)).text()).to.equal("value");
      expect(cluster?.stderr).not.to.match(/ended unexpectedly|not started/);
    });
  });

  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    it(`leaves no paused node behind after ${signal}`, async () => {
      const playground = new Playground();
      try {
        const cluster = await playground.start();
        await playground.act("pause");
        cluster.signal(signal);
        const code = await cluster.end();
        await untilGone(cluster.pids[0] ?? 0);
        if (signal === "SIGTERM") expect([code, cluster.stderr.includes("closed in order")]).to.deep.equal([0, true]);
      } finally {
        await playground.close();
      }
    });
  }

  it("does not start with an address outside loopback", async () => {
    const directory = temporaryDirectory();
    const port = await freePortRange(3);
    const ports = ["--http-port", String(port), "--raft-port", String(port + 1)];
    const args = ["cluster", "--playground", "--nodes", "1", "--data", directory, ...ports];
    const results = await Promise.all([
      runCli([...args, "--etcd", `0.0.0.0:${port + 2}`]),
      runCli(args, { env: { BALSA_ADVERTISE_HTTP: `node.invalid:${port}` } }),
    ]);
    expect(results.map(({ code }) => code)).to.deep.equal([2, 2]);
    expect(results[0].stderr).to.include("--playground works on loopback only, but --etcd has the host 0.0.0.0");
    expect(results[1].stderr).to.include("--advertise-http has the host node.invalid");
  });
});
