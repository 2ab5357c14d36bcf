import { rejects } from "node:assert/strict";
import { expect } from "chai";
import { describe, it } from "mocha";
import { DamageError } from "../../../../src/base/errors/balsa-error.ts";
import { currentKey, historyKey } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import { RowReadView } from "../../../../src/storage/state/read/row-read-view.ts";
import { CountingRowView, openLevel, openMemory } from "./read-views.ts";
import { apply, bytes, cleansUp, del, put } from "./support.ts";

const range = { from: bytes("k"), to: null };
const noPause = (): Promise<void> => Promise.resolve();
const puts = (keys: number) => Array.from({ length: keys }, (_, at) => put(`k${at}`, "1"));

for (const [name, open] of [
  ["memory", openMemory],
  ["LevelDB", openLevel],
] as const)
  describe(`counting keys in ${name}`, () => {
    cleansUp();

    it("fails if any byte of a record or tombstone is damaged, or a row has another key", async () => {
      const { storage, view: openView } = await (await open())();
      const { meta } = await apply(storage, emptyMeta, [...puts(2), del("k1")]);
      const count = async (): Promise<number> => {
        const view = new RowReadView(openView());
        try {
          return await view.count(range, meta.revision, noPause);
        } finally {
          await view.close();
        }
      };
      for (const key of ["k0", "k1"].map(bytes).map(currentKey)) {
        const row = storage.get(key) ?? expect.fail("the row exists");
        for (let at = 0; at < row.length; at++) {
          await storage.write([{ key, value: row.map((byte, each) => (each === at ? byte ^ 3 : byte)) }]);
          await rejects(count, DamageError);
        }
        await storage.write([{ key, value: row }]);
      }
      expect(await count()).to.equal(1);
      await storage.write([{ key: currentKey(bytes("k2")), value: storage.get(currentKey(bytes("k0"))) ?? null }]);
      await rejects(count, DamageError);
    });

    it("ends a pass over the history at its limit, if the pause throws, or at a damaged chunk", async () => {
      const { storage, view: openView } = await (await open())();
      await apply(
        storage,
        emptyMeta,
        Array.from({ length: 1_000 }, () => put("k", "v".repeat(200))),
      );
      const pass = async (rowsMax: number, pause = noPause): Promise<boolean> => {
        const rows = new CountingRowView(openView());
        const view = new RowReadView(rows);
        try {
          return await view.visitChanges({ after: 0, through: view.revision, rowsMax, pause }, () => undefined);
        } finally {
          expect(rows.openCursors).to.equal(0);
          await view.close();
        }
      };
      expect([await pass(10_000), await pass(100)]).to.deep.equal([true, false]);
      await rejects(
        pass(10_000, () => Promise.reject(new Error("unwanted"))),
        /unwanted/,
      );
      const key = historyKey({ revision: 1, ordinal: 0 });
      const chunk = storage.get(key) ?? expect.fail("the chunk exists");
      await storage.write([{ key, value: chunk.map((byte, at) => (at === 50 ? byte ^ 1 : byte)) }]);
      await rejects(pass(10_000), DamageError);
    });

    for (const [during, keys, revision] of [
      ["a long scan", 1_100, 1_100],
      ["many searches of the history", 200, 10],
    ] as const)
      it(`pauses during ${during}, and ends if the pause throws`, async () => {
        const { storage, view: openView } = await (await open())();
        await apply(storage, emptyMeta, puts(keys));
        const rows = new CountingRowView(openView());
        const view = new RowReadView(rows);
        expect(await view.count(range, revision, noPause)).to.equal(revision);
        await rejects(
          view.count(range, revision, () => Promise.reject(new Error("unwanted"))),
          /unwanted/,
        );
        expect(rows.openCursors).to.equal(0);
        await view.close();
      });
  });
