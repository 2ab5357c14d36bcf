import { expect } from "chai";
import { before, describe, it } from "mocha";
import { startCluster } from "../../../src/index.ts";
import { expectToPrint, shellBlocksOf } from "../../support/docs/shell-blocks.ts";
import { skipOnWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("the guide to configuration", () => {
  let cwd: string;

  before(() => {
    cwd = temporaryDirectory();
  });

  it("shows what its commands print", async function () {
    skipOnWindows(this, "POSIX shell");
    await using cluster = await startCluster({ nodes: 1 });
    const env = { BALSA_ENDPOINTS: cluster.nodes.map(({ httpUrl }) => httpUrl).join() };
    const blocks = shellBlocksOf("docs/guides/configuration.md");
    expect(blocks.length).to.be.above(0);
    for (const block of blocks) await expectToPrint(block, { cwd, env });
  }).timeout(120_000);
});
