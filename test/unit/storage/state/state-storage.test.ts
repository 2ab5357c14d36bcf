import { expect } from "chai";
import { describe, it } from "mocha";
import { adoptLatch, TerminationLatch } from "../../../../src/base/async/termination-latch.ts";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { LevelStateStorage, openStateDatabase } from "../../../../src/storage/state/level-state-storage.ts";
import { type Row, type StateStorage, snapshotStepBytes } from "../../../../src/storage/state/state-storage.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { bytes, cleansUp, cleanUp } from "./support.ts";

async function openLevel(): Promise<StateStorage> {
  const storage = await LevelStateStorage.open(temporaryDirectory());
  cleanUp(() => storage.close());
  return storage;
}

function words(rows: readonly Row[]): string[] {
  return rows.map(({ key, value }) => `${new TextDecoder().decode(key)}=${new TextDecoder().decode(value)}`);
}

function row(key: string, value: string | null): { key: Uint8Array; value: Uint8Array | null } {
  return { key: bytes(key), value: value === null ? null : bytes(value) };
}

const all = { from: bytes("a"), to: bytes("z"), rowsMax: 1000, bytesMax: 1_000_000 };

const storages: readonly (readonly [string, () => Promise<StateStorage>])[] = [
  ["LevelDB", openLevel],
  ["memory", async () => new MemoryStateStorage()],
];

for (const [name, open] of storages)
  describe(`the state storage: ${name}`, () => {
    cleansUp();

    it("returns the last written value, and nothing for a deleted row", async () => {
      const storage = await open();
      expect(storage.get(bytes("b"))).to.equal(undefined);
      await storage.write([row("b", "1"), row("c", "2"), row("d", "")]);
      await storage.write([row("b", "3"), row("c", null), row("missing", null)]);
      expect(words(await storage.read(all))).to.deep.equal(["b=3", "d="]);
      expect(storage.get(bytes("d"))?.byteLength).to.equal(0);
    });

    it("accepts large rows together with small ones and deletions", async () => {
      const storage = await open();
      const [large, larger] = ["l".repeat(100_000), "m".repeat(1_000_000)];
      await storage.write([row("b", large), row("c", "1")]);
      await storage.write([row("b", null), row("c", larger), row("d", "2")]);
      expect(words(await storage.read({ ...all, bytesMax: 10_000_000 }))).to.deep.equal([`c=${larger}`, "d=2"]);
    });

    it("accepts an empty batch", async () => {
      const storage = await open();
      await storage.write([]);
      expect(await storage.read(all)).to.deep.equal([]);
    });

    it("reads ranges in byte order, up to either limit, with at least one row", async () => {
      const storage = await open();
      const keys = Array.from({ length: 50 }, (_, number) => Uint8Array.of(0x62, (number * 37) % 251));
      await storage.write(keys.map((key) => ({ key, value: new Uint8Array(100) })));
      await storage.write([row("a", "below"), row("c", "above")]);
      const range = { from: Uint8Array.of(0x62), to: Uint8Array.of(0x63), rowsMax: 1000, bytesMax: 1_000_000 };
      const read = (await storage.read(range)).map(({ key }) => key[1] ?? 0);
      expect(read).to.deep.equal(keys.map((key) => key[1] ?? 0).sort((one, other) => one - other));
      expect(await storage.read({ ...range, rowsMax: 7 })).to.have.length(7);
      expect(await storage.read({ ...range, bytesMax: 250 })).to.have.length(3);
      expect(await storage.read({ ...range, bytesMax: 1 })).to.have.length(1);
      // A row is 102 bytes.
      expect(await storage.read({ ...range, bytesMax: 204 }), "met exactly").to.have.length(2);
      expect(await storage.read({ ...range, bytesMax: 205 })).to.have.length(3);
      const backward = (await storage.read({ ...range, order: "desc" })).map(({ key }) => key[1] ?? 0);
      expect(backward).to.deep.equal(read.toReversed());
      expect(await storage.read({ ...range, from: Uint8Array.of(0x62, read[40] ?? 0) })).to.have.length(10);
      expect(await storage.read({ ...range, to: Uint8Array.of(0x62, read[40] ?? 0) })).to.have.length(40);
    });

    it("returns the keys of a range in order", async () => {
      const storage = await open();
      await storage.write([row("d", "4"), row("b", "2"), row("c", "3"), row("y", "5")]);
      const keys: string[] = [];
      for await (const piece of storage.keys(bytes("b"), bytes("d")))
        keys.push(...piece.map((key) => new TextDecoder().decode(key)));
      expect(keys).to.deep.equal(["b", "c"]);
    });

    it("returns many keys of a range, each once", async () => {
      const storage = await open();
      const names = Array.from({ length: 9000 }, (_, at) => `b${String(at).padStart(4, "0")}`);
      await storage.write(names.map((name) => row(name, "")));
      const keys: string[] = [];
      for await (const piece of storage.keys(bytes("b"), bytes("c"))) {
        expect(piece.length).to.be.at.least(1);
        keys.push(...piece.map((key) => new TextDecoder().decode(key)));
      }
      expect(keys).to.deep.equal(names);
    });

    it("has snapshots that later writes do not affect", async () => {
      const storage = await open();
      await storage.write([row("b", "1"), row("c", "2")]);
      const snapshot = storage.snapshot();
      const written = storage.write([row("b", "changed"), row("c", null), row("d", "new")]);
      expect(new TextDecoder().decode(snapshot.get(bytes("b")))).to.equal("1");
      expect(snapshot.get(bytes("d"))).to.equal(undefined);
      await written;
      expect(words(await snapshot.next())).to.deep.equal(["b=1", "c=2"]);
      expect(await snapshot.next()).to.deep.equal([]);
      await snapshot.close();
    });

    it("returns the rows of a snapshot in small chunks", async () => {
      const storage = await open();
      const names = Array.from({ length: 3000 }, (_, at) => `b${String(at).padStart(4, "0")}`);
      await storage.write(names.map((name) => row(name, "x".repeat(95))));
      const snapshot = storage.snapshot();
      const found: string[] = [];
      let pieces = 0;
      for (let rows = await snapshot.next(); rows.length > 0; rows = await snapshot.next()) {
        expect(rows.length * 100).to.be.at.most(snapshotStepBytes + 100);
        found.push(...rows.map(({ key }) => new TextDecoder().decode(key)));
        pieces += 1;
      }
      expect(found).to.deep.equal(names);
      expect(pieces).to.equal(Math.ceil((names.length * 100) / snapshotStepBytes));
      await snapshot.close();
    });

    it("keeps what it was given when the caller changes its bytes", async () => {
      const storage = await open();
      const value = bytes("one");
      await storage.write([{ key: bytes("b"), value }]);
      value[0] = 0x78;
      expect(words(await storage.read(all))).to.deep.equal(["b=one"]);
    });
  });

