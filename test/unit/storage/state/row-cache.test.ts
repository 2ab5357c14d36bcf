import { expect } from "chai";
import * as fc from "fast-check";
import { afterEach, describe, it } from "mocha";
import {
  currentKey,
  idempotencyRecordKey,
  metaKey,
  writeOutcomeKey,
  writeSessionCountersKey,
  writeSessionKey,
} from "../../../../src/kv/rows/keys.ts";
import type { RowChange, RowChanges } from "../../../../src/kv/rows/row.ts";
import { CheckedKeys } from "../../../../src/storage/state/cache/checked-keys.ts";
import { RowCache, type RowCacheLimits } from "../../../../src/storage/state/cache/row-cache.ts";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";
import { collectGarbage } from "../../../support/garbage.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { bytes, cleansUp, cleanUp } from "./support.ts";

const limits: RowCacheLimits = {
  filterBytesMax: 1024 * 1024,
  scanBytesMax: 1000,
  removedMin: 10,
  recentBytes: 8192,
};

/** In-memory rows that record their reads. */
class RecordingStorage extends MemoryStateStorage {
  readonly requested: string[] = [];
  filed = 0;
  scans = 0;
  /** Awaited before rows are written. */
  beforeWrite: () => Promise<void> = () => Promise.resolve();
  /** Awaited before the keys are returned. */
  gate: Promise<void> = Promise.resolve();

  override get(key: Uint8Array): Uint8Array | undefined {
    this.requested.push(new TextDecoder().decode(key));
    return super.get(key);
  }

  override async write(rows: RowChanges): Promise<void> {
    await this.beforeWrite();
    await super.write(rows);
  }

