import { mkdtemp, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import {
  LevelStateStorage,
  openStateDatabase,
  type StateDatabase,
} from "../../../../../src/storage/state/level-state-storage.ts";

describe("an empty row", () => {
  const [key, other, empty] = [Uint8Array.of(1), Uint8Array.of(2), new Uint8Array(0)];
  const raw = { valueEncoding: "view" };
  let database: StateDatabase;
  let storage: LevelStateStorage;

  beforeEach(async () => {
    database = await openStateDatabase(await realpath(await mkdtemp(join(tmpdir(), "balsa-empty-rows-"))));
    storage = new LevelStateStorage(database);
  });

  afterEach(async () => {
    await storage.close();
    await rm(database.location, { recursive: true });
  });

  async function expectEmpty(): Promise<void> {
    const [scanned] = await storage.read({ from: key, to: other, rowsMax: 1, bytesMax: 100 });
    const snapshot = storage.snapshot();
    const values = [storage.get(key), scanned?.value, snapshot.get(key), (await snapshot.next())[0]?.value];
    await snapshot.close();
    expect(values.map((value) => value?.length)).to.deep.equal([0, 0, 0, 0]);
  }

  // Batches with large rows reach LevelDB by another call.
  for (const bytes of [3, 100_000]) {
    it(`is not empty in LevelDB, whose binding would leak it, beside a row of ${bytes} bytes`, async () => {
      await storage.write([
        { key, value: empty },
        { key: other, value: new Uint8Array(bytes) },
      ]);
      expect(await database.get(key, raw)).to.have.length.above(0);
      expect(storage.get(other)).to.have.length(bytes);
      await expectEmpty();
    });
  }

  it("is read as releases before 0.9 stored it", async () => {
    await database.put(key, empty, raw);
    await expectEmpty();
  });
});
