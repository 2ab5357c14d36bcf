/**
 * @module
 * `balsa keys --contains`, and the checks of JSON in `balsa put`.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { adviceOnJson, requireJson } from "../../../../src/cli/data/json-value.ts";
import { callCli } from "../../../support/cluster/call-cli.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

describe("searches and JSON on the command line", () => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start();
  });

  afterEach(() => node.stop());

  async function cli(...args: readonly string[]): Promise<{ code: number | null; stdout: string; stderr: string }> {
    const result = await callCli([...args, "--endpoints", `127.0.0.1:${node.port}`]);
    return { ...result, stdout: String(result.stdout) };
  }

  it("lists the keys whose name or value has the text, and counts only those for --limit", async () => {
    const values = { "c/1": "dbxhost", "c/2": "at DB.host", "c/3": "", "c/db.Host": "x", other: "db.host" };
    for (const [key, value] of Object.entries(values)) await cli("put", key, value);
    const search = async (...args: string[]) => (await cli("keys", "c/", "--contains", "db.host", ...args)).stdout;
    expect(await search()).to.equal("c/2\nc/db.Host\n");
    expect(await search("--limit", "1", "--values")).to.equal("c/2\nat DB.host\n");
    expect(await search("--limit", "1", "--reverse")).to.equal("c/db.Host\n");
    const [listed] = (await cli("keys", "c/2", "-o", "json")).stdout.split("\n");
    expect(await search("--limit", "1", "-o", "json")).to.equal(`${listed}\n`);
  });

  it("rejects a search with --count, with --delimiter, or without a text", async () => {
    for (const args of [["x", "--count"], ["x", "--delimiter", "/"], [""]]) {
      const { code, stderr } = await cli("keys", "--contains", ...args);
      expect([code, stderr.includes("--contains")], stderr).to.eql([2, true]);
    }
  });

  it("stores a broken object with a notice, and not at all with --require-json", async () => {
    const stored = await cli("put", "k", '{"password":hunter2}');
    expect(stored).to.include({ code: 0, stdout: "OK\n" });
    expect(stored.stderr).to.include("not valid JSON: line 1, column 13: unexpected word").and.not.include("hunter2");
    const rejected = await cli("put", "k", "ture", "--require-json");
    expect([rejected.code, rejected.stderr.includes("not valid JSON")]).to.eql([1, true]);
    expect((await cli("get", "k")).stdout).to.equal('{"password":hunter2}');
    expect(await cli("put", "k", " true\n", "--require-json")).to.include({ code: 0, stderr: "" });
  });

  it("takes for JSON only what a program can parse, and has no notice for other text or bytes", () => {
    const [marked, binary] = [Buffer.from("\ufeff{}"), Buffer.from('["\xff"]', "latin1")];
    for (const value of ["", "{} {}", marked, binary]) expect(() => requireJson(value)).to.throw("not valid JSON");
    for (const value of [" \n[1, 2,]", marked]) expect(adviceOnJson(value)).to.include("JSON");
    for (const value of ["", "ture", "[1]", binary]) expect(adviceOnJson(value)).to.equal(undefined);
  });
});
