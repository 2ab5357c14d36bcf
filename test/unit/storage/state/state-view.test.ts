import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { currentKey } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta, type StateMeta } from "../../../../src/kv/rows/meta.ts";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";
import { LevelStateView } from "../../../../src/storage/state/level-state-view.ts";
import { RowStateView } from "../../../../src/storage/state/read/row-state-view.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { apply, bytes, cleansUp, cleanUp, del, put } from "./support.ts";

class Cells {
  revisionApplied = 0;
  compactedRevision = 0;
  pendingBatch = 0;

  get(cell: "revisionApplied" | "compactedRevision" | "pendingBatch"): number {
    return this[cell];
  }
}

function read(view: RowStateView, key: string): { revision: number; value: string | undefined } {
  const { revision, record } = view.read(bytes(key));
  return { revision, value: record === undefined ? undefined : new TextDecoder().decode(record.value) };
}

function viewOn(storage: MemoryStateStorage, cells: Cells): RowStateView {
  return new RowStateView(
    (key) => storage.get(key),
    cells,
    async () => undefined,
    () => storage.view(),
  );
}

describe("the view of the state", () => {
  it("reads a row once for as long as the revision stays", async () => {
    const storage = new MemoryStateStorage();
    const cells = new Cells();
    let rowsRead = 0;
    const get = (key: Uint8Array): Uint8Array | undefined => {
      rowsRead += 1;
      return storage.get(key);
    };
    const { meta } = await apply(storage, emptyMeta, [put("a", "1")]);
    const view = new RowStateView(
      get,
      cells,
      async () => undefined,
      () => storage.view(),
    );
    rowsRead = 0;
    const first = view.read(bytes("a"));
    expect(view.read(bytes("a"))).to.deep.equal(first);
    expect(rowsRead).to.equal(1);

    cells.revisionApplied = (await apply(storage, meta, [put("a", "2")])).meta.revision;
    expect(read(view, "a")).to.deep.equal({ revision: 2, value: "2" });
    expect(rowsRead).to.equal(2);
  });

  it("allocates no new cache for a read after a write", async () => {
    const storage = new MemoryStateStorage();
    const cells = new Cells();
    const original = ArrayBuffer;
    let caches = 0;
    globalThis.ArrayBuffer = new Proxy(original, {
      construct(target, parameters) {
        // Of the buffers here, only a cache is resizable.
        if (parameters[1] !== undefined) caches += 1;
        return Reflect.construct(target, parameters);
      },
    });
    try {
      const view = viewOn(storage, cells);
      let meta = emptyMeta;
      for (const value of ["1", "2", "3"]) {
        ({ meta } = await apply(storage, meta, [put("a", value)]));
        cells.revisionApplied = meta.revision;
        expect(read(view, "a").value).to.equal(value);
      }
    } finally {
      globalThis.ArrayBuffer = original;
    }
    expect(caches).to.equal(1);
  });

  it("returns each value with a revision at which it was current, and never goes back", async () => {
    const storage = new MemoryStateStorage();
    const cells = new Cells();
    const view = viewOn(storage, cells);
    let meta: StateMeta = (await apply(storage, emptyMeta, [put("a", "1"), put("b", "1")])).meta;
    cells.revisionApplied = meta.revision;
    expect(read(view, "b")).to.deep.equal({ revision: 2, value: "1" });

    // Written, but not yet published in the shared counters.
    meta = (await apply(storage, meta, [put("c", "1"), put("a", "2"), del("b"), put("d", "1")])).meta;
    expect(read(view, "missing")).to.deep.equal({ revision: 2, value: undefined });
    expect(read(view, "a")).to.deep.equal({ revision: 4, value: "2" });
    expect(read(view, "c")).to.deep.equal({ revision: 4, value: "1" });
    expect(read(view, "b")).to.deep.equal({ revision: 5, value: undefined });
    expect(view.revision()).to.equal(5);

    cells.revisionApplied = meta.revision;
    expect(read(view, "a")).to.deep.equal({ revision: 6, value: "2" });
  });

  it("is exact and no older than the shared counters, in any order of writes, reads and read views", async () => {
    const step = fc.tuple(
      fc.constantFrom("put", "delete", "show", "moment", "read", "read"),
      fc.constantFrom("a", "b"),
    );
    const property = fc.asyncProperty(fc.array(step, { maxLength: 40, size: "max" }), async (steps) => {
      const storage = new MemoryStateStorage();
      const cells = new Cells();
      const view = viewOn(storage, cells);
      const byRevision: Record<string, string | undefined>[] = [{}];
      let meta = emptyMeta;
      let least = 0;
      for (const [at, [kind, key]] of steps.entries()) {
        if (kind === "show") {
          cells.revisionApplied = meta.revision;
        } else if (kind === "moment") {
          await view.readView().close();
        } else if (kind === "read") {
          const { revision, value } = read(view, key);
          expect(revision).to.be.within(Math.max(least, cells.revisionApplied), meta.revision);
          expect(value).to.equal(byRevision[revision]?.[key]);
          least = revision;
        } else {
          const value = kind === "put" ? String(at) : undefined;
          ({ meta } = await apply(storage, meta, [value === undefined ? del(key) : put(key, value)]));
          byRevision[meta.revision] = { ...byRevision.at(-1), [key]: value };
        }
      }
    });
    await fc.assert(property, { seed: 16, numRuns: 200 });
  });

  it("starts at the revision of its generation, which may be ahead of the shared counters", async () => {
    const storage = new MemoryStateStorage();
    await apply(storage, emptyMeta, [put("a", "1"), put("a", "2")]);
    const view = viewOn(storage, new Cells());
    expect(view.revision()).to.equal(2);
    expect(read(view, "missing")).to.deep.equal({ revision: 2, value: undefined });
  });

  it("opens read views of the same rows, which do not change", async () => {
    const storage = new MemoryStateStorage();
    const { meta } = await apply(storage, emptyMeta, [put("a", "1")]);
    const view = viewOn(storage, new Cells()).readView();
    await apply(storage, meta, [put("a", "2")]);
    expect(view.revision).to.equal(1);
    expect(new TextDecoder().decode(view.get(bytes("a"))?.value)).to.equal("1");
    await view.close();
  });

  it("returns nothing older than a read view that it has opened", async () => {
    const storage = new MemoryStateStorage();
    const view = viewOn(storage, new Cells());
    await apply(storage, emptyMeta, [put("a", "1"), put("a", "2")]);
    const moment = view.readView();
    expect(moment.revision).to.equal(2);
    expect(view.revision()).to.equal(2);
    await moment.close();
  });

  it("does not report a key as missing at a revision whose deletions were trimmed", async () => {
    const storage = new MemoryStateStorage();
    const cells = new Cells();
    const { meta } = await apply(storage, emptyMeta, [put("a", "1")]);
    cells.revisionApplied = 1;
    // The reader took revision 1 from the shared counters. Before it reads the row, the key is deleted and its row
    // trimmed.
    let hasRun = false;
    const view = new RowStateView(
      (key) => {
        if (!hasRun && key[0] === currentKey(bytes("a"))[0]) {
          hasRun = true;
          cells.revisionApplied = 2;
          cells.compactedRevision = 2;
          return undefined;
        }
        return key[0] === currentKey(bytes("a"))[0] ? undefined : storage.get(key);
      },
      cells,
      async () => undefined,
      () => storage.view(),
    );
    expect(meta.revision).to.equal(1);
    expect(read(view, "a")).to.deep.equal({ revision: 2, value: undefined });
  });

  it("never returns a record that does not verify", async () => {
    const storage = new MemoryStateStorage();
    await apply(storage, emptyMeta, [put("a", "value"), put("b", "value")]);
    const view = viewOn(storage, new Cells());
    const rowKey = currentKey(bytes("a"));
    const row = storage.get(rowKey);
    if (row === undefined) throw new Error("the key is there");
    for (let at = 0; at < row.byteLength; at++) {
      const damaged = Uint8Array.from(row);
      damaged[at] = (damaged[at] ?? 0) ^ 1;
      await storage.write([{ key: rowKey, value: damaged }]);
      expect(() => view.read(bytes("a"))).to.throw(StorageError);
    }
    await storage.write([{ key: rowKey, value: storage.get(currentKey(bytes("b"))) ?? null }]);
    expect(() => view.read(bytes("a"))).to.throw(StorageError);
    await storage.write([{ key: rowKey, value: row }]);
    expect(read(view, "a").value).to.equal("value");
  });
});

describe("the view of the state in LevelDB", () => {
  cleansUp();

  it("reads through its own handle what the store writes through another", async () => {
    const path = temporaryDirectory();
    const storage = await LevelStateStorage.open(path);
    cleanUp(() => storage.close());
    const cells = new SharedCounters(createCounterMemory());
    const view = await LevelStateView.open(path, cells);
    cleanUp(() => view.close());
    expect(read(view, "a")).to.deep.equal({ revision: 0, value: undefined });
    const { meta } = await apply(storage, emptyMeta, [put("a", "1"), put("b", "2"), del("a")]);
    cells.set("revisionApplied", meta.revision);
    expect(read(view, "a")).to.deep.equal({ revision: 3, value: undefined });
    expect(read(view, "b")).to.deep.equal({ revision: 3, value: "2" });
  });
});
