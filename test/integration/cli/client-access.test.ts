/**
 * @module
 * Where commands get certificates and tokens from, however their files were saved.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { createCa, issueClient, issueNode, type KeyPair } from "../../../src/base/tls/certificate-authority.ts";
import { type FakeNode, problem, startFakeNode } from "../../support/client/fake-node.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { type CliResult, runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("a command of a cluster with TLS and tokens", function () {
  this.timeout(60_000);
  let dir = "";
  let node: FakeNode;
  let authority: KeyPair;

  before(async () => {
    dir = temporaryDirectory();
    authority = await createCa({});
    const { certificate, key } = await issueNode(authority, { id: "n1", hosts: ["127.0.0.1"] });
    node = await startFakeNode(
      ({ headers }, response) => {
        if (headers.authorization === undefined) return problem(response, 401, "UNAUTHENTICATED", "not-applied");
        response.writeHead(200, { etag: '"3"', "balsa-revision": "3" }).end(headers.authorization);
      },
      { cert: certificate, key, ca: authority.certificate },
    );
    await writeFile(join(dir, "ca.crt"), authority.certificate);
  });
  after(async () => {
    await node.close();
  });

  const file = (name: string): string => join(dir, name);
  function get(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<CliResult> {
    // Without a scheme: --tls-ca says that it is https.
    const endpoint = node.endpoint.replace("https://", "");
    return callCli(["get", "a", "--endpoints", endpoint, "--tls-ca", file("ca.crt"), ...args], { env });
  }

  it("reads a token as editors, shells and Windows save it", async () => {
    const forms: readonly (string | Buffer)[] = [
      "secret",
      "secret\n",
      "\ufeff secret \r\n\r\n",
      Buffer.from("\ufeffsecret\r\n", "utf16le"),
    ];
    for (const form of forms) {
      await writeFile(file("token"), form);
      const { stdout, stderr } = await get(["--token-file", file("token")]);
      expect(stdout.toString(), stderr).to.equal("Bearer secret");
    }
  });

  it("prefers the flag, then BALSA_TOKEN, then the file that a variable names", async () => {
    await writeFile(file("token"), "of-file");
    const both = { BALSA_TOKEN: "of-variable", BALSA_TOKEN_FILE: file("token") };
    expect((await get(["--token-file", file("token")], both)).stdout.toString()).to.equal("Bearer of-file");
    expect((await get([], both)).stdout.toString()).to.equal("Bearer of-variable");
    expect((await get([], { BALSA_TOKEN: '"quoted"\r' })).stdout.toString()).to.equal("Bearer quoted");
    expect((await get([], { BALSA_TOKEN_FILE: file("token") })).stdout.toString()).to.equal("Bearer of-file");
  });

  it("identifies itself by a certificate, whose key may be in the same file", async () => {
    const ci = await issueClient(authority, { name: "ci" });
    await writeFile(file("ci.pem"), ci.certificate + ci.key);
    await get(["--tls-cert", file("ci.pem")], { BALSA_TOKEN: "a" });
    expect(node.requests.at(-1)?.client).to.equal("ci");
  });

  it("says what is wrong with a file, and never what a token file holds", async () => {
    await writeFile(file("token"), "two secrets");
    await writeFile(file("empty"), "\n");
    const cases: readonly (readonly [readonly string[], number, RegExp])[] = [
      [["--token-file", file("none")], 2, /--token-file: .*none: there is no such file/],
      [["--token-file", file("empty")], 2, /empty is empty/],
      [["--token-file", file("token")], 2, /token holds more than a token/],
      [["--tls-cert", file("ca.crt")], 2, /no private key/],
      [["--tls-key", file("ca.crt")], 2, /--tls-key needs --tls-cert/],
      [["--token", "secret"], 2, /unknown option '--token'; here that is --token-file/],
      [[], 1, /UNAUTHENTICATED: .*\n.*--token-file names a file with a token/],
    ];
    for (const [args, code, why] of cases) {
      const end = await get(args);
      expect(end.stderr).to.match(why).and.not.include("secret");
      expect(end.code).to.equal(code);
    }
    const untrusted = await runCli(["get", "a", "--endpoints", node.endpoint]);
    expect(untrusted.stderr).to.match(/not trusted here.*\n.*--tls-ca names/);
  });
});