describe("the state storage in LevelDB", () => {
  cleansUp();

  it("keeps its rows after reopening", async () => {
    const path = temporaryDirectory();
    const first = await LevelStateStorage.open(path);
    await first.write([row("b", "1")]);
    await first.close();
    const second = await LevelStateStorage.open(path);
    cleanUp(() => second.close());
    expect(words(await second.read(all))).to.deep.equal(["b=1"]);
  });

  /** A storage whose batches go through `write`, which is told whether to sync them. */
  async function openWatched(
    write: (sync: boolean | undefined, go: () => Promise<void>) => Promise<void>,
  ): Promise<LevelStateStorage> {
    const database = await openStateDatabase(temporaryDirectory());
    const makeBatch = database.batch.bind(database);
    const watched = (): ReturnType<typeof makeBatch> => {
      const batch = makeBatch();
      const go = batch.write.bind(batch);
      const writeWatched = (options: { readonly sync?: boolean } = {}): Promise<void> =>
        write(options.sync, () => go(options));
      return Object.assign(batch, { write: writeWatched });
    };
    Object.assign(database, { batch: watched });
    const storage = new LevelStateStorage(database);
    cleanUp(() => storage.close());
    return storage;
  }

  it("writes nothing after a failed write, even if the disk has recovered", async () => {
    let fails = true;
    const storage = await openWatched((_, go) => (fails ? Promise.reject(new Error("ENOSPC")) : go()));
    const failed = await storage.write([row("b", "1")]).catch((error: unknown) => error);
    expect(failed).to.be.instanceOf(StorageError);
    expect(String(failed)).to.contain("cannot write the state");
    fails = false;
    for (const write of [storage.write([row("c", "1")]), storage.writeSynced([row("d", "1")])]) {
      const rejected = await write.catch((error: unknown) => error);
      expect(rejected).to.be.instanceOf(StorageError);
      expect(String(rejected)).to.contain("a write of the state has failed before");
    }
    expect(await storage.read(all)).to.deep.equal([]);
  });

  it("syncs only the writes that must survive a power cut", async () => {
    const synced: unknown[] = [];
    const storage = await openWatched((sync, go) => {
      synced.push(sync);
      return go();
    });
    await storage.write([row("b", "1")]);
    await storage.writeSynced([row("c", "2")]);
    expect(synced).to.deep.equal([false, true]);
    expect(words(await storage.read(all))).to.deep.equal(["b=1", "c=2"]);
  });

  it("cannot be terminated while LevelDB copies an array of rows, which would write a part of them", async () => {
    const database = await openStateDatabase(temporaryDirectory());
    const storage = new LevelStateStorage(database);
    cleanUp(() => storage.close());
    const latch = new TerminationLatch();
    const mayTerminate: boolean[] = [];
    Object.assign(database, { _batch: async () => void mayTerminate.push(latch.close()) });
    adoptLatch(latch);
    await storage.write([row("b", "x".repeat(8192))]).finally(() => adoptLatch(new TerminationLatch()));
    expect(mayTerminate).to.deep.equal([false]);
  });

  it("fails with a StorageError when it cannot write, and writes nothing afterwards", async () => {
    const storage = await LevelStateStorage.open(temporaryDirectory());
    await storage.close();
    for (let attempt = 0; attempt < 2; attempt++)
      expect(await storage.write([row("b", "1")]).catch((error: unknown) => error)).to.be.instanceOf(Error);
    expect(() => storage.get(bytes("b"))).to.throw(StorageError);
  });
});
