import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { examine } from "../../../src/cluster/offline/examine.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { skip } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

function digestOf(directory: string): string {
  const digest = createHash("sha256");
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()) {
    const path = join(directory, name);
    digest.update(name);
    if (statSync(path).isFile()) digest.update(readFileSync(path));
  }
  return digest.digest("hex");
}

describe("the examination of a data directory", function () {
  this.timeout(60_000);
  let parent = "";
  let data = "";
  let node: BalsaNode;

  beforeEach(async () => {
    parent = temporaryDirectory();
    data = join(parent, "n1");
    node = await startNode({ id: "n1", data, begin: { kind: "bootstrap" } });
    await node.ready();
    for (let at = 0; at < 20; at++) await node.client.put(`k${at}`, "x");
  });

  afterEach(async () => {
    await node.close();
  });

  it("fails while a node runs on it, and when it does not exist", async function () {
    expect(String(await failureOf(examine(join(parent, "n2"))))).to.match(/^StartError: .*n2 cannot be read/);
    if (process.platform !== "linux") skip(this, "the check for a running node is tested only on Linux");
    expect(String(await failureOf(examine(data)))).to.match(/^StartError: a node runs on .*n1: stop it first/);
  });

  it("reports an intact one as intact, and changes nothing", async () => {
    await node.close();
    const digest = digestOf(data);
    const { findings, advice } = await examine(data);
    expect(findings.map(({ part, isDamaged }) => [part, isDamaged])).to.deep.equal([
      ["identity", false],
      ["log", false],
      ["state", false],
    ]);
    expect(findings[2]?.text).to.match(/revision 20$/);
    expect(advice).to.equal("nothing is wrong: start the node as it is");
    expect(digestOf(data)).to.equal(digest);
    expect(readdirSync(parent)).to.deep.equal(["n1"]);
  });

  it("names what is damaged, by the directory's real path", async () => {
    await node.close();
    truncateSync(join(data, "watermark"), 0);
    const { findings, advice } = await examine(data);
    const damaged = findings.filter(({ isDamaged }) => isDamaged);
    expect(damaged.map(({ part }) => part)).to.deep.equal(["log"]);
    expect(damaged[0]?.text).to.contain(join(data, "watermark"));
    expect(advice).to.match(/restore a backup/);
  });
});
