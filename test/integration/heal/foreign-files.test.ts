import { cp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { snapshotsIn } from "../../support/kv/state-damage.ts";
import { failureOf, until } from "../../support/until.ts";
import { cleansUp, cleanUp } from "../../unit/storage/state/support.ts";

async function start(data: string, snapshotLogBytes = 2 ** 26): Promise<BalsaNode> {
  const node = await startNode({ id: "n1", data, begin: { kind: "bootstrap" }, tickMs: 20, snapshotLogBytes });
  cleanUp(() => node.close());
  await node.ready();
  return node;
}

/** A stopped cluster of one node, whose key `owner` holds `owner`. With `hasSnapshot`, that write is in a snapshot. */
async function directoryOf(owner: string, hasSnapshot = false): Promise<string> {
  const data = temporaryDirectory();
  const node = await start(data, hasSnapshot ? 4096 : undefined);
  await node.client.put("owner", owner);
  if (hasSnapshot) {
    await until("a snapshot is made", async () => {
      await node.client.put("filler", "x".repeat(400_000));
      return (await snapshotsIn(data))[0];
    });
  }
  await node.close();
  return data;
}

async function replace(folder: string, from: string, to: string): Promise<void> {
  await rm(join(to, folder), { recursive: true });
  await cp(join(from, folder), join(to, folder), { recursive: true });
}

async function ownerIn(data: string): Promise<string | undefined> {
  const node = await start(data);
  const owner = await node.client.getText("owner");
  await node.close();
  return owner ?? undefined;
}

describe("files of another cluster in a data directory", function () {
  this.timeout(60_000);
  cleansUp();

  it("stop the start and any repair if they are a state, and are left as they are", async () => {
    const [own, other] = [await directoryOf("own"), await directoryOf("other")];
    await replace("state", other, own);
    const files = await readdir(join(own, "state"), { recursive: true });
    expect(String(await failureOf(start(own)))).to.match(/^StartError: .*state of cluster .*move that folder away/);
    expect(await readdir(join(own, "state"), { recursive: true })).to.deep.equal(files);
    await rm(join(own, "state"), { recursive: true });
    expect(await ownerIn(own)).to.equal("own");

    await replace("state", other, own);
    await rm(join(own, "log"), { recursive: true });
    expect(String(await failureOf(start(own)))).to.match(/^StartError: .*state of cluster/);
  });

  it("are not used if they are snapshots, or a state of an older release", async () => {
    const [own, other] = [await directoryOf("own"), await directoryOf("other", true)];
    await rm(join(other, "state", "1", "CLUSTER"));
    for (const folder of ["state", "snapshots"]) await replace(folder, other, own);
    expect(await ownerIn(own)).to.equal("own");
    expect(await snapshotsIn(own)).to.deep.equal([]);
    expect(await ownerIn(other), "in its own directory that state opens").to.equal("other");
    expect(await readdir(join(other, "state", "1")), "and is not rebuilt").to.include("CLUSTER");
  });
});
