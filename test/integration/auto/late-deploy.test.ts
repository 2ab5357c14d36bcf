/**
 * @module
 * The recovery after a late deploy, on real files. `test/model/auto` covers its races.
 */

import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { emptyRecord } from "../../../src/auto/decide/types.ts";
import { InstanceDirectory } from "../../../src/auto/directory.ts";
import { Instances } from "../../support/cluster/instances.ts";

/** The slots 0 to 2 are the old voters. `listed` remain, of which those from 3 on had begun to join. */
async function deployTooLate(instances: Instances, listed: readonly [number, number, number]): Promise<void> {
  const backups = { directory: join(instances.root, "backups"), restore: true };
  const autoIn = (slot: number): string => join(instances.data(slot), "auto");
  const stageOf = async (slot: number) => JSON.parse(await readFile(join(autoIn(slot), "instance.json"), "utf8")).stage;
  const [behind, ...others] = await instances.startAll([0, 1, 2], { backups });
  await behind?.close();
  await others[0]?.client.put("order", "paid");
  await Promise.all(others.map((other) => other.close()));
  const old = await stageOf(1);
  for (const slot of listed.filter((each) => each >= 3)) {
    const directory = await InstanceDirectory.open(instances.data(slot));
    const stage = { ...old, hadNode: false, arrival: "withLeader" };
    await directory.writeRecord({ ...emptyRecord("shop", String(slot).repeat(32)), stage });
  }

  for (const { client } of await instances.startAll(listed, { peers: instances.addresses(...listed), backups }))
    expect(await client.getText("order")).to.equal("paid");
  const stage = await stageOf(3);
  expect(stage).to.include({ replaces: old.clusterId }).and.not.have.property("arrival");
  expect(stage.lineage.origin.parent).to.include({ clusterId: old.clusterId, isComplete: true });
  expect(instances.lines.filter((line) => /^\d warn .*A replacement cluster continues/.test(line))).to.have.length(1);

  const returned = await instances.start(1, { peers: instances.addresses(1, ...listed), backups });
  expect(await returned.client.getText("order")).to.equal("paid");
  expect((await stageOf(1)).clusterId).to.equal(stage.clusterId);
  expect((await readdir(autoIn(1))).filter((name) => name.startsWith("replaced-"))).to.have.length(1);
}

describe("a late deploy", function () {
  this.timeout(240_000);
  const fleets: Instances[] = [];

  after(() => Promise.all(fleets.map((fleet) => fleet.close())));

  // Both fleets share one test, since each is idle for 30 s.
  it("needs no operator, whether or not an instance has data, and an old voter returns as a newcomer", async () => {
    const [withData, withoutData] = [await Instances.create(6), await Instances.create(6)];
    fleets.push(withData, withoutData);
    await Promise.all([deployTooLate(withData, [0, 3, 4]), deployTooLate(withoutData, [3, 4, 5])]);
  });
});
