import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { freePorts } from "../../../scripts/stage/ports.ts";
import { fingerprintOf, fingerprintPath } from "../../../src/base/tls/fingerprint.ts";
import { prefixWarning } from "../../../src/cli/admin/token-command.ts";
import { openClient } from "../../../src/cli/io/open-client.ts";
import { type FakeNode, problem, respondJson, startFakeNode } from "../../support/client/fake-node.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("tokens on the command line", function () {
  this.timeout(60_000);
  let directory: string;
  let tokenFile: string;
  let node: FakeNode | undefined;

  beforeEach(() => {
    directory = temporaryDirectory();
    tokenFile = join(directory, "token");
    writeFileSync(tokenFile, "old\n");
  });
  afterEach(async () => {
    await node?.close();
    node = undefined;
  });

  it("warns of patterns and lists, and creates the token as typed", async () => {
    node = await startFakeNode((_, response) => respondJson(response, 201, { name: "ci", token: "secret" }));
    const flags = ["--read", "config/*", "--write", "a/,b/", "--read", "plain/", "--endpoints", node.endpoint];
    const { stdout, stderr } = await runCli(["token", "create", "ci", ...flags]);
    expect(stdout.toString()).to.equal("secret\n");
    expect(stderr.trimEnd().split("\n")).to.deep.equal([
      'balsa: --read "config/*" is taken literally, not as a pattern; --read "config/" covers every key that starts with it',
      'balsa: --write "a/,b/" is taken literally, as one prefix and not as a list; repeat --write for each',
    ]);
    expect(Buffer.from(node.requests[0]?.body ?? []).toString()).to.include('"config/*"');
  });

  it("recognizes other patterns", () => {
    for (const prefix of ["*", "a/**", "a/*/b", "a/.*", "a/{b,c}/"])
      expect(prefixWarning("--read", prefix), prefix).to.include("not as a pattern");
    expect(prefixWarning("--read", "")).to.equal(undefined);
  });

  it("sends a replaced token from balsa serve", async () => {
    node = await startFakeNode(({ path, headers }, response) => {
      if (path === fingerprintPath) return respondJson(response, 200, { fingerprint: fingerprintOf("c1") });
      if (headers.authorization === "Bearer new") return problem(response, 403, "FORBIDDEN", "not-applied");
      writeFileSync(tokenFile, "new\n");
      problem(response, 503, "NO_LEADER", "not-applied");
    });
    const [http, raft] = await freePorts(2);
    const own = [
      "--id",
      "n2",
      "--data",
      join(directory, "n2"),
      "--http",
      `127.0.0.1:${http}`,
      "--raft",
      `127.0.0.1:${raft}`,
    ];
    await runCli(["serve", ...own, "--join", node.endpoint, "--token-file", tokenFile]);
    const sent = new Set(node.requests.map(({ headers }) => headers.authorization));
    expect([...sent]).to.deep.equal([undefined, "Bearer old", "Bearer new"]);
  });

  it("sends a replaced token from the next call on, and repeats a write with the token that first sent it", async () => {
    node = await startFakeNode((_, response) => {
      if (node?.requests.length !== 1)
        return void response.writeHead(204, { etag: '"3"', "balsa-revision": "3" }).end();
      writeFileSync(tokenFile, "new\n");
      problem(response, 504, "TIMEOUT", "unknown");
    });
    const client = await openClient({ endpoints: [node.endpoint], tokenFile });
    try {
      await client.put("a", "1", { idempotencyKey: "first" });
      await client.put("a", "2", { idempotencyKey: "second" });
    } finally {
      client.close();
    }
    const sent = node.requests.map(({ headers }) => headers.authorization);
    expect(sent).to.deep.equal(["Bearer old", "Bearer old", "Bearer new"]);
  });
});
