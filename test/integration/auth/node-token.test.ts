import { Agent } from "node:https";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { readLocalEndpoint } from "../../../src/cluster/host/local-access.ts";
import { exchangeJson } from "../../../src/cluster/join/http-exchange.ts";
import { type BalsaNode, type StartOptions, startNode } from "../../../src/index.ts";
import { makeCa, makeNodeCertificate } from "../../support/certificates.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until } from "../../support/until.ts";

describe("a cluster that requires tokens", function () {
  this.timeout(60_000);
  let directory: string;
  const nodes = new Map<string, BalsaNode>();

  beforeEach(() => {
    directory = temporaryDirectory();
  });
  afterEach(async () => {
    await Promise.all([...nodes.values()].map((node) => node.close()));
    nodes.clear();
  });

  async function start(id: string, options: StartOptions): Promise<BalsaNode> {
    await nodes.get(id)?.close();
    const node = await startNode({ id, data: join(directory, id), tokens: "required", ...options });
    nodes.set(id, node);
    return node;
  }

  /** Makes n1 require tokens. Returns an admin token. */
  async function requireTokens(options: StartOptions): Promise<string> {
    await (await start("n1", { ...options, begin: { kind: "bootstrap" }, tokens: "accepted" })).ready();
    const { client } = nodes.get("n1") ?? expect.fail();
    await client.put("a", "1");
    const access = readLocalEndpoint(join(directory, "n1"));
    const token = await until("a token is made", async () => {
      const response = await exchangeJson(
        "POST",
        `${access.url}/token`,
        { name: "ops", admin: true },
        {
          timeoutMs: 5_000,
          token: access.token,
          ...(access.url.startsWith("https:") ? { agent: new Agent({ rejectUnauthorized: false }) } : {}),
        },
      );
      return response.status === 201 ? String(response.body["token"]) : undefined;
    });
    await (await start("n1", options)).ready();
    return token;
  }

  it("admits a node without a certificate only with an admin token", async () => {
    const nodeToken = await requireTokens({});
    const begin = { kind: "join", url: nodes.get("n1")?.httpUrl ?? "", learner: false } as const;
    const rejected = String(await failureOf(startNode({ id: "n2", data: join(directory, "n2"), begin })));
    expect(rejected).to.include("rejects this node").and.include("or with an admin's token (--token-file)");
    const second = await start("n2", { begin, nodeToken });
    await second.ready();
    await second.client.put("a", "2");
    // Restarts at new addresses, which it announces through its own port. n1 has moved too, and may not have announced
    // that yet.
    await (await start("n2", { begin, nodeToken, peers: [begin.url] })).ready();
    const { host } = new URL(nodes.get("n2")?.httpUrl ?? "");
    await until("n1 knows where n2 is", async () => {
      const members = await nodes.get("n1")?.client.members.list();
      return members?.some(({ httpAddr }) => httpAddr === host) ? true : undefined;
    });
  });

  it("admits a node by its certificate", async () => {
    const authority = makeCa();
    const tlsOf = (id: string): StartOptions => {
      const { cert, key } = makeNodeCertificate(authority, id);
      const files = { cert, key, ca: authority.cert };
      return { tls: files, peerTls: files };
    };
    await requireTokens(tlsOf("n1"));
    const url = nodes.get("n1")?.httpUrl ?? "";
    const second = await start("n2", { ...tlsOf("n2"), begin: { kind: "join", url, learner: false } });
    await second.ready();
    await second.client.put("a", "2");
  });
});
