import { crc32 } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { metaKey } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta, encodeMeta } from "../../../../src/kv/rows/meta.ts";
import type { Row, RowChange, Scan } from "../../../../src/kv/rows/row.ts";
import { PendingRows } from "../../../../src/storage/state/level-state-view.ts";
import type { RedoBatch } from "../../../../src/storage/state/redo-file.ts";
import type { RowView } from "../../../../src/storage/state/state-storage.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { bytes } from "./support.ts";

const key = bytes("key");

function batchOf(number: number, rows: readonly RowChange[]): RedoBatch {
  const meta = { key: metaKey, value: encodeMeta({ ...emptyMeta, batch: number }, crc32) };
  return { number, afterIndex: 0, rows: [...rows, meta] };
}

async function scanned(view: RowView, scan: Scan, rowsMax: number): Promise<Row[]> {
  const cursor = view.scan(scan);
  const all: Row[] = [];
  for (let rows = await cursor.next(rowsMax); rows.length > 0; rows = await cursor.next(rowsMax)) {
    expect(rows.length).to.be.at.most(rowsMax);
    all.push(...rows);
  }
  return all;
}

describe("rows with a pending batch", () => {
  it("are read as they will be once it is written", async () => {
    const place = fc.integer({ min: 0, max: 12 });
    const changes = fc.uniqueArray(fc.tuple(place, fc.boolean()), { selector: ([at]) => at, maxLength: 12 });
    const order = fc.constantFrom("asc" as const, "desc" as const);
    const property = fc.asyncProperty(
      fc.record({ first: changes, second: changes, from: place, to: place, order, rowsMax: fc.nat(4) }),
      async (drawn) => {
        const [first, second] = [drawn.first, drawn.second].map((rows, at) =>
          batchOf(
            at + 1,
            rows.map(([name, isPut]) => ({ key: Uint8Array.of(name), value: isPut ? Uint8Array.of(at) : null })),
          ),
        ) as [RedoBatch, RedoBatch];
        const [written, whole] = [new MemoryStateStorage(), new MemoryStateStorage()];
        await Promise.all([written.write(first.rows), whole.write(first.rows), whole.write(second.rows)]);
        const rows = new PendingRows(written, { number: () => 2, load: () => second });
        const view = rows.view();
        for (let name = 0; name <= 12; name++) {
          expect(rows.get(Uint8Array.of(name))).to.deep.equal(whole.get(Uint8Array.of(name)));
          expect(view.get(Uint8Array.of(name))).to.deep.equal(whole.get(Uint8Array.of(name)));
        }
        const scan = { from: Uint8Array.of(drawn.from), to: Uint8Array.of(drawn.to), order: drawn.order };
        expect(await scanned(view, scan, drawn.rowsMax + 1)).to.deep.equal(await scanned(whole.view(), scan, 99));
      },
    );
    await fc.assert(property, { seed: 16, numRuns: 500 });
  });

  it("are not overlaid on a view that already has later batches", async () => {
    const written = new MemoryStateStorage();
    const pending = batchOf(1, [{ key, value: bytes("older") }]);
    await written.write(batchOf(2, [{ key, value: bytes("newer") }]).rows);
    const rows = new PendingRows(written, { number: () => 1, load: () => pending });
    expect(rows.view().get(key)).to.deep.equal(bytes("newer"));
  });

  it("load a batch once, and use it only while the shared counters list it", async () => {
    const written = new MemoryStateStorage();
    let [number, loads] = [1, 0];
    const load = (): RedoBatch => batchOf(number, [{ key, value: bytes(`load ${++loads}`) }]);
    const rows = new PendingRows(written, { number: () => number, load });
    expect([rows.get(key), rows.get(key)]).to.deep.equal([bytes("load 1"), bytes("load 1")]);
    number = 2;
    expect(rows.get(key)).to.deep.equal(bytes("load 2"));
    number = 0;
    await written.write([{ key, value: bytes("written") }]);
    expect(rows.get(key)).to.deep.equal(bytes("written"));
  });

  for (const [what, found] of [
    ["is being written over", null],
    ["holds the next batch", batchOf(2, [{ key, value: bytes("not shown yet") }])],
  ] as const) {
    it(`come from the disk when the file ${what}, but never while the batch is still pending`, async () => {
      const written = new MemoryStateStorage();
      await written.write([{ key, value: bytes("written") }]);
      const shown = [1, 0];
      const overtaken = new PendingRows(written, { number: () => shown.shift() ?? 0, load: () => found });
      expect(overtaken.get(key)).to.deep.equal(bytes("written"));
      const lost = new PendingRows(written, { number: () => 1, load: () => found });
      expect(() => lost.get(key)).to.throw(StorageError, "has lost batch 1");
    });
  }
});
