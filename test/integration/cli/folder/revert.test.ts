/**
 * @module
 * `balsa history` and `balsa revert` on a real node.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { startNode } from "../../../../src/index.ts";
import { respondJson, startFakeNode } from "../../../support/client/fake-node.ts";
import { FolderStage } from "../../../support/cluster/folder-stage.ts";

let stage: FolderStage;

async function revert(...args: readonly (string | number)[]): Promise<number | null> {
  return (await stage.run(["revert", ...args.map(String), "--yes"])).code;
}

describe("a key's past on the command line", function () {
  this.timeout(120_000);
  stage = new FolderStage();
  describe("balsa history", testHistory);
  describe("balsa revert", testRevert);
  describe("balsa revert without the history", testMissingHistory);
});

function testHistory(): void {
  it("prints one change a line, newest first and across deletions", async () => {
    const first = await stage.put({ h: "1" });
    await stage.client.delete("h");
    await stage.put({ h: "\u001b[2J\n\u009b" });
    const { code, out } = await stage.run(["history", "h"]);
    const lines = [`${first + 2} put \\u001b[2J\\n\\u009b`, `${first + 1} delete`, `${first} put 1`, ""];
    expect([code, out.replaceAll(/ \(at least .*? ago\)/g, "")]).to.eql([0, lines.join("\n")]);
    const json = (await stage.run(["history", "h", "--limit", "2", "-o", "json"])).out.trim().split("\n");
    expect(json).to.have.length(2);
    expect(JSON.parse(json[1] ?? "")).to.nested.include({ kind: "delete", revision: first + 1, "prev.value": "1" });
    const table = await stage.run(["history", "h"], { isTerminal: true });
    expect(table.out.replaceAll("\n", "")).to.match(/^revision +kind\P{Cc}+$/u);
  });

  it("follows the cursor, and shows ages and where the history starts", async () => {
    const node = await startFakeNode(({ path }, response) => {
      const isLast = path.includes("cursor=next");
      const change = { kind: "delete", key: "h", revision: isLast ? 8 : 9, ageMs: isLast ? 750_000 : 59_000 };
      respondJson(response, 200, { revision: 9, since: 7, changes: [change], cursor: isLast ? undefined : "next" });
    });
    const ran = await stage.run(["history", "h", "--endpoints", node.endpoint]);
    await node.close();
    expect(ran).to.eql({
      code: 0,
      out: "9 delete\n8 delete (at least 12 minutes ago)\n",
      err: "balsa: the history starts after revision 7\n",
    });
  });
}

function testRevert(): void {
  it("undoes an update, a revert, a deletion and a creation", async () => {
    await stage.put({ k: "1" });
    await stage.put({ k: "2", kk: "x" });
    expect(await stage.run(["revert", "k", "--dry-run"])).to.include({ code: 3, out: "update k\n" });
    for (const value of ["1", "2"]) expect([await revert("k"), await stage.client.getText("k")]).to.eql([0, value]);
    await stage.client.delete("k");
    expect([await revert("k"), await stage.state()]).to.eql([0, { k: "2", kk: "x" }]);
    expect([await revert("k"), await stage.state()]).to.eql([0, { kk: "x" }]);
  });

  it("returns a key or a folder to a revision", async () => {
    const revision = await stage.put({ "c/a": "1", "c/bb": "1", "c/gone": "1" });
    await stage.put({ "c/a": "2", "c/b": "2", "c/bb": "2", "c/new": "2", c2: "2" });
    await stage.client.delete("c/gone");
    expect(await stage.run(["revert", "c/b", "--to", String(revision), "-y"])).to.include({
      code: 0,
      out: "delete c/b\n",
    });
    const withoutPrefix = await Promise.all(["c/", "c/*", "c/absent"].map((key) => revert(key, "--to", revision)));
    expect(withoutPrefix).to.eql([1, 1, 0]);
    expect(await revert("c/", "--prefix", "--to", revision)).to.equal(0);
    expect(await stage.state()).to.eql({ "c/a": "1", "c/bb": "1", "c/gone": "1", c2: "2" });
    expect([await revert("c/", "--prefix"), await revert("c", "--prefix", "--to", 1), await revert("")]).to.eql([
      2, 2, 2,
    ]);
  });

  it("changes no key that has or had a lease or an expiry", async () => {
    await stage.client.put("c/had", "1", { expires: "1h" });
    const revision = await stage.put({ "c/has": "1" });
    await stage.put({ "c/had": "2" });
    await stage.client.put("c/has", "2", { ttl: "1h" });
    expect([await revert("c/had"), await revert("c/has"), await revert("c/had", "--to", revision)]).to.eql([1, 1, 1]);
    expect(await revert("c/", "--prefix", "--to", revision)).to.equal(1);
    expect(await stage.state()).to.eql({ "c/had": "2", "c/has": "2" });
    await stage.client.delete("c/has");
    expect(await revert("c/", "--prefix", "--to", revision)).to.equal(0);
    expect(await stage.state()).to.eql({ "c/had": "2", "c/has": "1" });
  });

  it("leaves a key that has changed since the plan", async () => {
    await stage.put({ k: "1" });
    const { code } = await stage.run(["revert", "k", "--yes"], { onStdout: () => stage.put({ k: "theirs" }) });
    expect([code, await stage.state()]).to.eql([1, { k: "theirs" }]);
  });
}

function testMissingHistory(): void {
  it("changes nothing after a compaction, or for a future revision", async () => {
    const first = await stage.put({ "c/a": "1" });
    const second = await stage.put({ "c/a": "2", "c/b": "2" });
    await stage.client.compact(second);
    expect([await revert("c/a"), await revert("c/b"), await revert("never")]).to.eql([1, 1, 1]);
    for (const to of [0, first, second + 1])
      expect([await revert("c/b", "--to", to), await revert("c/", "--prefix", "--to", to)]).to.eql([1, 1]);
    expect(await stage.revision()).to.equal(second);
    await stage.put({ "c/a": "3" });
    expect([await revert("c/a"), await stage.state()]).to.eql([0, { "c/a": "2", "c/b": "2" }]);
  });

  it("changes nothing after a restore", async () => {
    const revision = await stage.put({ "c/a": "1" });
    const [file, data] = [stage.newPath(), stage.newPath()];
    await stage.run(["snapshot", "save", file]);
    await stage.run(["snapshot", "restore", file, "--data", data, "--id", "n1"]);
    await using node = await startNode({ id: "n1", data, begin: { kind: "continue" } });
    await node.ready();
    const to = ["--to", String(revision)];
    for (const args of [["c/a"], ["c/a", ...to], ["c/", "--prefix", ...to]]) {
      const { code, err } = await stage.run(["revert", ...args, "--yes", "--endpoints", node.httpUrl]);
      expect([code, err.includes("the history"), await node.client.getText("c/a")], err).to.eql([1, true, "1"]);
    }
    expect(await stage.run(["history", "c/a", "--endpoints", node.httpUrl])).to.include({ code: 0, out: "" });
  });
}
