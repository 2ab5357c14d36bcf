import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { metaKey } from "../../../../src/kv/rows/keys.ts";
import { LevelRowView } from "../../../../src/storage/state/level-row-view.ts";
import {
  LevelStateStorage,
  openStateDatabase,
  type StateDatabase,
} from "../../../../src/storage/state/level-state-storage.ts";
import { readRow } from "../../../../src/storage/state/read/point-reads.ts";
import type { Row, RowCursor } from "../../../../src/storage/state/state-storage.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

describe("rows that are overwritten during a long scan", function () {
  this.timeout(60_000);
  const keys = Array.from({ length: 20 }, (_, at) => Uint8Array.of(1, at));
  const [from, to] = [Uint8Array.of(1), Uint8Array.of(2)];
  let directory: string;
  let database: StateDatabase;
  let storage: LevelStateStorage;

  const writeRound = (round: number): Promise<void> =>
    storage.write([
      { key: metaKey, value: Uint8Array.of(round) },
      ...keys.map((key) => ({ key, value: new Uint8Array(100_000).fill(round) })),
    ]);

  beforeEach(async () => {
    directory = temporaryDirectory();
    database = await openStateDatabase(directory);
    storage = new LevelStateStorage(database);
    await writeRound(0);
  });

  afterEach(async () => {
    await storage.close();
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
    const rows: Row[] = [];
    await expectOneVersionAfterMerges();
    for (let read = await snapshot.next(); read.length > 0; read = await snapshot.next()) rows.push(...read);
    await snapshot.close();
    expect(rows.map(({ value }) => value[0])).to.deep.equal([0, ...keys.map(() => 0)]);
  });

  it("are merged into one version under a row view, whose reads still get the old ones", async () => {
    const view = new LevelRowView(database);
    const openBefore = view.scan({ from, to, order: "desc" });
    await expectOneVersionAfterMerges();
    const readAll = async (cursor: RowCursor): Promise<unknown[]> => {
      const found: unknown[] = [];
      for (let rows = await cursor.next(3); rows.length > 0; rows = await cursor.next(3))
        found.push(...rows.map(({ key, value }) => [key[1], value[0]]));
      await cursor.close();
      return found;
    };
    const old = keys.map((key) => [key[1], 0]);
    expect(await readAll(openBefore)).to.deep.equal(old.toReversed());
    expect(await readAll(view.scan({ from, to, order: "asc" }))).to.deep.equal(old);
    const part = view.scan({ from: Uint8Array.of(1, 5), to: Uint8Array.of(1, 9), order: "asc" });
    expect(await readAll(part)).to.deep.equal(old.slice(5, 9));
    const inner = { from: Uint8Array.of(1, 2), to: Uint8Array.of(1, 17) };
    const together = (["asc", "desc", "asc", "desc"] as const).map((order) => readAll(view.scan({ ...inner, order })));
    const [up, down] = [old.slice(2, 17), old.slice(2, 17).toReversed()];
    expect(await Promise.all(together)).to.deep.equal([up, down, up, down]);
    expect(await readAll(view.scan({ from, to, order: "desc" }))).to.deep.equal(old.toReversed());
    expect((await readRow(view, Uint8Array.of(1, 7)))?.[0]).to.equal(0);
    expect(await readRow(view, Uint8Array.of(1, 7, 0))).to.equal(undefined);
    await view.close();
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
