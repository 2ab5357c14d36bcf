import { mkdtemp, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";

describe("rows that are overwritten during a long scan", function () {
  this.timeout(60_000);
  const keys = Array.from({ length: 20 }, (_, at) => Uint8Array.of(1, at));
  const [from, to] = [Uint8Array.of(1), Uint8Array.of(2)];
  let directory: string;
  let storage: LevelStateStorage;

  const writeRound = (round: number): Promise<void> =>
    storage.write(keys.map((key) => ({ key, value: new Uint8Array(100_000).fill(round) })));

  beforeEach(async () => {
    directory = await realpath(await mkdtemp(join(tmpdir(), "balsa-pinned-")));
    storage = await LevelStateStorage.open(directory);
    await writeRound(0);
  });

  afterEach(async () => {
    await storage.close();
    await rm(directory, { recursive: true });
  });

  /** If a merge keeps only one version of each row, no later merge can reorder versions. */
  async function expectOneVersionAfterMerges(): Promise<void> {
    await storage.reclaim(from, to);
    for (let round = 1; round <= 3; round++) await writeRound(round);
    await storage.reclaim(from, to);
    expect(await storage.diskBytes(from, to)).to.be.below(1.5 * keys.length * 100_000);
    for (const key of keys) expect(storage.get(key)?.[0]).to.equal(3);
  }

  it("are merged into one version while a snapshot is made, which still gets the old ones", async () => {
    const snapshot = storage.snapshot();
    const rows = [...(await snapshot.next())];
    await expectOneVersionAfterMerges();
    for (let read = await snapshot.next(); read.length > 0; read = await snapshot.next()) rows.push(...read);
    await snapshot.close();
    expect(rows.map(({ value }) => value[0])).to.deep.equal(keys.map(() => 0));
  });

  it("are merged into one version while keys are scanned", async () => {
    let scanned = 0;
    for await (const read of storage.keys(from, to)) {
      if (scanned === 0) await expectOneVersionAfterMerges();
      scanned += read.length;
    }
    expect(scanned).to.equal(keys.length);
  });
});
