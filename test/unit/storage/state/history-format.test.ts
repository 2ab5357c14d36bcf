import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { applyBatch, type MachineEntry } from "../../../../src/kv/machine/machine.ts";
import { planTrim } from "../../../../src/kv/machine/trim.ts";
import { indexedHistoryClusterVersion } from "../../../../src/kv/rows/history.ts";
import { indexKey } from "../../../../src/kv/rows/history-index.ts";
import { afterRevision, rangeOf, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { ReadAhead } from "../../../../src/kv/rows/read-ahead.ts";
import { copyPart } from "../../../../src/storage/disk/files.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../../../src/storage/snapshot/snapshot-directory.ts";
import { writeSnapshot } from "../../../../src/storage/snapshot/write-snapshot.ts";
import { LevelRowView } from "../../../../src/storage/state/level-row-view.ts";
import { openStateDatabase } from "../../../../src/storage/state/level-state-storage.ts";
import { RowReadView } from "../../../../src/storage/state/read/row-read-view.ts";
import { RedoFile } from "../../../../src/storage/state/redo-file.ts";
import { type OpenedGeneration, StateGenerations } from "../../../../src/storage/state-generations.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { command, compact, Rows, runToCompletion } from "../../kv/support.ts";
import { allChanges, changeOf, fill, modelOf, recordOf, wanted } from "./read-views.ts";
import {
  apply,
  batchOptions,
  bytes,
  cleansUp,
  cleanUp,
  del,
  metadataOf,
  owner,
  put,
  TestLevelHandles,
} from "./support.ts";

const large = (letter: string): string => letter.repeat(1000);

function atVersion(clusterVersion: number, entries: readonly MachineEntry[]): MachineEntry[] {
  return entries.map((entry) => (entry.kind === "command" ? { ...entry, clusterVersion } : entry));
}

const complete = (...entries: MachineEntry[]): MachineEntry[] => atVersion(indexedHistoryClusterVersion - 1, entries);
const indexed = (...entries: MachineEntry[]): MachineEntry[] => atVersion(indexedHistoryClusterVersion, entries);

function copiesOf(value: string, { rows }: Rows): number {
  return [...rows.values()].reduce(
    (sum, row) => sum + Buffer.from(row.value).toString("latin1").split(value).length - 1,
    0,
  );
}

const noHistory = { bytesMax: 0, ageMax: 0, revisionsMin: 0 };

describe("a large value in the state", () => {
  const puts = [put("a", large("p")), put("a", large("q")), put("b", large("r")), del("b")];

  it("is stored once from cluster version 8 on, and twice before, but counts the same towards the history", () => {
    const [before, after] = [new Rows(), new Rows()];
    for (const entry of complete(...puts)) before.apply([entry]);
    for (const entry of indexed(...puts)) after.apply([entry]);
    expect(["p", "q", "r"].map((letter) => copiesOf(large(letter), before))).to.deep.equal([2, 2, 2]);
    expect(["p", "q", "r"].map((letter) => copiesOf(large(letter), after))).to.deep.equal([1, 1, 1]);
    expect(after.meta).to.deep.equal(before.meta);
    expect(before.scan({ ...rangeOf(rowPrefixes.historyIndex), order: "asc" })).to.deep.equal([]);
  });

  it("leaves no row in the history or its index after compaction", () => {
    const rows = new Rows();
    for (const entry of indexed(...puts, compact(4))) rows.apply([entry]);
    for (const _ of ["below the compacted revision", "that revision"])
      rows.apply([], planTrim(rows.meta, rows.historyRows(), noHistory, crc32).trim);
    const { from } = rangeOf(rowPrefixes.history);
    expect(rows.scan({ from, to: rangeOf(rowPrefixes.historyIndex).to, order: "asc" })).to.deep.equal([]);
    expect(rows.meta.historyBytes).to.equal(0);
  });

  it("counts towards the limit of a read of changes, although its chunk omits it", async () => {
    const storage = new MemoryStateStorage();
    await fill(storage, indexed(...Array.from({ length: 20 }, (_, at) => put(`key${at}`, large("p")))), [1]);
    const read = await new RowReadView(storage.view()).changes({
      after: afterRevision(0),
      ranges: null,
      bytesMax: 3000,
    });
    expect([read.changes.length, read.more]).to.deep.equal([3, true]);
  });

  it("is found after commands that fill several chunks and a whole batch", async () => {
    const storage = new MemoryStateStorage();
    const keys = Array.from({ length: batchOptions.changesMax }, (_, at) => bytes(`k${String(at).padStart(4, "0")}`));
    const putAll = (letter: string): MachineEntry =>
      command({ kind: "putAll", pairs: keys.map((key) => ({ key, value: bytes(letter.repeat(150)) })) });
    const deleteAll = command({ kind: "deleteRange", range: { from: bytes("k"), to: null } });
    const meta = await fill(storage, indexed(putAll("p"), putAll("q"), deleteAll, putAll("r")), [1]);
    const view = new RowReadView(storage.view());
    const letters = async (after: number): Promise<string> => {
      const changes = await allChanges(view, afterRevision(after), null);
      return changes.map(({ record }) => (record === null ? "-" : String.fromCharCode(record.value[0] ?? 0))).join("");
    };
    expect(meta.revision).to.equal(4);
    expect(await letters(0)).to.equal(["p", "q", "-", "r"].map((letter) => letter.repeat(keys.length)).join(""));
    // The first chunk of the newest command is short on disk, but more follow.
    expect(await letters(3)).to.equal("r".repeat(keys.length));
  });

  it("is found where current and replaced values alternate", async () => {
    const storage = new MemoryStateStorage();
    const entries = ["ap", "bq", "cr", "ds", "et", "cu"].map(([key = "", letter = ""]) => put(key, large(letter)));
    await fill(storage, indexed(...entries, del("e")), [1]);
    const changes = await allChanges(new RowReadView(storage.view()), afterRevision(0), null);
    const values = changes.map(({ record }) => record && Buffer.from(record.value).toString());
    expect(values).to.deep.equal([...["p", "q", "r", "s", "t", "u"].map(large), null]);
  });

  for (const damage of ["is lost", "is cut off", "points to another version"] as const)
    it(`is never mistaken for another if its index row ${damage}`, async () => {
      const storage = new MemoryStateStorage();
      await fill(storage, indexed(put("a", large("p")), put("a", large("q")), put("a", large("r"))), [1]);
      const other = storage.get(indexKey(bytes("a"), 2)) ?? expect.fail("the second version has an index row");
      const value = { "is lost": null, "is cut off": other.subarray(0, 5), "points to another version": other }[damage];
      await storage.write([{ key: indexKey(bytes("a"), 1), value }]);
      const error = await allChanges(new RowReadView(storage.view()), afterRevision(0), null).catch((thrown) => thrown);
      expect(error).to.be.instanceOf(StorageError);
    });
});

describe("a history that changes its format", () => {
  cleansUp();

  const log = [
    ...complete(put("a", large("p")), put("b", large("q")), put("a", large("r")), put("c", large("s"))),
    ...indexed(put("a", large("t")), del("b"), put("a", large("u")), put("b", large("v"))),
    ...indexed(compact(2), put("a", "small"), put("c", large("w")), compact(6), del("b"), put("c", large("x"))),
  ];

  async function start(home: string) {
    const snapshots = await SnapshotDirectory.open(join(home, "snapshots"));
    const place = { directory: join(home, "state"), owner };
    const generations = new StateGenerations(place, snapshots, new TestLevelHandles(), inlineJobs);
    const opened = await generations.open();
    cleanUp(() => generations.close(opened));
    expect(opened.warnings).to.deep.equal([]);
    return { snapshots, generations, opened };
  }

  /** Compares all readable changes and past records with the model. */
  async function expectComplete({ path }: OpenedGeneration, entries: number): Promise<void> {
    const database = await openStateDatabase(path);
    cleanUp(() => database.close());
    const view = new RowReadView(new LevelRowView(database));
    cleanUp(() => view.close());
    expect(view.appliedIndex).to.equal(entries);
    const { changes, states, compactedRevision } = modelOf(log.slice(0, entries));
    const found = await allChanges(view, afterRevision(view.historyFrom), null);
    expect(found.map(changeOf)).to.deep.equal(changes.filter(({ revision }) => revision > view.historyFrom));
    for (const [revision, state] of [...states.entries()].slice(compactedRevision))
      for (const key of ["a", "b", "c"])
        expect(recordOf((await view.getAt(bytes(key), revision, wanted)) ?? null)).to.deep.equal(
          state.get(key) ?? null,
        );
  }

  it("loses nothing in a crash before or after any write, with trims in between", async () => {
    let home = temporaryDirectory();
    let opened: OpenedGeneration = (await start(home)).opened;
    // A copy of an open directory is what `kill -9` leaves.
    const crash = async (): Promise<OpenedGeneration> => {
      const copy = temporaryDirectory();
      await copyPart(home, copy);
      home = copy;
      return (await start(home)).opened;
    };
    // The second batch has entries of both cluster versions.
    for (const end of [3, 5, 7, 9, 12, 14]) {
      const { meta, storage, path } = opened;
      const chunks = await storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 100, bytesMax: 1e9 });
      const options = {
        ...batchOptions,
        readAhead: new ReadAhead(),
        trim: planTrim(meta, chunks, noHistory, crc32).trim,
      };
      const batch = runToCompletion(applyBatch(meta, storage, log.slice(meta.appliedIndex, end), options));
      const redo = new RedoFile(path);
      redo.save({ number: batch.meta.batch, afterIndex: meta.appliedIndex, rows: batch.rows });
      redo.close();
      await expectComplete(await crash(), end);
      opened = await crash();
      await expectComplete(opened, end);
    }
    expect(opened.meta.historyFrom).to.equal(5);
  });

  it("travels in a snapshot with both formats, and continues from it", async () => {
    const { snapshots, generations, opened } = await start(temporaryDirectory());
    const meta = await fill(opened.storage, log.slice(0, 7), [1]);
    const id = { index: meta.appliedIndex, term: meta.appliedTerm };
    const rows = opened.storage.snapshot();
    await writeSnapshot(
      snapshots.temporaryPath(id),
      { metadata: metadataOf(meta), meta },
      rows,
      inlineJobs,
      () => false,
    );
    await rows.close();
    await snapshots.adopt(snapshots.temporaryPath(id), id);
    const restored = await generations.buildFrom(id);
    cleanUp(() => generations.close(restored));
    await expectComplete(restored, 7);
    await apply(restored.storage, restored.meta, log.slice(7));
    await expectComplete(restored, log.length);
  });
});