  override async *keys(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly Uint8Array[]> {
    this.scans += 1;
    await this.gate;
    yield* super.keys(from, to);
  }

  diskBytes(): Promise<number> {
    return Promise.resolve(this.filed);
  }
}

function change(key: Uint8Array, value: string | null): RowChange {
  return { key, value: value === null ? null : bytes(value) };
}

function closedGate(): { readonly gate: Promise<void>; readonly open: () => void } {
  let open: () => void = () => undefined;
  const gate = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { gate, open };
}

const keyOf = (name: string): Uint8Array => currentKey(bytes(name));

describe("the row cache", () => {
  cleansUp();
  const failures: unknown[] = [];
  afterEach(() => void failures.splice(0));

  function known(storage: RecordingStorage, changes: Partial<RowCacheLimits> = {}, keys?: CheckedKeys): RowCache {
    const rows = new RowCache(storage, (cause) => failures.push(cause), { ...limits, ...changes }, keys);
    cleanUp(() => rows.close());
    return rows;
  }

  it("does not read the disk for keys that the filter rules out", async () => {
    const storage = new RecordingStorage();
    await storage.write([change(keyOf("old"), "1"), change(idempotencyRecordKey(bytes("s")), "2")]);
    const rows = known(storage);
    await rows.filterBuilt();
    expect(rows.get(keyOf("new"))).to.equal(undefined);
    expect(rows.get(idempotencyRecordKey(bytes("t")))).to.equal(undefined);
    expect(storage.requested).to.deep.equal([]);
    expect(rows.get(keyOf("old"))).to.deep.equal(bytes("1"));
    expect(rows.get(idempotencyRecordKey(bytes("s")))).to.deep.equal(bytes("2"));
    expect(rows.get(metaKey)).to.equal(undefined);
    expect(storage.requested).to.deep.equal(["kold", "ss", "m"]);
  });

  for (const [name, filterBytesMax, scans] of [
    ["scans only the request ids if the check has found the current keys", limits.filterBytesMax, 1],
    ["scans all keys if the check has found too many", 1, 2],
  ] as const)
    it(name, async () => {
      const storage = new RecordingStorage();
      const [old, id] = [keyOf("old"), idempotencyRecordKey(bytes("s"))];
      await storage.write([change(old, "1"), change(id, "1")]);
      const keys = new CheckedKeys(filterBytesMax);
      keys.add([{ key: old }]);
      const rows = known(storage, {}, keys);
      await rows.write([change(keyOf("early"), "1")]);
      await rows.filterBuilt();
      rows.dropRecent();
      expect(storage.scans).to.equal(scans);
      for (const key of [old, id, keyOf("early")]) expect(rows.get(key)).to.deep.equal(bytes("1"));
      expect(rows.get(keyOf("new"))).to.equal(undefined);
      expect(storage.requested).not.to.include("knew");
      expect(keys.take()).to.equal(undefined);
    });

  it("caches the rows of write sessions, and never rules one out", async () => {
    const storage = new RecordingStorage();
    const keys = [writeSessionCountersKey, writeSessionKey(bytes("id")), writeOutcomeKey(bytes("id"), 1)];
    await storage.write(keys.map((key) => change(key, "old")));
    const rows = known(storage);
    await rows.filterBuilt();
    for (const key of keys) {
      expect(rows.get(key)).to.deep.equal(bytes("old"));
      await rows.write([change(key, "new")]);
      storage.requested.length = 0;
      expect([rows.get(key), storage.requested]).to.deep.equal([bytes("new"), []]);
      await rows.write([change(key, null)]);
      expect(rows.get(key)).to.equal(undefined);
    }
  });

  it("reads dropped rows from the disk, and caches later ones", async () => {
    const storage = new RecordingStorage();
    const rows = known(storage);
    await rows.filterBuilt();
    await rows.write([change(keyOf("old"), "1")]);
    rows.dropRecent();
    await rows.write([change(keyOf("new"), "2")]);
    expect([rows.get(keyOf("old")), rows.get(keyOf("new"))]).to.deep.equal([bytes("1"), bytes("2")]);
    expect(storage.requested).to.deep.equal(["kold"]);
  });

  it("reads the disk while the keys are being scanned", async () => {
    const storage = new RecordingStorage();
    const { gate, open } = closedGate();
    storage.gate = gate;
    await storage.write([change(keyOf("old"), "1")]);
    const rows = known(storage);
    expect(rows.get(keyOf("old"))).to.deep.equal(bytes("1"));
    expect(rows.get(keyOf("new"))).to.equal(undefined);
    expect(storage.requested).to.deep.equal(["kold", "knew"]);
    // Written during the key scan, which may already have passed it.
    await rows.write([change(keyOf("late"), "2")]);
    for (let at = 0; at < 100; at++) await rows.write([change(keyOf(`x${at}`), "x".repeat(100))]);
    open();
    await rows.filterBuilt();
    expect(rows.get(keyOf("late"))).to.deep.equal(bytes("2"));
  });

  it("serves recently written rows from memory", async () => {
    const storage = new RecordingStorage();
    const rows = known(storage);
    await rows.filterBuilt();
    await rows.write([change(keyOf("a"), "1"), change(keyOf("b"), "2")]);
    await rows.write([change(keyOf("b"), null)]);
    expect(rows.get(keyOf("a"))).to.deep.equal(bytes("1"));
    expect(storage.requested).to.deep.equal([]);
    expect(rows.get(keyOf("b"))).to.equal(undefined);
  });

  it("keeps its rows during a large batch, which leaves no stale row cached", async () => {
    const storage = new RecordingStorage();
    const rows = known(storage);
    await rows.filterBuilt();
    await rows.write([change(keyOf("a"), "1"), change(keyOf("0"), "old")]);
    await rows.write(Array.from({ length: 10_000 }, (_, at) => change(keyOf(`${at}`), "new")));
    expect(rows.get(keyOf("a"))).to.deep.equal(bytes("1"));
    expect(storage.requested).to.deep.equal([]);
    expect(rows.get(keyOf("0"))).to.deep.equal(bytes("new"));
  });

  it("rebuilds its filter when most scanned keys have been deleted", async () => {
    const storage = new RecordingStorage();
    const rows = known(storage);
    await rows.filterBuilt();
    expect(storage.scans).to.equal(2);
    for (let at = 0; at < 9; at++) {
      await rows.write([change(idempotencyRecordKey(bytes(`s${at}`)), "1")]);
      await rows.write([change(idempotencyRecordKey(bytes(`s${at}`)), null)]);
    }
    await rows.filterBuilt();
    expect(storage.scans).to.equal(2);
    expect(rows.get(idempotencyRecordKey(bytes("s3")))).to.equal(undefined);
    expect(storage.requested).to.deep.equal(["ss3"]);
    await rows.write([change(idempotencyRecordKey(bytes("s0")), null)]);
    await rows.write([change(keyOf("stays"), "1")]);
    await rows.filterBuilt();
    expect(storage.scans).to.equal(4);
    expect(rows.get(idempotencyRecordKey(bytes("s3")))).to.equal(undefined);
    expect(storage.requested).to.deep.equal(["ss3"]);
    expect(rows.get(keyOf("stays"))).to.deep.equal(bytes("1"));
  });

  it("adds all keys to its filter, including those written during the scan", async () => {
    const storage = new RecordingStorage();
    const rows = known(storage, { removedMin: 2 });
    await rows.filterBuilt();
    const session = idempotencyRecordKey(bytes("s"));
    const large = "x".repeat(5_000);
    await rows.write([change(session, "1")]);
    // Two writes are in flight when a third starts a key scan.
    const { gate, open } = closedGate();
    storage.beforeWrite = () => gate;
    const before = rows.write([change(session, null), change(session, null), change(keyOf("before"), large)]);
    const during = rows.write([change(keyOf("during"), large)]);
    const after = rows.write([change(keyOf("after"), large)]);
    await new Promise((resolve) => setImmediate(resolve));
    open();
    await Promise.all([before, during, after, rows.filterBuilt()]);
    expect(storage.scans).to.equal(4);
    for (const name of ["before", "during", "after"]) expect(rows.get(keyOf(name)), name).to.deep.equal(bytes(large));
    storage.requested.length = 0;
    expect(rows.get(keyOf("new"))).to.equal(undefined);
    expect(storage.requested).to.deep.equal([]);
  });

  it("retains nothing of a write once it is done", async () => {
    const storage = new RecordingStorage();
    const rows = known(storage);
    const write = async (): Promise<WeakRef<object>> => {
      const given = {};
      storage.write = () => Promise.resolve(given as unknown as undefined);
      await rows.write([]);
      return new WeakRef(given);
    };
    const first = await write();
    for (let time = 0; time < 3; time++) await write();
    await new Promise((resolve) => setImmediate(resolve));
    await collectGarbage();
    expect(first.deref()).to.equal(undefined);
  });

  it("reads every row from disk if there are too many keys to scan", async () => {
    const large = new RecordingStorage();
    large.filed = 501;
    const many = new RecordingStorage();
    const cases: readonly (readonly [RecordingStorage, RowCache])[] = [
      [large, known(large)],
      [many, known(many, { filterBytesMax: 100_000 })],
    ];
    for (const [storage, rows] of cases) {
      await rows.filterBuilt();
      await rows.write([change(keyOf("a"), "1")]);
      expect(rows.get(keyOf("new"))).to.equal(undefined);
      expect(storage.requested).to.deep.equal(["knew"]);
    }
    expect([large.scans, many.scans]).to.deep.equal([0, 2]);
  });

  it("reads the disk if the keys cannot be scanned, and reports the error", async () => {
    const storage = new RecordingStorage();
    storage.gate = Promise.reject(new Error("EIO"));
    const rows = known(storage);
    await rows.filterBuilt();
    expect(failures).to.have.length(1);
    expect(rows.get(keyOf("new"))).to.equal(undefined);
    expect(storage.requested).to.deep.equal(["knew"]);
  });

  it("stops scanning once it is closed", async () => {
    const storage = new RecordingStorage();
    const { gate, open } = closedGate();
    storage.gate = gate;
    await storage.write([change(keyOf("old"), "1")]);
    const rows = known(storage);
    const closed = rows.close();
    open();
    await closed;
    expect(rows.get(keyOf("new"))).to.equal(undefined);
    expect(storage.requested).to.deep.equal(["knew"]);
    expect(failures).to.deep.equal([]);
  });

  it("returns the same rows as the disk, whatever is written, cached or scanned", async () => {
    const batch = fc.array(
      fc.tuple(fc.nat({ max: 30 }), fc.option(fc.oneof(fc.nat({ max: 600 }), fc.constant(5_000)))),
      { maxLength: 8 },
    );
    await fc.assert(
      fc.asyncProperty(fc.array(batch, { maxLength: 30 }), async (batches) => {
        const storage = new RecordingStorage();
        // Slow enough that a concurrent key scan misses the write.
        storage.beforeWrite = () => new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
        const rows = new RowCache(storage, (cause) => failures.push(cause), { ...limits, removedMin: 3 });
        for (const each of batches) {
          const changes = each.map(([key, length]) =>
            change(keyOf(String(key)), length === null ? null : "x".repeat(length)),
          );
          await rows.write(changes);
          for (let key = 0; key <= 30; key++)
            expect(rows.get(keyOf(String(key)))).to.deep.equal(
              MemoryStateStorage.prototype.get.call(storage, keyOf(String(key))),
            );
        }
        await rows.close();
      }),
      { numRuns: 60 },
    );
    expect(failures).to.deep.equal([]);
  });

  it("scans the keys that an earlier process left in LevelDB", async () => {
    const path = temporaryDirectory();
    const before = await LevelStateStorage.open(path);
    const written = Array.from({ length: 10_000 }, (_, at) => change(keyOf(`key-${at}`), String(at)));
    await before.write(written);
    await before.close();
    const storage = await LevelStateStorage.open(path);
    const rows = new RowCache(storage, (cause) => failures.push(cause));
    cleanUp(async () => {
      await rows.close();
      await storage.close();
    });
    await rows.filterBuilt();
    for (const { key, value } of written) expect(rows.get(key)).to.deep.equal(value);
    storage.get = () => {
      throw new Error("the disk was asked");
    };
    expect(rows.get(keyOf("key-10000"))).to.equal(undefined);
    expect(failures).to.deep.equal([]);
  });
});
