import { expect } from "chai";
import { describe, it } from "mocha";
import { encode } from "../../../../../src/base/cbor/codec.ts";
import { emptyMeta } from "../../../../../src/kv/rows/meta.ts";
import { MirrorFiller } from "../../../../../src/storage/state/mirrors/filler.ts";
import { localValueCells } from "../../../../../src/storage/state/values/pins.ts";
import { ValueStorage } from "../../../../../src/storage/state/values/value-storage.ts";
import { apply, cleansUp, cleanUp, configuration, put } from "../support.ts";
import { everything, openState, unlimited } from "./support.ts";

async function openAt(level: number) {
  const { path, database, storage: stored } = await openState();
  const storage = await ValueStorage.open(stored, path, localValueCells());
  cleanUp(() => storage.close());
  const entry = {
    kind: "configuration",
    term: 1,
    time: 5,
    configuration: encode({ ...configuration, level }),
  } as const;
  const puts = Array.from({ length: 3000 }, (_, at) => put(`key/${at}`, "v".repeat(at % 1000 === 0 ? 5000 : 50)));
  const { meta } = await apply(storage, emptyMeta, [entry, ...puts]);
  await stored.reclaim(everything.from, everything.to);
  const warnings: string[] = [];
  const filler = new MirrorFiller(storage, {
    fail: (cause) => expect.fail(String(cause)),
    warn: (text) => warnings.push(text),
  });
  cleanUp(() => filler.close());
  const countMirrors = async (): Promise<number> => (await database.keys({ gte: Uint8Array.of(253) }).all()).length;
  return { storage, meta, filler, warnings, countMirrors };
}

describe("the mirrors of an existing state", function () {
  this.timeout(30_000);
  cleansUp();

  it("are not written while an earlier release may open it", async () => {
    const { storage, meta, filler, countMirrors } = await openAt(17);
    await filler.wake(Number.POSITIVE_INFINITY);
    await apply(storage, meta, [put("key/1", "new")]);
    expect(await countMirrors()).to.equal(0);
  });

  it("are added beside batches that change the same keys", async () => {
    const state = await openAt(18);
    const { storage, filler } = state;
    const filling = filler.wake(Number.POSITIVE_INFINITY);
    for (let { meta } = state; !storage.level.hasAllMirrors;)
      ({ meta } = await apply(storage, meta, [
        put(`key/${meta.batch}`, `${meta.batch}`),
        put("key/2999", `${meta.batch}`),
      ]));
    await filling;
    expect((await storage.read({ ...everything, ...unlimited })).length).to.be.above(3000);
  });

  it("wait with one warning while the disk lacks space, and are added once it has enough", async () => {
    const { storage, filler, warnings, countMirrors } = await openAt(18);
    for (const spareBytes of [0, 100_000]) await filler.wake(spareBytes);
    expect([await countMirrors(), warnings.length]).to.deep.equal([0, 1]);
    await filler.wake(8 * 1024 * 1024);
    expect(storage.level.hasAllMirrors).to.equal(true);
  });
});
