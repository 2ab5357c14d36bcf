/**
 * @module
 * Tokens on real nodes: the first token, a node without any, and revocation on all nodes.
 */

import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { createCa, issueNode } from "../../../src/base/tls/certificate-authority.ts";
import { makeLocalClient, readLocalEndpoint } from "../../../src/cluster/host/local-access.ts";
import { completeOptions } from "../../../src/cluster/options/start-options.ts";
import { startNodeOfFlags } from "../../../src/cluster/start-node.ts";
import { BalsaClient, type BalsaNode, type StartOptions, startCluster, startNode } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

describe("a cluster with tokens", () => {
  let directory: string;
  let nodes: BalsaNode[] = [];

  beforeEach(() => {
    directory = temporaryDirectory();
  });

  afterEach(async () => {
    await Promise.all(nodes.map((node) => node.close().catch(() => undefined)));
    nodes = [];
  });

  async function start(id: string, options: StartOptions): Promise<BalsaNode> {
    const node = await startNode({ id, data: join(directory, id), tickMs: 20, ...options });
    nodes.push(node);
    return node;
  }

  it("issues the first admin token to the owner of the directory, and requires it from then on", async () => {
    const first = await start("n1", { begin: { kind: "bootstrap" }, tokens: "accepted" });
    await first.ready();
    const { url, token } = readLocalEndpoint(first.data);
    const local = new BalsaClient({ endpoints: [url], token });
    const admin = await local.tokens.create("ops", { admin: true });
    local.close();
    await first.close();
    expect(() => readLocalEndpoint(first.data)).to.throw("no node can be reached by the directory");

    const again = await start("n1", { tokens: "required" });
    await again.ready();
    const nobody = new BalsaClient({ endpoints: [again.httpUrl] });
    const ops = new BalsaClient({ endpoints: [again.httpUrl], token: admin.token });
    const code = await nobody.get("a").catch((error: { readonly code?: string }) => error.code);
    expect(code).to.equal("UNAUTHENTICATED");
    await ops.put("a", "1");
    expect(await again.client.getText("a"), "its program needs none").to.equal("1");
    for (const client of [nobody, ops]) client.close();
  });

  it("prevents a lockout: an operator's node that requires tokens stops when there are none", async () => {
    const data = join(directory, "n1");
    const { options } = await completeOptions({ data, begin: { kind: "bootstrap" }, tokens: "required" });
    const node = await startNodeOfFlags(options);
    nodes.push(node);
    const cause = await node.ready().catch((error: Error) => error);
    expect(String(cause)).to.contain("balsa token create");
  });

  it("keeps such a node running outside loopback, where the first token is created through its directory", async () => {
    const data = join(directory, "n1");
    const { certificate, key } = await issueNode(await createCa(), { id: "n1", hosts: ["127.0.0.1"] });
    const lines: string[] = [];
    const { options } = await completeOptions({
      ...{ data, begin: { kind: "bootstrap" }, tokens: "required", tls: { cert: certificate, key } },
      ...{ http: "0.0.0.0:0", advertiseHttp: "127.0.0.1:0", log: ({ message }) => void lines.push(message) },
    });
    const node = await startNodeOfFlags(options);
    nodes.push(node);
    await node.ready();
    await untilTrue("the log advises", () => lines.some((line) => line.includes("balsa token create")));
    expect(lines.join()).not.to.contain("--tokens accepted");
    const { url, token } = readLocalEndpoint(data);
    const [nobody, local] = [makeLocalClient({ endpoints: [url] }), makeLocalClient({ endpoints: [url], token })];
    expect(await codeOf(nobody.get("a"))).to.equal("UNAUTHENTICATED");
    const ops = makeLocalClient({ endpoints: [url], token: (await local.tokens.create("ops", { admin: true })).token });
    await ops.put("a", "1");
    for (const client of [nobody, local, ops]) client.close();
  });

  it("lets a program start a node that requires them, and create the first one", async () => {
    const node = await start("n1", { begin: { kind: "bootstrap" }, tokens: "required" });
    await node.ready();
    const { token } = await node.client.tokens.create("app", { read: ["jobs/"], write: ["jobs/"] });
    const app = new BalsaClient({ endpoints: [node.httpUrl], token });
    await app.put("jobs/1", "due");
    expect(await codeOf(app.put("config", "1"))).to.equal("FORBIDDEN");
    app.close();
  });

  it("can be started by startCluster, whose own clients have all permissions", async () => {
    await using cluster = await startCluster({ tokens: "required", tickMs: 20 });
    await cluster.client.put("jobs/1", "due");
    const { token } = await cluster.client.tokens.create("app", { read: ["jobs/"] });
    const [crashed] = cluster.nodes;
    await crashed?.crash();
    await (await cluster.restart(crashed?.id ?? "")).ready();
    const added = await cluster.add();
    for (const { httpUrl, client } of cluster.nodes) {
      expect(await client.getText("jobs/1")).to.equal("due");
      const [app, nobody] = [{ token }, {}].map((who) => new BalsaClient({ endpoints: [httpUrl], ...who }));
      expect(await app?.getText("jobs/1")).to.equal("due");
      expect(await codeOf(nobody?.getText("jobs/1"))).to.equal("UNAUTHENTICATED");
      for (const each of [app, nobody]) each?.close();
    }
    await cluster.remove(added.id);
    await cluster.client.put("jobs/1", "done");
  }).timeout(60_000);

  // That a node does so without delay is tested on a fake clock, in `test/actors/ingress/tokens`.
  it("ends watches of a revoked token at every node", async () => {
    const first = await start("n1", { begin: { kind: "bootstrap" }, tokens: "accepted" });
    await first.ready();
    const begin = { kind: "join", url: first.httpUrl, learner: false } as const;
    const others = await Promise.all(["n2", "n3"].map((id) => start(id, { begin, tokens: "accepted" })));
    await Promise.all(others.map((node) => node.ready()));
    const { token } = await until("the cluster's level allows tokens", () =>
      first.client.tokens.create("reader", { read: ["a/"] }).catch(() => undefined),
    );
    const ended = nodes.map(async ({ httpUrl }) => {
      const headers = { authorization: `Bearer ${token}` };
      const response = await until("the node knows the token", async () => {
        const got = await fetch(`${httpUrl}/watch?prefix=a/`, { headers });
        return got.status === 200 ? got : undefined;
      });
      return { end: failureOf(response.text()) };
    });
    const watches = await Promise.all(ended);
    await first.client.tokens.revoke("reader");
    await Promise.all(watches.map(({ end }) => end));
  });
});

async function codeOf(call: Promise<unknown> | undefined): Promise<unknown> {
  return await call?.then(
    () => "no error",
    (error: { readonly code?: string }) => error.code,
  );
}
