import { once } from "node:events";
import { rm } from "node:fs/promises";
import type { ClientRequest, IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type CallMethod, exchangeJson } from "../../../src/cluster/join/http-exchange.ts";
import { type BalsaNode, type StartOptions, startNode } from "../../../src/index.ts";
import { revocationClusterVersion } from "../../../src/raft/members/configuration.ts";
import { makeCa, makeNodeCertificate } from "../../support/certificates.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

describe("the certificate of a removed node", function () {
  this.timeout(180_000);
  const authority = makeCa("nodes");
  const ca = authority.cert;
  const nodes = new Map<string, BalsaNode>();
  const agents: Agent[] = [];
  let directory: string;

  function credentialsOf(id: string): { readonly cert: string; readonly key: string } {
    const { cert, key } = makeNodeCertificate(authority, id);
    return { cert, key };
  }

  function nodeOf(id: string): BalsaNode {
    return nodes.get(id) ?? expect.fail(`${id} was not started`);
  }

  /** Starts a node, at its previous addresses if it ran before. */
  async function start(id: string, options: StartOptions = {}): Promise<BalsaNode> {
    const earlier = nodes.get(id);
    await earlier?.close();
    const tls = credentialsOf(id);
    const addresses = earlier === undefined ? {} : { http: new URL(earlier.httpUrl).host, raft: earlier.raftAddr };
    const closed = { tokens: "required", tls, peerTls: { ...tls, ca } } as const;
    const node = await startNode({ id, data: join(directory, id), ...closed, ...addresses, ...options });
    nodes.set(id, node);
    return node;
  }

  /** Starts a joining node on an empty directory. */
  async function startJoining(id: string): Promise<void> {
    await nodes.get(id)?.close();
    await rm(join(directory, id), { recursive: true, force: true });
    const node = await start(id, { begin: { kind: "join", url: nodeOf("n1").httpUrl, learner: false } });
    await node.ready();
  }

  function agentOf(id: string): Agent {
    const agent = new Agent({ ca, ...credentialsOf(id), keepAlive: true });
    agents.push(agent);
    return agent;
  }

  async function statusOf(agent: Agent, method: CallMethod, path: string, body?: object): Promise<number> {
    return (await exchangeJson(method, `${nodeOf("n1").httpUrl}${path}`, body, { timeoutMs: 10_000, agent })).status;
  }

  function open(agent: Agent, method: string, path: string, headers = {}): ClientRequest {
    const opened = request(`${nodeOf("n1").httpUrl}${path}`, { method, agent, headers });
    opened.on("error", () => undefined).flushHeaders();
    return opened;
  }

  async function responseTo(sent: ClientRequest): Promise<IncomingMessage> {
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return response.on("error", () => undefined).resume();
  }

  before(async () => {
    directory = temporaryDirectory();
    const first = await start("n1", { begin: { kind: "bootstrap" } });
    await first.ready();
    await first.client.tokens.create("ops", { admin: true });
    const options = { timeoutMs: 10_000, agent: agentOf("n1") };
    await until("the cluster can revoke", async () => {
      const { body } = await exchangeJson("GET", `${first.httpUrl}/status`, undefined, options);
      return Number(body["level"]) >= revocationClusterVersion ? true : undefined;
    });
  });

  after(async () => {
    for (const agent of agents) agent.destroy();
    await Promise.all([...nodes.values()].map((node) => node.close()));
  });

  it("grants nothing on open connections, after a restart, or to join, until an admin adds the id again", async () => {
    await startJoining("n2");
    const agent = agentOf("n2");
    const watch = await responseTo(open(agent, "GET", "/watch?prefix=").end());
    const slowWrite = open(agent, "PUT", "/key/late", { "content-length": 1, expect: "100-continue" });
    await once(slowWrite, "continue");
    expect([watch.statusCode, await statusOf(agent, "GET", "/token")]).to.deep.equal([200, 200]);

    await nodeOf("n1").client.members.remove("n2");
    expect(await statusOf(agent, "GET", "/status")).to.equal(401);
    expect((await responseTo(slowWrite.end("1"))).statusCode).to.equal(401);
    await untilTrue("the watch is cut", () => watch.destroyed);

    // Its own port would pass a change on through the peer port.
    const { httpUrl, raftAddr, client } = nodeOf("n2");
    const member = { id: "n2", httpAddr: new URL(httpUrl).host, raftAddr, role: "learner" } as const;
    await failureOf(client.members.add(member));
    await failureOf(client.put("late", "2", { timeoutMs: 300 }));
    expect(await nodeOf("n1").client.get("late")).to.equal(undefined);

    await (await start("n1")).ready();
    expect(String(await failureOf(startJoining("n2")))).to.include("balsa member add n2");
    await nodeOf("n1").client.members.add(member);
    await startJoining("n2");
    expect(await statusOf(agent, "GET", "/token")).to.equal(200);
    await nodeOf("n1").client.members.remove("n2");
  });

  it("stays valid when the node removed itself, as a repair does", async () => {
    await startJoining("n3");
    expect(await statusOf(agentOf("n3"), "POST", "/remove", { id: "n3" })).to.equal(200);
    await startJoining("n3");
    expect((await nodeOf("n1").client.members.list()).map(({ id }) => id)).to.deep.equal(["n1", "n3"]);
  });
});
