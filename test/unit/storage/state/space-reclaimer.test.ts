import { randomBytes } from "node:crypto";
import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { compareBytes, currentKey, historyKey } from "../../../../src/kv/rows/keys.ts";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";
import { between, type ReclaimLimits, SpaceReclaimer } from "../../../../src/storage/state/space-reclaimer.ts";
import { bytesIn } from "../../../support/directory-bytes.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { bytes, cleansUp, cleanUp } from "./support.ts";

const mebi = 1024 * 1024;
const bounds: ReclaimLimits = { bytesMin: mebi, stepBytesMax: 4 * mebi, busyBytesMin: 8 * mebi };
const chunks = 1200;
const chunkBytes = 20_000;

function chunkKey(at: number): Uint8Array {
  return historyKey({ revision: at, ordinal: 0 });
}

function userKey(at: number): Uint8Array {
  return currentKey(bytes(`key ${String(at).padStart(5, "0")}`));
}

/**
 * Writes about 24 MB of rows and a few that stay, in batches of a hundred. They are in table files when this resolves.
 */
async function fill(storage: LevelStateStorage, keyOf: (at: number) => Uint8Array): Promise<void> {
  for (let first = 1; first <= chunks; first += 100) {
    const numbers = Array.from({ length: 100 }, (_, at) => first + at);
    await storage.write([
      ...numbers.map((at) => ({ key: keyOf(at), value: randomBytes(chunkBytes) })),
      { key: currentKey(bytes(`stays ${first}`)), value: bytes("here") },
    ]);
  }
  // LevelDB first flushes its memtable, whatever range is given.
  await storage.reclaim(Uint8Array.of(0), Uint8Array.of(1));
}

async function drop(storage: LevelStateStorage, keyOf: (at: number) => Uint8Array): Promise<void> {
  await storage.write(Array.from({ length: chunks }, (_, at) => ({ key: keyOf(at + 1), value: null })));
}

/** Steps until no work is left. Returns the number of steps and the result of the last. */
async function stepAll(space: SpaceReclaimer): Promise<{ steps: number; last: string }> {
  for (let steps = 1; ; steps++) {
    const last = await space.step();
    if (last !== "more") return { steps, last };
  }
}

async function expectWhatStays(storage: LevelStateStorage): Promise<void> {
  const range = { from: currentKey(bytes("stays")), to: currentKey(bytes("t")), rowsMax: 1000, bytesMax: mebi };
  expect(await storage.read(range)).to.have.length(chunks / 100);
}

describe("the space of dropped history", () => {
  cleansUp();

  async function opened(path: string): Promise<LevelStateStorage> {
    const storage = await LevelStateStorage.open(path);
    cleanUp(() => storage.close());
    return storage;
  }

  it("is reclaimed in an idle store, in steps, without losing a live row", async () => {
    const path = temporaryDirectory();
    const storage = await opened(path);
    await fill(storage, chunkKey);
    await drop(storage, chunkKey);
    expect(await bytesIn(path)).to.be.greaterThan(20_000_000);
    const space = new SpaceReclaimer(storage, 0, bounds);
    expect(await space.step(), "nothing is dropped yet, as far as it knows").to.equal("done");
    space.onDropped(chunks + 1, 0);
    const { steps, last } = await stepAll(space);
    expect(last).to.equal("done");
    expect(steps).to.be.greaterThan(1);
    expect(await bytesIn(path)).to.be.lessThan(2_000_000);
    await expectWhatStays(storage);
  });

  it("is reclaimed once the snapshot that still sees it is closed", async () => {
    const path = temporaryDirectory();
    const storage = await opened(path);
    await fill(storage, chunkKey);
    const snapshot = storage.snapshot();
    await drop(storage, chunkKey);
    const space = new SpaceReclaimer(storage, chunks + 1, bounds);
    expect((await stepAll(space)).last).to.equal("later");
    const sizes: number[] = [];
    for (let rows = await snapshot.next(); rows.length > 0; rows = await snapshot.next())
      sizes.push(...rows.map(({ value }) => value.length));
    expect(sizes.filter((size) => size === chunkBytes)).to.have.length(chunks);
    await snapshot.close();
    expect((await stepAll(space)).last).to.equal("done");
    expect(await bytesIn(path)).to.be.lessThan(2_000_000);
  });

  it("is left to LevelDB under heavy writes", async () => {
    const storage = await opened(temporaryDirectory());
    const space = new SpaceReclaimer(storage, chunks + 1, bounds);
    await fill(storage, chunkKey);
    await drop(storage, chunkKey);
    expect(await space.step()).to.equal("later");
    expect(await space.step()).to.equal("more");
  });
});

