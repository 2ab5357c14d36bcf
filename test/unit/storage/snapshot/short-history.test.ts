import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import type { MachineEntry } from "../../../../src/kv/machine/machine.ts";
import { indexedHistoryClusterVersion, summarizeChunk } from "../../../../src/kv/rows/history.ts";
import { rangeOf, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta, type StateMeta } from "../../../../src/kv/rows/meta.ts";
import { isDeletedRow, modRevisionOfRow } from "../../../../src/kv/rows/record.ts";
import type { Row } from "../../../../src/kv/rows/row.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { restoreSnapshot } from "../../../../src/storage/snapshot/restore-snapshot.ts";
import { withoutCompactedHistory } from "../../../../src/storage/snapshot/short-history.ts";
import { writeSnapshot } from "../../../../src/storage/snapshot/write-snapshot.ts";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";
import type { StateStorage } from "../../../../src/storage/state/state-storage.ts";
import { localValueCells } from "../../../../src/storage/state/values/pins.ts";
import { ValueStorage } from "../../../../src/storage/state/values/value-storage.ts";
import { verifyState } from "../../../../src/storage/state/verify/verify.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { decodeChunk } from "../../../support/kv/decoded-chunk.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { apply, cleansUp, cleanUp, del, metadataOf, put } from "../state/support.ts";

const changesPerBatch = 40;

/** Puts small, indexed and large values to 23 keys, and deletes some. Each batch also deletes a key for good. */
async function agedState(batches: number): Promise<{ storage: ValueStorage; meta: StateMeta }> {
  const path = temporaryDirectory();
  const storage = await ValueStorage.open(await LevelStateStorage.open(path), path, localValueCells());
  cleanUp(() => storage.close());
  let meta = emptyMeta;
  for (let batch = 0; batch < batches; batch++) {
    const entries = Array.from({ length: changesPerBatch - 4 }, (_, at): MachineEntry => {
      const number = batch * changesPerBatch + at;
      return put(`key ${number % 23}`, `${number}`.padEnd(at === 7 ? 40_000 : at % 2 === 0 ? 10 : 600, "x"));
    });
    entries.push(
      put(`gone ${batch}`, "x"),
      del(`gone ${batch}`),
      put(`key ${batch % 23}`, "x"),
      del(`key ${batch % 23}`),
    );
    const indexed = entries.map((entry) => ({ ...entry, clusterVersion: indexedHistoryClusterVersion }));
    ({ meta } = await apply(storage, meta, indexed));
  }
  return { storage, meta };
}

function rowsIn(storage: StateStorage, prefix: number): Promise<readonly Row[]> {
  return storage.read({ ...rangeOf(prefix), rowsMax: 1e6, bytesMax: 1e9 });
}

/** Makes and restores a snapshot. `rowsRead` counts what it has read from the state. */
async function copyOf(
  storage: StateStorage,
  meta: StateMeta,
): Promise<{ copy: MemoryStateStorage; meta: StateMeta; rowsRead: number }> {
  const path = join(temporaryDirectory(), "a.snap");
  const snapshot = storage.snapshot();
  let rowsRead = 0;
  const next = async (): Promise<readonly Row[]> => {
    const rows = await snapshot.next();
    rowsRead += rows.length;
    return rows;
  };
  const kept = await withoutCompactedHistory(storage, meta, { next, skipTo: (key) => snapshot.skipTo?.(key) });
  await writeSnapshot(path, { metadata: metadataOf(meta), meta: kept.meta }, kept.rows, inlineJobs, () => false);
  await snapshot.close();
  const copy = new MemoryStateStorage();
  return { copy, meta: (await restoreSnapshot(path, (rows) => copy.write(rows), inlineJobs)).meta, rowsRead };
}

async function changesAbove(storage: StateStorage, revision: number): Promise<string[]> {
  const chunks = await rowsIn(storage, rowPrefixes.history);
  const changes = chunks.flatMap(({ key, value }) => decodeChunk(key, value, crc32, storage).changes);
  const shorten = (_: string, value: unknown): unknown => (value instanceof Uint8Array ? crc32(value) : value);
  return changes
    .filter((change) => change.revision > revision)
    .map((change) => JSON.stringify(structuredClone(change), shorten));
}

describe("a snapshot without the compacted history", () => {
  cleansUp();

  it("has the live data and every later change, and counts its history exactly", async () => {
    const { storage, meta } = await agedState(8);
    const current = await rowsIn(storage, rowPrefixes.current);
    for (const compactedRevision of [1, 39, 40, 41, 130, meta.revision - 1, meta.revision]) {
      const { copy, meta: copied } = await copyOf(storage, { ...meta, compactedRevision });
      const { historyFrom } = copied;
      expect(historyFrom).to.be.within(compactedRevision - changesPerBatch, compactedRevision);
      expect((await verifyState(copy)).kind).to.equal("prefix");
      expect(await changesAbove(copy, 0)).to.deep.equal(await changesAbove(storage, historyFrom));

      const chunks = (await rowsIn(copy, rowPrefixes.history)).map(({ key, value }) =>
        summarizeChunk(key, value, crc32),
      );
      expect(copied.historyBytes).to.equal(chunks.reduce((sum, { bytes }) => sum + bytes, 0));
      // Trimming finds tombstones and index rows only through their chunks, so any others would stay forever.
      const checksums = (rows: readonly Row[]): number[] => rows.map(({ value }) => crc32(value));
      const needed = current.filter(({ value }) => !isDeletedRow(value) || modRevisionOfRow(value) > historyFrom);
      expect(checksums(await rowsIn(copy, rowPrefixes.current))).to.deep.equal(checksums(needed));
      const indexKeys = (await rowsIn(copy, rowPrefixes.historyIndex)).map(({ key }) => crc32(key));
      expect(chunks.flatMap((chunk) => chunk.indexKeys.map((key) => crc32(key)))).to.include.members(indexKeys);
    }
  });

  it("skips the rows of that history", async () => {
    const { storage, meta } = await agedState(200);
    const indexRows = (await rowsIn(storage, rowPrefixes.historyIndex)).length;
    const { rowsRead } = await copyOf(storage, { ...meta, compactedRevision: meta.revision - 10 });
    expect(indexRows).to.be.above(3_000);
    expect(rowsRead).to.be.below(indexRows / 2);
  });
});
