import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { describe, it } from "mocha";
import { run } from "../../../scripts/stage/child.ts";
import { startCluster } from "../../../src/index.ts";

const page = readFileSync(new URL("../../../../docs/guides/keys.md", import.meta.url), "utf8");
const program = fileURLToPath(new URL("../examples/guides/keys.js", import.meta.url));

describe("the guide to keys", () => {
  it("shows what its examples print", async () => {
    // One node, so that the stale read is current.
    await using cluster = await startCluster({ nodes: 1 });
    const { stdout } = await run(process.execPath, [program, ...cluster.nodes.map(({ httpUrl }) => httpUrl)]);
    expect(stdout).to.equal([...page.matchAll(/^```text\n(.*?)^```/gms)].map(([, text]) => text).join(""));
  }).timeout(60_000);
});
