import { cp, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { before, beforeEach, describe, it } from "mocha";
import { Stage, type StagedNode } from "../../../scripts/stage/stage.ts";
import { startNode } from "../../../src/index.ts";
import { findLostIdentity } from "../../../src/storage/log/lost-identity.ts";
import { eventually } from "../../support/cluster/poll.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

describe("a directory whose identity.json is lost", () => {
  let intact = "";
  let data = "";
  let identity = "";

  before(async () => {
    intact = temporaryDirectory();
    const node = await startNode({ id: "n7", data: intact, begin: { kind: "bootstrap" } });
    await node.ready();
    await node.client.put("a", "1");
    await node.close();
    identity = await readFile(join(intact, "identity.json"), "utf8");
  });

  beforeEach(async () => {
    data = temporaryDirectory();
    await cp(intact, data, { recursive: true });
  });

  const damages: Readonly<Record<string, () => string | null>> = {
    missing: () => null,
    empty: () => "",
    "cut to half": () => identity.slice(0, identity.length / 2),
    "flipped in a bit of its version": () => identity.replace('"formatVersion": 2', '"formatVersion": 3'),
    "flipped in a bit of its owner": () => identity.replace('"n7"', '"n6"'),
  };
  for (const [name, damage] of Object.entries(damages)) {
    it(`keeps its identity when it is ${name}, unless healing is off`, async () => {
      const text = damage();
      await rm(join(data, "identity.json"));
      if (text !== null) await writeFile(join(data, "identity.json"), text);
      expect(String(await failureOf(startNode({ id: "n7", data, heal: false })))).to.match(
        /^StartError: identity.json in .* Without --no-heal/,
      );
      expect(String(await failureOf(startNode({ id: "n6", data })))).to.match(/holds the data of node n7, not n6/);
      await using node = await startNode({ id: "n7", data });
      await node.ready();
      expect(await node.client.getText("a")).to.equal("1");
      const restored = JSON.parse(await readFile(join(data, "identity.json"), "utf8"));
      expect(restored).to.deep.include({ ...JSON.parse(identity), checksum: restored.checksum });
    });
  }

  it("stays as it is when it is intact, of a later version, unreadable, or lost together with the watermark", async () => {
    const file = join(data, "identity.json");
    expect(await findLostIdentity(data)).to.equal(null);
    await rm(file);
    await mkdir(file);
    expect(await findLostIdentity(data)).to.equal(null);
    await rm(file, { recursive: true });
    expect(await findLostIdentity(data)).to.include({ nodeId: "n7" });
    await rm(join(data, "watermark"));
    expect(await findLostIdentity(data)).to.equal(null);
  });
});

describe("a directory that has lost identity and watermark", function () {
  this.timeout(90_000);

  it("is resynced from its cluster at its old addresses, once there is a leader", async () => {
    await using stage = new Stage();
    const nodes = await stage.cluster(3);
    const [first, second, third] = nodes as unknown as readonly [StagedNode, StagedNode, StagedNode];
    await fetch(`${first.url}/key/a`, { method: "PUT", body: "1" });
    await Promise.all(nodes.map((node) => node.kill()));
    const { data } = third;
    await rm(join(data, "watermark"));
    await writeFile(join(data, "identity.json"), "{");
    expect(String(await failureOf(third.start(["--no-heal"])))).to.match(
      /move it away, and start the node with --join/,
    );

    const healed = third.start();
    const waiting = second.start();
    await eventually("it waits", async () => (/waiting for a leader of its/.test(third.output) ? true : undefined));
    expect(await readdir(data)).to.not.include("log.damaged");
    await Promise.all([first.start(), waiting, healed]);
    expect(await (await fetch(`${third.url}/key/a`)).text()).to.equal("1");
    await eventually("what was damaged is removed", async () => {
      return (await readdir(data)).some((name) => name.endsWith(".damaged")) ? undefined : true;
    });
    const [kept = ""] = (await readdir(data)).filter((name) => name.startsWith("log.kept-"));
    expect(await readdir(join(data, kept, "segments")), "the intact log stays").not.to.deep.equal([]);
    expect(third.output).to.include(`is kept as ${join(data, kept)}`);
  });
});
