import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { problemOf } from "../../../support/server/client.ts";
import { CacheCluster, type CacheNode } from "../cache/support.ts";

describe("http: a cache whose peers require tokens", () => {
  let cluster: CacheCluster;
  let seen: (string | undefined)[];
  let warnings: string[];

  beforeEach(() => {
    cluster = new CacheCluster();
    seen = [];
    warnings = [];
  });

  afterEach(() => cluster.close());

  /** Starts n1, and a member n2 that accepts only the token `node`. */
  async function start(nodeToken: string | undefined, nodeTokenFile?: string): Promise<CacheNode> {
    const { url } = await cluster.addOrigin((_, response) => response.end("from the source"));
    const node = await cluster.addNode({ cacheOrigins: [url], nodeToken, nodeTokenFile });
    Object.assign(node.backend, { warn: (message: string) => warnings.push(message) });
    cluster.documents.put("g", { source: { origin: { url } } });
    await cluster.addMock("n2", ({ method, headers }, response) => {
      seen.push(headers.authorization);
      if (headers.authorization !== "Bearer node") response.writeHead(401).end();
      else if (method === "GET") response.end("from the owner");
      else response.writeHead(204).end();
    });
    return node;
  }

  it("loads from the owner and forgets with the node's token", async () => {
    const node = await start("node");
    expect(await node.text(`g/${cluster.keyOf("n2")}`)).to.equal("from the owner");
    expect((await node.forget("g/a")).status).to.equal(204);
    expect(warnings).to.deep.equal([]);
  });

  it("reads the token file again when its token is rejected", async () => {
    const directory = temporaryDirectory();
    const node = await start("revoked", join(directory, "token"));
    await writeFile(join(directory, "token"), "node\n");
    expect(await node.text(`g/${cluster.keyOf("n2")}`)).to.equal("from the owner");
    expect(warnings).to.deep.equal([]);
  });

  it("falls back to the node's token when the caller's is rejected", async () => {
    const node = await start("node");
    expect((await node.forget("g/a", { authorization: "Bearer expired" })).status).to.equal(204);
    expect(seen.slice(0, 3)).to.deep.equal(["Bearer expired", undefined, "Bearer node"]);
  });

  it("sends no token to another service that has taken a member's port", async () => {
    const node = await start("node");
    const sent: (string | undefined)[] = [];
    await cluster.addServer("n3", ({ headers }, response) => {
      sent.push(headers.authorization);
      response.writeHead(401).end();
    });
    const headers = { authorization: "Bearer caller" };
    expect((await node.get(`g/${cluster.keyOf("n3")}`, headers)).body.toString()).to.equal("from the source");
    expect((await node.forget("g/a")).status).to.not.equal(204);
    expect([...new Set(sent)]).to.deep.equal([undefined]);
  });

  it("names the missing credential in the error and once in the log, and loads from the source", async () => {
    const node = await start(undefined);
    const { code, detail } = problemOf(await node.forget("g/a"));
    expect(code).to.equal("INTERNAL");
    expect(detail).to.include("n2 rejected the credentials of n1").and.include("--token-file");
    expect(await node.text(`g/${cluster.keyOf("n2")}`)).to.equal("from the source");
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include("n2 rejects").and.include("--token-file");
  });
});
