/**
 * @module
 * A destination turns on `restore`, beside clusters that ran without it. `restore: false` writes the files that release
 * 0.13 writes by default.
 */

import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { newSecret } from "../../../src/base/tls/secret-credentials.ts";
import type { AutoInstance, AutoOptions } from "../../../src/index.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { MemoryStore } from "../../support/cluster/memory-store.ts";
import { untilTrue } from "../../support/until.ts";

describe("auto with only a destination", function () {
  this.timeout(300_000);
  let instances: Instances;
  let directory: string;
  beforeEach(async () => {
    instances = await Instances.create(3);
    directory = join(instances.root, "backups");
  });
  afterEach(() => instances.close());

  const logged = (pattern: RegExp): Promise<unknown> =>
    untilTrue(`a line like ${pattern}`, () => instances.lines.some((line) => pattern.test(line)), 45_000);
  const wipe = (slot: number): Promise<void> => rm(instances.data(slot), { recursive: true, force: true });

  /** Starts a cluster of one. */
  function start(slot: number, options: Partial<AutoOptions> = {}): Promise<AutoInstance> {
    return instances.start(slot, { peers: instances.addresses(slot), expect: 1, backups: { directory }, ...options });
  }

  async function startWithoutRestore(slot: number): Promise<AutoInstance> {
    const instance = await start(slot, { backups: { directory, restore: false } });
    await instance.client.put("owner", `slot ${slot}`);
    await logged(new RegExp(`^${slot} info a backup of revision`));
    return instance;
  }

  it("serves from its intact disk, although a later cluster has used the name and the destination", async () => {
    for (const slot of [0, 1]) await (await startWithoutRestore(slot)).close();
    // The first start adds a conflict marker and a final backup.
    for (const run of ["first", "second"]) {
      const production = await start(0);
      expect(await production.client.getText("owner"), run).to.equal("slot 0");
      await production.close();
    }
    expect((await readdir(directory)).filter((name) => /final.*\.late$/.test(name))).to.eql([]);
  });

  it("serves from its intact disk while the destination cannot be read", async () => {
    await (await startWithoutRestore(0)).close();
    const store = Object.assign(new MemoryStore(), { list: (): never => expect.fail("the store is down") });
    expect(await (await start(0, { backups: { store } })).client.getText("owner")).to.equal("slot 0");
  });

  for (const keepsDisks of [true, false])
    it(`is rolled out and back beside instances without restore, ${keepsDisks ? "with" : "without"} disks`, async () => {
      const optionsOf = (restore?: false): Partial<AutoOptions> => ({ backups: { directory, restore } });
      const running = await instances.startAll([0, 1, 2], optionsOf(false));
      await logged(/a backup of revision/);
      const steps: [slot: number, restore?: false][] = [[0], [0, false], [0], [1], [2]];
      for (const [step, [slot, restore]] of steps.entries()) {
        await running[slot]?.client.put(`step/${step}`, "written");
        await running[slot]?.close();
        if (!keepsDisks) await wipe(slot);
        running[slot] = await instances.start(slot, optionsOf(restore));
        await untilTrue("three voters", () => running.every(({ role }) => role === "voter"), 45_000);
      }
      await Promise.all(running.map((instance) => instance.close()));
      await Promise.all([0, 1, 2].map(wipe));
      const [fresh] = await instances.startAll([0, 1, 2], optionsOf());
      for (const step of steps.keys()) expect(await fresh?.client.getText(`step/${step}`)).to.equal("written");
      expect(instances.lines.filter((line) => /two clusters|may have writes|may be gone/.test(line))).to.eql([]);
    });

  it("waits beside a running cluster without restore, which then still starts", async () => {
    const production = await startWithoutRestore(0);
    const files = await readdir(directory);
    void start(1);
    await logged(/^1 .*waiting: .*ran without backups\.restore.* to true\. To start empty/);
    expect(await readdir(directory)).to.eql(files);
    await production.close();
    expect(await (await start(0)).client.getText("owner")).to.equal("slot 0");
  });

  it("restores keys and tokens with the same secret, and waits with another secret or none", async () => {
    const secret = newSecret();
    const production = await start(0, { secret });
    await production.client.put("order", "paid");
    await production.client.tokens.create("reader", { read: ["app/"] });
    await production.close();
    await wipe(0);
    void start(1, { secret: newSecret() });
    void start(2);
    for (const slot of [1, 2])
      await logged(new RegExp(`^${slot} .*waiting: .*a secret that this instance lacks.* to true\\. To start empty`));
    const { client } = await start(0, { secret: [newSecret(), secret] });
    expect(await client.getText("order")).to.equal("paid");
    expect((await client.tokens.list()).map(({ name }) => name)).to.eql(["reader"]);
  });

  it("waits among several earlier clusters, and starts empty with restore: false", async () => {
    for (const slot of [0, 1]) await (await startWithoutRestore(slot)).close();
    const cancellation = new AbortController();
    const waiting = start(2, { signal: cancellation.signal });
    await logged(/^2 .*waiting: .*balsa backups choose.*To start empty/).finally(() => cancellation.abort());
    await Promise.allSettled([waiting]);
    const { client } = await start(2, { backups: { directory, restore: false } });
    expect(await client.getText("owner")).to.equal(undefined);
  });
});
