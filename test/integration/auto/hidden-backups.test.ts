/**
 * @module
 * A destination whose listings hide files, as SeaweedFS before 4.39 does behind many delete markers.
 */

import { expect } from "chai";
import type { Alarm } from "../../../src/actors/protocol/status.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { MemoryStore } from "../../support/cluster/memory-store.ts";
import { until } from "../../support/until.ts";

class HidingStore extends MemoryStore {
  isHiding = true;

  override async *list(): AsyncIterable<string> {
    if (!this.isHiding) yield* super.list();
  }
}

describe("a destination that does not list its files", function () {
  this.timeout(120_000);
  let instances: Instances;

  beforeEach(async () => {
    instances = await Instances.create(1);
  });
  afterEach(() => instances.close());

  it("raises backup-lag until it lists them again", async () => {
    const store = new HidingStore();
    const backups = { store, everyMs: 1_000, restore: true };
    const { client } = await instances.start(0, { peers: instances.addresses(0), expect: 1, backups });
    const alarms = async (): Promise<readonly Alarm[]> =>
      (await client.status(client.endpoints[0] ?? expect.fail()))["alarms"] as readonly Alarm[];
    const alarm = await until("the alarm", async () => (await alarms())[0], 60_000);
    expect(alarm.kind).to.equal("backup-lag");
    expect(alarm.detail).to.include("does not list a file");
    expect(instances.lines.join("\n")).to.match(/memory holds \S+, but does not list it/);
    store.isHiding = false;
    await until("the alarm's end", async () => ((await alarms()).length === 0 ? true : undefined), 60_000);
  });
});
