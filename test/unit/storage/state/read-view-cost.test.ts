import { expect } from "chai";
import { describe, it } from "mocha";
import { afterRevision } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import { RowReadView } from "../../../../src/storage/state/read/row-read-view.ts";
import type { Row, RowView } from "../../../../src/storage/state/state-storage.ts";
import { latin1Of } from "../../kv/model.ts";
import { CountingRowView, listed, openLevel, openMemory, wanted } from "./read-views.ts";
import { apply, bytes, cleansUp, put } from "./support.ts";

for (const [name, open] of [
  ["memory", openMemory],
  ["LevelDB", openLevel],
] as const)
  describe(`the row reads of a read view in ${name}`, () => {
    cleansUp();

    it("reads little of the history, wherever a key's changes are in it", async () => {
      const { storage, view: openView } = await (await open())();
      let meta = emptyMeta;
      const putAll = async (...keys: readonly string[]): Promise<void> => {
        for (const key of keys) meta = (await apply(storage, meta, [put(key, String(meta.revision + 1))])).meta;
      };
      await putAll("seldom", "hot");
      for (let step = 0; step < 500; step++) await putAll("hot", "other", "hot", "other");
      await putAll("seldom");
      const counted = new CountingRowView(openView());
      const view = new RowReadView(counted);
      const shown = async (key: string, revision: number): Promise<string> =>
        latin1Of((await view.getAt(bytes(key), revision, wanted))?.value ?? bytes("none"));
      expect(await shown("hot", 4)).to.equal("3");
      expect(await shown("hot", 999)).to.equal("999");
      expect(await shown("seldom", 1_500)).to.equal("1");
      expect(counted.cursorReads, "of two thousand chunks").to.be.below(40);
      await listed(view, { range: { from: bytes("a"), to: null }, order: "asc", revision: 4, values: true });
      expect(counted.cursorReads).to.be.below(80);
      expect(counted.openCursors).to.equal(0);
      await view.close();
    });

    it("steps back version by version while there are few, and reads nothing else", async () => {
      const { storage, view: openView } = await (await open())();
      let meta = emptyMeta;
      for (let version = 1; version <= 9; version += 1)
        meta = (await apply(storage, meta, [put("a", String(version))])).meta;
      for (const [revision, reads] of [
        [9, 0],
        [8, 1],
        [7, 2],
        [6, 3],
      ] as const) {
        const counted = new CountingRowView(openView());
        const view = new RowReadView(counted);
        expect(latin1Of((await view.getAt(bytes("a"), revision, wanted))?.value ?? bytes(""))).to.equal(
          String(revision),
        );
        expect(counted.cursorReads, `at ${revision}`).to.equal(reads);
        expect(counted.openCursors).to.equal(0);
        await view.close();
      }
    });

    it("goes straight to the newest changes for a live watch", async () => {
      const { storage, view: openView } = await (await open())();
      let meta = emptyMeta;
      for (let step = 0; step < 50; step += 1) meta = (await apply(storage, meta, [put("a", "1")])).meta;
      const counted = new CountingRowView(openView());
      const view = new RowReadView(counted);
      const read = await view.changes({ after: afterRevision(49), ranges: null, bytesMax: 1e6 });
      expect(read.changes.map(({ revision }) => revision)).to.deep.equal([50]);
      expect(counted.cursorReads, "the newest chunk is read by its key").to.equal(0);
      const nothing = await view.changes({ after: afterRevision(50), ranges: null, bytesMax: 1e6 });
      expect(nothing).to.deep.equal({ changes: [], through: afterRevision(50), more: false });
      expect(counted.cursorReads, "nothing is looked for").to.equal(0);
      const two = await view.changes({ after: afterRevision(48), ranges: null, bytesMax: 1e6 });
      expect(two.changes.map(({ revision }) => revision)).to.deep.equal([49, 50]);
      expect(counted.cursorReads, "one to read them, one to see that none follows").to.equal(2);
      expect(counted.openCursors).to.equal(0);
      await view.close();
    });

    it("reads all chunks of the newest command", async () => {
      const { storage, view: openView } = await (await open())();
      const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
      const value = new Uint8Array(8192);
      const success = keys.map((key) => ({ kind: "put", key: bytes(key), value, leaseId: 0, ttlMs: 0 }) as const);
      const operation = { kind: "txn", transaction: { compares: [], success, failure: [] } } as const;
      const command = { origin: 1, sequence: 1, operation };
      await apply(storage, emptyMeta, [{ kind: "command", term: 1, time: 5, command }]);
      const view = new RowReadView(openView());
      const read = await view.changes({ after: afterRevision(0), ranges: null, bytesMax: 1e6 });
      expect(read.changes.map(({ revision, key }) => [revision, latin1Of(key)])).to.deep.equal(
        keys.map((key) => [1, key]),
      );
      await view.close();
    });

    it("returns rows in chunks, bounded in rows and bytes, in either order", async () => {
      const { storage, view: openView } = await (await open())();
      const keys = Array.from({ length: 12 }, (_, at) => Uint8Array.of(0x62, at));
      await storage.write(keys.map((key) => ({ key, value: new Uint8Array(100 * 1024) })));
      const rows = openView();
      for (const order of ["asc", "desc"] as const) {
        const cursor = rows.scan({ from: Uint8Array.of(0x62, 1), to: Uint8Array.of(0x62, 11), order });
        const found: number[] = [];
        expect(await cursor.next(2)).to.have.length(2);
        for (let read = await cursor.next(100); read.length > 0; read = await cursor.next(100)) {
          expect(read.length, "about 256 KiB at once").to.be.within(1, 4);
          found.push(...read.map(({ key }) => key[1] ?? 0));
        }
        const all = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];
        expect(found).to.deep.equal((order === "asc" ? all : all.toReversed()).slice(2));
        await cursor.close();
      }
      expect(rows.get(Uint8Array.of(0x62, 0))?.byteLength).to.equal(100 * 1024);
      await rows.close();
    });

    it("returns all keys of a transaction, however often rows have to be read for it", async () => {
      const { storage, view: openView } = await (await open())();
      const names = Array.from({ length: 1000 }, (_, at) => `k${String(at).padStart(3, "0")}`);
      await apply(
        storage,
        emptyMeta,
        names.map((name) => put(name, "1")),
      );
      const view = new RowReadView(openView());
      for (const [order, limit] of [
        ["asc", 10_000],
        ["desc", 10_000],
        ["asc", 300],
      ] as const) {
        const range = { kind: "range", range: { from: bytes("k"), to: null }, order, limit, values: false } as const;
        const result = await view.transact({ compares: [], success: [range], failure: [] });
        const [listed] = result.kind === "txn" ? (result.results ?? []) : [];
        const keys = listed?.kind === "range" ? listed.items.map(({ key }) => latin1Of(key)) : [];
        expect(keys).to.deep.equal((order === "asc" ? names : names.toReversed()).slice(0, limit));
      }
      await view.close();
    });

    it("stops reading once the request is cancelled", async () => {
      const { storage, view: openView } = await (await open())();
      let meta = emptyMeta;
      for (let step = 0; step < 5; step++) meta = (await apply(storage, meta, [put("a", "1")])).meta;
      const counted = new CountingRowView(openView());
      const view = new RowReadView(counted);
      expect(await view.getAt(bytes("a"), 1, () => counted.cursorReads === 0)).to.equal(undefined);
      expect(counted.cursorReads).to.equal(1);
      await view.close();
    });

    it("reads no more rows than requested, and 256 at a time", async () => {
      const { storage, view: openView } = await (await open())();
      await apply(
        storage,
        emptyMeta,
        Array.from({ length: 400 }, (_, at) => put(`k${at}`, "1")),
      );
      const rows = openView();
      const requested: number[] = [];
      const scan: RowView["scan"] = (wanted) => {
        const cursor = rows.scan(wanted);
        const next = (rowsMax: number): Promise<readonly Row[]> => {
          requested.push(rowsMax);
          return cursor.next(rowsMax);
        };
        return { next, close: () => cursor.close() };
      };
      const view = new RowReadView({ get: (key) => rows.get(key), scan, close: () => rows.close() });
      for (const rowsMax of [3, 1000]) {
        const range = { from: bytes("k"), to: null };
        const cursor = view.range({ range, order: "asc", revision: 400, values: false });
        await cursor.next({ rowsMax, bytesMax: 1e9 });
        await cursor.close();
      }
      expect(requested.slice(0, 2)).to.deep.equal([3, 256]);
      await view.close();
    });
  });
