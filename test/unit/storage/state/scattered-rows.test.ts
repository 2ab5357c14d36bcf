import { expect } from "chai";
import { describe, it } from "mocha";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";
import type { ScatteredScan } from "../../../../src/storage/state/scattered-rows.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { cleansUp, cleanUp } from "./support.ts";

/** Sorts by group, then by position. */
function key(group: number, position: number): Uint8Array {
  return Uint8Array.of(0x61, group >> 8, group & 255, position >> 8, position & 255);
}

function groupScan(group: number, rowsMax = 1e9): ScatteredScan {
  return { scan: { from: key(group, 0), to: key(group + 1, 0), order: "asc" }, rowsMax };
}

describe("scans of scattered rows", () => {
  cleansUp();

  /** Groups of 0, 1, 2, 3 and 2 000 rows in turn. */
  async function opened(): Promise<LevelStateStorage> {
    const storage = await LevelStateStorage.open(temporaryDirectory());
    cleanUp(() => storage.close());
    const sizes = Array.from({ length: 50 }, (_, group) => sizeOf(group));
    const rows = sizes.flatMap((size, group) => Array.from({ length: size }, (_, position) => key(group, position)));
    await storage.write(rows.map((each) => ({ key: each, value: Uint8Array.of(1) })));
    return storage;
  }

  function sizeOf(group: number): number {
    return group % 5 === 4 ? 2000 : group % 5;
  }

  it("return all rows of each scan, whatever lies between them", async () => {
    const storage = await opened();
    for (const step of [1, 2, 3, 7]) {
      const groups = Array.from({ length: Math.ceil(50 / step) }, (_, at) => at * step);
      const found = await storage.readScattered(
        groups.map((group) => groupScan(group)),
        1e9,
      );
      expect(found.map(({ rows }) => rows.length)).to.deep.equal(groups.map(sizeOf));
      expect(found.every(({ complete }) => complete)).to.equal(true);
      for (const [at, { rows }] of found.entries()) {
        const wrong = rows.findIndex((row, position) => Buffer.compare(row.key, key(groups[at] ?? -1, position)) !== 0);
        expect(wrong, `the first wrong row of group ${groups[at]}`).to.equal(-1);
      }
    }
  });

  it("report that a scan has more rows than requested, and continue with the next", async () => {
    const storage = await opened();
    const found = await storage.readScattered([groupScan(3, 3), groupScan(4, 10), groupScan(6, 1)], 1e9);
    expect(found.map(({ rows, complete }) => [rows.length, complete])).to.deep.equal([
      [3, true],
      [10, false],
      [1, true],
    ]);
  });

  it("stop at the byte limit", async () => {
    const storage = await opened();
    const found = await storage.readScattered([groupScan(3), groupScan(4), groupScan(6)], 100);
    expect(found.map(({ rows }) => rows.length)).to.deep.equal([3, 2000]);
  });

  it("return nothing for an empty list of scans", async () => {
    expect(await (await opened()).readScattered([], 100)).to.deep.equal([]);
  });
});
