/**
 * @module
 * When the instances of a new cluster with a destination become ready, and what they start from.
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import type { AutoInstance } from "../../../src/index.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { MemoryStore } from "../../support/cluster/memory-store.ts";
import { untilTrue } from "../../support/until.ts";

/** A store whose uploads of backups first await `beforeBackup`. */
class GatedStore extends MemoryStore {
  beforeBackup: () => Promise<unknown> = async () => undefined;

  override async write(name: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    if (name.endsWith(".balsa")) await this.beforeBackup();
    await super.write(name, chunks);
  }

  named(suffix: string): string[] {
    return [...this.files.keys()].filter((name) => name.endsWith(suffix));
  }
}

describe("a founding with a destination", function () {
  this.timeout(180_000);
  let instances: Instances;
  let store: GatedStore;
  beforeEach(async () => {
    instances = await Instances.create(3);
    store = new GatedStore();
  });
  afterEach(() => instances.close());

  const logged = (pattern: RegExp): Promise<unknown> =>
    untilTrue(`a line like ${pattern}`, () => instances.lines.some((line) => pattern.test(line)), 60_000);
  const wipe = (slot: number): Promise<void> => rm(instances.data(slot), { recursive: true, force: true });
  const closeAll = (all: readonly AutoInstance[]): Promise<unknown> => Promise.all(all.map((one) => one.close()));
  const startThree = (): Promise<AutoInstance[]> => instances.startAll([0, 1, 2], { backups: { store } });

  it("makes none of three voters ready before the first backup is stored", async () => {
    store.beforeBackup = () => logged(/waiting: the cluster is saving its first backup/);
    const backupsWhenReady = async (slot: number): Promise<number> => {
      await instances.start(slot, { backups: { store } });
      return store.named(".balsa").length;
    };
    expect(await Promise.all([0, 1, 2].map(backupsWhenReady))).to.not.include(0);
  });

  it("makes three voters ready once the first backup has failed", async () => {
    store.beforeBackup = () => Promise.reject(new Error("access is denied"));
    await startThree();
    expect(instances.lines.join("\n")).to.match(/no backup could be made.*access is denied/);
    store.beforeBackup = async () => undefined;
  });

  it("keeps three voters waiting beside change files, until the backups are back", async () => {
    const old = await startThree();
    await old[0]?.client.put("order", "paid");
    await untilTrue("a change file", () => store.named(".changes").length > 0, 60_000);
    await closeAll(old);
    await Promise.all([0, 1, 2].map(wipe));
    const backups = [...store.files].filter(([name]) => name.endsWith(".balsa"));
    for (const [name] of backups) store.files.delete(name);
    const starting = startThree();
    for (const slot of [0, 1, 2]) await logged(new RegExp(`^${slot} .*waiting: .*shows that there was one`));
    for (const [name, bytes] of backups) store.files.set(name, bytes);
    expect(await (await starting)[0]?.client.getText("order")).to.equal("paid");
  });

  it("is joined by an instance on a directory of the cluster that it has restored", async () => {
    const single = { expect: 1, tokens: "off", backups: { store } } as const;
    await (await instances.start(0, { ...single, peers: instances.addresses(0) })).close();
    const later = await instances.start(1, { ...single, peers: instances.addresses(1) });
    await later.client.put("order", "paid");
    const back = await instances.start(0, { ...single, peers: instances.addresses(0, 1) });
    expect(await back.client.getText("order")).to.equal("paid");
    await logged(/^0 warn .*The old files stay in/);
  });

  it("restores an app that runs alone with its own data directory", async () => {
    const options = { peers: undefined, backups: { directory: join(instances.root, "backups") } };
    const old = await instances.start(0, options);
    await old.client.put("order", "paid");
    await old.close();
    expect(await (await instances.start(1, options)).client.getText("order")).to.equal("paid");
  });
});
