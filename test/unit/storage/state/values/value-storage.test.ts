import { mkdir, rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import { DamageError, StorageError } from "../../../../../src/base/errors/balsa-error.ts";
import { summarizeChunk } from "../../../../../src/kv/rows/history.ts";
import {
  afterRevision,
  currentKey,
  historyKey,
  numberOfKey,
  rangeOf,
  rowPrefixes,
} from "../../../../../src/kv/rows/keys.ts";
import { RecordFormatError } from "../../../../../src/kv/rows/record.ts";
import type { Row } from "../../../../../src/kv/rows/row.ts";
import { ReadViewClosedError } from "../../../../../src/kv/state-view.ts";
import { isSnapshotRow } from "../../../../../src/storage/snapshot/format.ts";
import { inlineJobs } from "../../../../../src/storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../../../../src/storage/snapshot/snapshot-directory.ts";
import { writeSnapshot } from "../../../../../src/storage/snapshot/write-snapshot.ts";
import { LevelStateView } from "../../../../../src/storage/state/level-state-view.ts";
import { RowReadView } from "../../../../../src/storage/state/read/row-read-view.ts";
import { cursorBytes } from "../../../../../src/storage/state/state-storage.ts";
import { collectionLimits, ValueCollector } from "../../../../../src/storage/state/values/collector.ts";
import { ownerRange } from "../../../../../src/storage/state/values/stub.ts";
import { valueFilePath } from "../../../../../src/storage/state/values/value-files.ts";
import { StateGenerations } from "../../../../../src/storage/state-generations.ts";
import { withoutDescriptors } from "../../../../support/host/descriptors.ts";
import { temporaryDirectory } from "../../../../support/host/temporary.ts";
import { untilTrue } from "../../../../support/until.ts";
import { command } from "../../../kv/support.ts";
import { CountingRowView } from "../read-views.ts";
import { apply, bytes, cleansUp, cleanUp, del, metadataOf, owner, put, TestLevelHandles } from "../support.ts";
import { described, fileBytes, rowsIn, strictLimits, unlimited, ValueState } from "./support.ts";

const whole = (letter: string): string => letter.repeat(fileBytes);
const half = (letter: string): string => letter.repeat(fileBytes / 2);
const caught = (error: unknown): unknown => error;

/** File 1 holds the live value of `a`, and a dead one. */
async function halfDead(): Promise<ValueState> {
  const state = await ValueState.open();
  await state.apply(put("a", half("a")), put("b", half("b")));
  await state.apply(del("b"));
  await state.dropHistory();
  return state;
}

describe("a large value", () => {
  cleansUp();

  it("passes to the history in a large deletion, whose rows are freed before LevelDB writes them", async () => {
    const state = await ValueState.open();
    const pairs = Array.from({ length: 9000 }, (_, at) => ({ key: bytes(`k${at}`), value: bytes("v") }));
    await state.apply(command({ kind: "putAll", pairs }));
    await state.apply(put("z", whole("z")));
    const deletion = command({ kind: "deleteRange", range: { from: bytes("k"), to: null } });
    const { rows, meta } = await apply(state.storage, state.meta, [deletion]);
    expect(() => [...rows]).to.throw("after their release");
    expect([meta.stateHash, state.storage.currentValueBytes]).to.deep.equal([0, 0]);
    await state.reopen();
    expect(state.storage.files.map(({ liveBytes }) => liveBytes)).to.include(fileBytes);
    expect(state.bytesInFiles()).to.equal(fileBytes);
  });

  it("counts towards the size limit of a read ahead", async () => {
    const state = await ValueState.open();
    await state.apply(put("a", whole("a")), put("b", whole("b")), put("c", whole("c")));
    const scan = { ...rangeOf(rowPrefixes.current), order: "asc" } as const;
    const found = await state.storage.readScattered([{ scan, rowsMax: 256 }], fileBytes);
    expect(found.map(({ rows, complete }) => [rows.length, complete])).to.deep.equal([[1, false]]);
  });

  it("is written once, although the history takes it over", async () => {
    const state = await ValueState.open();
    await state.apply(put("a", whole("p")));
    await state.apply(put("a", whole("q")), put("a", whole("r")));
    await state.apply(del("a"));
    expect(state.bytesInFiles()).to.equal(3 * fileBytes);
    expect(state.storage.level.writtenBytes).to.be.below(4096);
    await state.expectSameRows();
  });

  it("that an earlier release left in LevelDB is read, and moves to a file with the history", async () => {
    const state = await ValueState.open();
    const { rows, meta } = await apply(state.storage.level, state.meta, [put("a", whole("p"))]);
    await state.model.write(rows);
    state.meta = meta;
    await state.reopen();
    await state.expectSameRows();
    await state.apply(del("a"));
    expect(state.bytesInFiles()).to.equal(fileBytes);
    await state.expectSameRows();
  });

  it("has an owner row that snapshots omit, and that earlier releases reject as a batch row", async () => {
    const state = await ValueState.open();
    await state.apply(put("a", whole("p")));
    const [batch, extra, ...more] = await state.storage.read({ ...rangeOf(rowPrefixes.batch), ...unlimited });
    if (batch === undefined || extra === undefined) return expect.fail("a row is missing");
    expect([numberOfKey(batch.key), more]).to.deep.equal([1, []]);
    expect(Number.isSafeInteger(numberOfKey(extra.key))).to.equal(false);
    expect(isSnapshotRow(extra.key)).to.equal(false);
  });

  it("counts with its full size towards the limits of scans", async () => {
    const state = await ValueState.open();
    await state.apply(...Array.from({ length: 20 }, (_, at) => put(`key${at}`, whole("p"))));
    const scan = { ...rangeOf(rowPrefixes.current), order: "asc" } as const;
    const view = state.view();
    cleanUp(() => view.close());
    const cursor = view.scan(scan);
    expect(await cursor.next(100)).to.have.length(cursorBytes / fileBytes);
    const scans = ["key1", "key2"].map((key) => ({ scan: { ...scan, from: currentKey(bytes(key)) }, rowsMax: 1 }));
    expect(await state.storage.readScattered(scans, fileBytes)).to.have.length(1);
    await view.close();
    expect(await cursor.next(100).catch(caught)).to.be.instanceOf(ReadViewClosedError);
  });

  it("in a malformed chunk is stored as it is", async () => {
    const state = await ValueState.open();
    const value = new Uint8Array(10_000).fill(200, 5, 9);
    await state.write([{ key: historyKey({ revision: 1, ordinal: 0 }), value }]);
    await state.expectSameRows();
  });

  it("is read again if it moves between the reads of its pointer and its file", async () => {
    const state = await halfDead();
    const key = currentKey(bytes("a"));
    const stale = [state.storage.level.get(key)];
    await state.collect();
    expect(state.fileNames()).to.deep.equal(["2.values"]);
    const row = state.reader.get({ get: () => stale.pop() ?? state.storage.level.get(key) }, key);
    expect(row).to.deep.equal(Buffer.from(state.model.get(key) ?? []));
  });

  it("that cannot be appended fails its batch, and all later ones", async () => {
    const state = await ValueState.open();
    await mkdir(valueFilePath(state.path, 1));
    expect(await state.apply(put("a", whole("p"))).catch(caught)).to.be.instanceOf(StorageError);
    expect(await state.apply(put("b", "small")).catch(caught)).to.be.instanceOf(StorageError);
    expect(await rowsIn(state.storage)).to.deep.equal([]);
  });

  it("whose move LevelDB has lost is noticed at the start", async () => {
    const state = await halfDead();
    const before = await state.storage.level.read({ ...ownerRange, ...unlimited });
    await state.storage.evacuate(state.storage.files[0] ?? expect.fail("no file"), () => false);
    await state.apply(del("a"));
    await state.storage.level.write(before);
    expect(await state.reopen().catch(caught)).to.be.instanceOf(DamageError);
  });

  for (const [what, damage] of [
    ["missing", (path: string) => rm(path)],
    ["cut off", (path: string) => truncate(path, 100)],
  ] as const)
    it(`is restored from the snapshot if its file is ${what}`, async () => {
      const home = temporaryDirectory();
      const snapshots = await SnapshotDirectory.open(join(home, "snapshots"));
      const place = { directory: join(home, "state"), owner };
      const generations = new StateGenerations(place, snapshots, new TestLevelHandles(), inlineJobs);
      const first = await generations.open();
      const { meta } = await apply(first.storage, first.meta, [put("a", whole("p")), put("a", whole("q"))]);
      const expected = (await rowsIn(first.storage)).filter(({ key }) => isSnapshotRow(key));
      const id = { index: meta.appliedIndex, term: meta.appliedTerm };
      const rows = first.storage.snapshot();
      const metadata = { ...metadataOf(meta), configuration: { ...metadataOf(meta).configuration, members: {} } };
      await writeSnapshot(snapshots.temporaryPath(id), { metadata, meta }, rows, inlineJobs, () => false);
      await rows.close();
      await snapshots.adopt(snapshots.temporaryPath(id), id);
      await generations.close(first);

      await damage(valueFilePath(first.path, 1));
      const second = await generations.open();
      cleanUp(() => generations.close(second));
      expect(second.warnings.join()).to.match(new RegExp(`is rebuilt from snapshot and log: .*1.values is ${what}`));
      const found = (await rowsIn(second.storage)).filter(({ key }) => isSnapshotRow(key));
      expect(described(found)).to.deep.equal(described(expected));
    });
});

describe("a read that needs no large values", () => {
  cleansUp();

  const history = { ...rangeOf(rowPrefixes.history), ...unlimited };
  const summaryOf = ({ key, value, gaps }: Row): unknown => {
    const { deletions, ...rest } = summarizeChunk(key, value, crc32, gaps);
    return { ...rest, deletions: deletions.map(({ key, revision }) => [Buffer.from(key), revision]) };
  };

  /** Its chunks have small and large old records, alone and mixed. Its value files are gone. */
  async function withoutFiles(clusterVersion?: number): Promise<ValueState> {
    const state = await ValueState.open();
    state.clusterVersion = clusterVersion ?? state.clusterVersion;
    const puts = [4096, 1, 5001, 300, 4095, 7000, 70_000].map((size, at) => put(`key${at}`, "p".repeat(size)));
    await state.apply(...puts);
    await state.apply(...puts);
    await state.apply(del("key0"), put("new", "small"), del("key1"), del("key2"));
    // A background sync would fail on a removed file, and so would every later write.
    await state.storage.writeSynced([]);
    for (const name of state.fileNames()) await rm(join(state.path, name));
    return state;
  }

  for (const clusterVersion of [7, 8])
    it(`summarizes the history of cluster version ${clusterVersion} without their files`, async () => {
      const state = await withoutFiles(clusterVersion);
      const chunks = await state.storage.read({ ...history, allowsGaps: true });
      expect(Math.max(...chunks.map(({ gaps }) => gaps?.length ?? 0))).to.be.above(1);
      expect(chunks.map(summaryOf)).to.deep.equal((await state.model.read(history)).map(summaryOf));
    });

  it("counts and lists keys without their files", async () => {
    const state = await withoutFiles();
    const view = new RowReadView(state.view());
    cleanUp(() => view.close());
    const range = { from: bytes("key"), to: bytes("kez") };
    expect(await view.count(range, view.revision, async () => undefined)).to.equal(4);
    const list = async (values: boolean): Promise<unknown> => {
      const cursor = view.range({ range, order: "asc", revision: view.revision, values });
      cleanUp(() => cursor.close());
      const { items } = await cursor.next(unlimited);
      return items.map(({ key, value, version }) => [Buffer.from(key).toString(), value, version]);
    };
    expect(await list(false)).to.deep.equal([3, 4, 5, 6].map((at) => [`key${at}`, null, 2]));
    expect(await list(true).catch(caught)).to.be.instanceOf(DamageError);
  });

  it("ends a step after as many bytes as a read of whole rows would", async () => {
    const view = new RowReadView((await withoutFiles()).view());
    cleanUp(() => view.close());
    const range = { from: bytes("key4"), to: bytes("kez") };
    const cursor = view.range({ range, order: "asc", revision: view.revision, values: false });
    cleanUp(() => cursor.close());
    const { items, done } = await cursor.next({ rowsMax: 10, bytesMax: 10_000 });
    expect([items.length, done]).to.deep.equal([2, false]);
  });

  it("still rejects a chunk that was damaged before its values were stored", async () => {
    const state = await withoutFiles();
    const { key, value } = (await state.model.read(history)).at(-1) ?? expect.fail("no chunk");
    await state.storage.writeSynced([{ key, value: value.with(-1, 0) }]);
    const chunk = (await state.storage.read({ ...history, allowsGaps: true })).at(-1) ?? expect.fail("no chunk");
    expect(chunk.gaps).to.have.length(2);
    expect(() => summaryOf(chunk)).to.throw(RecordFormatError);
  });
});

describe("the collection of value files", () => {
  cleansUp();

  it("keeps the files that a view of ingress can see, and no younger ones", async () => {
    const state = await ValueState.open();
    await state.apply(put("a", whole("p")));
    const ingress = await LevelStateView.open(state.path, state.counters);
    cleanUp(() => ingress.close());
    const view = ingress.readView();
    await state.apply(put("a", whole("q")));
    await state.apply(del("a"));
    await state.dropHistory();
    expect([await state.collect(), state.fileNames()]).to.deep.equal(["later", ["1.values"]]);
    expect((await view.getAt(bytes("a"), 1, () => true))?.value).to.deep.equal(Buffer.from(whole("p")));
    await ingress.close();
    expect([await state.collect(), state.fileNames()]).to.deep.equal(["done", []]);
  });

  it("removes the files that lived and died between two views", async () => {
    const state = await ValueState.open();
    await state.apply(put("a", whole("p")));
    const early = state.view();
    cleanUp(() => early.close());
    await state.apply(put("a", whole("q")));
    await state.apply(put("a", whole("r")));
    await state.dropHistory();
    await state.storage.removeDeadFiles();
    await state.apply(put("a", whole("s")));
    await state.apply(put("a", whole("t")));
    await state.dropHistory();
    // The files 3 and 4 are dead, but not marked yet, so this view pins them too.
    const brief = state.view();
    await state.collect();
    const late = state.view();
    cleanUp(() => late.close());
    await brief.close();
    expect([await state.collect(), state.fileNames()]).to.deep.equal(["later", ["1.values", "5.values"]]);
  });

  it("on a small disk evacuates the files that a slow reader cannot see, and only those", async () => {
    const state = await halfDead();
    await state.apply(put("c", whole("c")));
    const slow = state.view();
    cleanUp(() => slow.close());
    await state.apply(del("c"), put("d", half("d")), put("e", half("e")));
    await state.apply(del("e"));
    await state.dropHistory();
    expect(await state.collect({ ...strictLimits, movesWhilePinned: false })).to.equal("later");
    expect(state.fileNames()).to.deep.equal(["1.values", "2.values", "4.values"]);
  });

  it("does not wait for a view that began after a file's death", async () => {
    const state = await halfDead();
    const early = state.view();
    expect(await state.collect()).to.equal("later");
    const late = state.view();
    cleanUp(() => late.close());
    await early.close();
    expect([await state.collect(), state.fileNames()]).to.deep.equal(["done", ["2.values"]]);
  });

  it("leaves few dead bytes alone", async () => {
    const state = await halfDead();
    expect([await state.collect(collectionLimits.ample), state.fileNames()]).to.deep.equal(["done", ["1.values"]]);
  });

  it("moves nothing while the disk lacks the space", async () => {
    const state = await halfDead();
    const space = { availableBytes: fileBytes - 1, totalBytes: 1e9 };
    const options = { limits: () => strictLimits, fail: () => undefined, spaceOf: async () => space };
    const collector = new ValueCollector(state.storage, options);
    expect([await collector.round(), state.fileNames()]).to.deep.equal(["later", ["1.values"]]);
    space.availableBytes += 1;
    expect(await collector.round()).to.equal("more");
  });

  it("frees what an earlier process left, without a write, once a descriptor is free", async () => {
    const state = await halfDead();
    await state.reopen();
    const failures: unknown[] = [];
    const limits = { ...strictLimits, delayMs: 0 };
    const collector = new ValueCollector(state.storage, {
      limits: () => limits,
      fail: (cause) => failures.push(cause),
    });
    cleanUp(() => collector.close());
    await withoutDescriptors(async (probes) => {
      collector.start();
      await untilTrue("two rounds are put off", () => probes() >= 2);
      expect(state.fileNames()).to.include("1.values");
    });
    await untilTrue("the file is gone", () => state.fileNames().join() === "2.values");
    await state.apply(del("a"));
    await state.dropHistory();
    await untilTrue("a release has woken the collector", () => state.fileNames().length === 0);
    expect(failures).to.deep.equal([]);
  });
});

describe("the changes in a history with large values", () => {
  cleansUp();

  const letters = ["a", "b", "c", "d", "e", "f", "g", "h"];

  async function overwritten(): Promise<ValueState> {
    const state = await ValueState.open();
    for (const letter of letters) await state.apply(put("large", whole(letter)), put("small", letter));
    return state;
  }

  it("cost a watch of other keys no read of those values", async () => {
    const state = await overwritten();
    // The newest file has the current value, which no chunk holds. Reading any other file would now fail.
    for (const name of state.fileNames().sort().slice(0, -1)) await truncate(join(state.path, name), 0);
    const view = new RowReadView(state.view());
    const ranges = [{ from: bytes("small"), to: null }];
    const { changes, more } = await view.changes({ after: afterRevision(0), ranges, bytesMax: fileBytes });
    expect(changes.map(({ record }) => record?.value)).to.deep.equal(letters.map((letter) => bytes(letter)));
    expect(more).to.equal(false);
    await view.close();
  });

  it("are complete for a watch of their own key, and count towards the size of a read", async () => {
    const counted = new CountingRowView((await overwritten()).view());
    const view = new RowReadView(counted);
    const query = { after: afterRevision(0), ranges: [{ from: bytes("large"), to: bytes("m") }] };
    const { changes } = await view.changes({ ...query, bytesMax: 1e9 });
    const shown = changes.map(({ record, previous }) => [previous?.value, record?.value]);
    const values = letters.map((letter) => bytes(whole(letter)));
    expect(shown).to.deep.equal(values.map((value, at) => [values[at - 1], value]));
    expect(counted.cursorReads, "for eight chunks").to.be.below(6);
    expect(counted.openCursors).to.equal(0);
    expect((await view.changes({ ...query, bytesMax: 2 * fileBytes })).changes).to.have.length(2);
    await view.close();
  });
});