describe("the space of deleted keys", () => {
  cleansUp();

  it("is reclaimed after a restart, if the remaining rows are much smaller than their tables", async () => {
    const path = temporaryDirectory();
    const storage = await LevelStateStorage.open(path);
    await fill(storage, userKey);
    await drop(storage, userKey);
    await storage.close();
    const reopened = await LevelStateStorage.open(path);
    cleanUp(() => reopened.close());
    const stepWith = (countedBytes: number): ReturnType<typeof stepAll> => {
      const space = new SpaceReclaimer(reopened, 0, bounds);
      space.onCounted(countedBytes);
      return stepAll(space);
    };
    await stepWith(20_000_000);
    expect(await bytesIn(path)).to.be.greaterThan(20_000_000);
    await stepWith(1000);
    expect(await bytesIn(path)).to.be.lessThan(2_000_000);
    await expectWhatStays(reopened);
  });

  it("is reclaimed with their rows once they were most of the data, and not before", async () => {
    const path = temporaryDirectory();
    const storage = await LevelStateStorage.open(path);
    cleanUp(() => storage.close());
    await fill(storage, userKey);
    await drop(storage, userKey);
    const space = new SpaceReclaimer(storage, 0, bounds);
    space.onDropped(5, 4 * mebi);
    expect(await space.step(), "a lesser part").to.equal("done");
    expect(await bytesIn(path)).to.be.greaterThan(20_000_000);
    space.onDropped(chunks, chunks * chunkBytes - 4 * mebi);
    const { steps } = await stepAll(space);
    expect(steps).to.be.greaterThan(1);
    expect(await bytesIn(path)).to.be.lessThan(2_000_000);
    await expectWhatStays(storage);
    expect(await stepAll(space), "once").to.deep.equal({ steps: 1, last: "done" });
  });
});

describe("the space of overwritten values", () => {
  cleansUp();

  it("is reclaimed on a small disk once enough has been written, and only once", async () => {
    const storage = await LevelStateStorage.open(temporaryDirectory());
    cleanUp(() => storage.close());
    const space = new SpaceReclaimer(storage, 0, { ...bounds, busyBytesMin: Infinity, changedShare: 1 / 16 });
    const diskBytes = () => storage.diskBytes(userKey(0), userKey(chunks + 1));
    await fill(storage, (at) => userKey(at % 300));
    await stepAll(space);
    expect(await diskBytes()).to.be.within(5_000_000, 7_000_000);
    // Less than half of the rows, and nothing is dropped.
    await storage.write(Array.from({ length: 100 }, (_, at) => ({ key: userKey(at), value: bytes("small") })));
    await storage.write(
      Array.from({ length: 60 }, (_, at) => ({ key: userKey(100 + at), value: randomBytes(chunkBytes) })),
    );
    await stepAll(space);
    expect(await diskBytes()).to.be.within(3_500_000, 4_500_000);
    storage.reclaim = () => expect.fail("nothing has changed since the last merge");
    expect(await space.step()).to.equal("done");
  });
});

describe("a key between two others", () => {
  it("is above the first and below the second, until none exists", async () => {
    const key = fc.uint8Array({ minLength: 1, maxLength: 12 });
    await fc.assert(
      fc.property(key, key, (one, other) => {
        const [low, high] = compareBytes(one, other) <= 0 ? [one, other] : [other, one];
        const middle = between(low, high);
        if (middle === null) return;
        expect(compareBytes(low, middle)).to.be.lessThan(0);
        expect(compareBytes(middle, high)).to.be.lessThan(0);
      }),
    );
    const [low, high] = [historyKey({ revision: 0, ordinal: 0 }), historyKey({ revision: 1000, ordinal: 0 })];
    expect(between(low, high)).to.deep.equal(historyKey({ revision: 500, ordinal: 0 }).subarray(0, 13));
  });
});
