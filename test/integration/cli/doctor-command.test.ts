import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { startNode } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("balsa doctor", function () {
  this.timeout(60_000);

  it("says what is damaged and what to do, and fails for it", async () => {
    const data = temporaryDirectory();
    const node = await startNode({ data, begin: { kind: "bootstrap" } });
    await node.ready();
    await node.close();
    const sound = await runCli(["doctor", "--data", data]);
    expect(sound.code).to.equal(0);
    expect(sound.stdout.toString()).to.match(/^identity {2}sound {2}node n1 of cluster [^]*\nnothing is wrong: start/);
    writeFileSync(join(data, "identity.json"), "{");
    const damaged = await callCli(["doctor", "--data", data, "-o", "json"]);
    expect(damaged.code).to.equal(1);
    const { findings, advice } = JSON.parse(damaged.stdout.toString());
    expect(findings).to.have.length(1);
    expect(findings[0]).to.include({ part: "identity", isDamaged: true });
    expect(advice).to.match(/it restores identity.json/);
    rmSync(join(data, "watermark"));
    const lost = await callCli(["doctor", "--data", data]);
    expect(lost.stdout.toString()).to.match(/balsa member replace/);
  });

  it("is rejected without a directory", async () => {
    expect((await callCli(["doctor"])).code).to.equal(2);
    expect(await callCli(["doctor", "--data", "/nowhere/at/all"])).to.include({ code: 1 });
  });
});
