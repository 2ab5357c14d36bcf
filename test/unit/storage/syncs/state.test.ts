import { mkdir, writeFile } from "node:fs/promises";
import { dirname, relative } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../../../src/storage/snapshot/snapshot-directory.ts";
import { writeSnapshot } from "../../../../src/storage/snapshot/write-snapshot.ts";
import {
  damagedGenerationPath,
  makeGeneration,
  removeOtherGenerations,
  writeCurrentGeneration,
} from "../../../../src/storage/state/generation.ts";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";
import { RedoFile } from "../../../../src/storage/state/redo-file.ts";
import { ValueFiles } from "../../../../src/storage/state/values/value-files.ts";
import { StateGenerations } from "../../../../src/storage/state-generations.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { durableWriteOf, fileCallsOf } from "../../../support/host/file-calls.ts";
import { bytes, cleanUp, del, metadataOf, owner, put, TestLevelHandles } from "../state/support.ts";
import { fileBytes, ValueState } from "../state/values/support.ts";
import { recordedDirectory } from "./support.ts";

const large = "v".repeat(fileBytes / 2);

describe("syncs of value files", () => {
  const useFakeClock = fakeClocks();
  const { at, callsOf } = recordedDirectory();

  async function openFiles(): Promise<ValueFiles> {
    useFakeClock();
    const files = await ValueFiles.open(at(), new SharedCounters(createCounterMemory()), 4);
    cleanUp(() => files.close());
    return files;
  }

  /** Appends to a new file after the background sync has started. Only a later sync covers that file. */
  const thenAppend = async (files: ValueFiles): Promise<void> => {
    await Promise.resolve();
    files.append(bytes("z"));
    await files.sync();
  };

  it("cover the values, and the name of a new file", async () => {
    const files = await openFiles();
    files.append(bytes("a"));
    expect(await callsOf(() => files.sync())).to.deep.equal(["sync 1.values", "sync ."]);
    files.append(bytes("b"));
    expect(await callsOf(() => files.close())).to.deep.equal(["sync 1.values"]);
  });

  it("start by themselves after a delay", async () => {
    const files = await openFiles();
    const calls = await callsOf(async () => {
      files.append(bytes("a"));
      useFakeClock().tick(250);
      await thenAppend(files);
    });
    expect(calls).to.deep.equal(["write 1.values", "sync 1.values", "sync .", "sync 1.values"]);
  });

  it("start at once for a full file", async () => {
    const files = await openFiles();
    const calls = await callsOf(async () => {
      files.append(bytes("full"));
      await thenAppend(files);
    });
    expect(calls).to.deep.equal([
      "write 1.values",
      "write 2.values",
      "sync 1.values",
      "sync .",
      "sync 2.values",
      "sync .",
    ]);
  });

  it("cover the last files of a killed process", async () => {
    for (const number of [1, 2, 3]) await writeFile(at(`${number}.values`), "left");
    const files = await openFiles();
    expect(await callsOf(() => files.sync())).to.deep.equal(["sync 2.values", "sync 3.values"]);
  });

  it("precede that of LevelDB, which precedes the removal of a dead file", async () => {
    useFakeClock();
    const state = await ValueState.open();
    await state.apply(put("a", large), put("b", large));
    await state.apply(del("a"), del("b"));
    await state.dropHistory();
    await state.reopen();
    const calls = await fileCallsOf(state.path, async () => {
      const removing = state.storage.removeDeadFiles();
      await Promise.resolve();
      // A batch arrives during the first sync.
      await Promise.all([removing, state.apply(put("c", large))]);
    });
    expect(calls.filter((call) => !call.startsWith("write"))).to.deep.equal([
      "sync 1.values",
      "sync 2.values",
      "sync .",
      "sync LevelDB",
      "remove 1.values",
    ]);
  });
});

describe("syncs of the state", () => {
  const useFakeClock = fakeClocks();
  const { at, callsOf } = recordedDirectory();

  for (const [batch, count, valueBytes] of [
    ["small", 1, 1],
    ["long", 10_000, 1],
    ["large", 1, 2 ** 20],
  ] as const) {
    it(`cover a ${batch} batch only on request`, async () => {
      const level = await LevelStateStorage.open(at());
      cleanUp(() => level.close());
      const rows = Array.from({ length: count }, (_, key) => ({
        key: bytes(`${key}`),
        value: new Uint8Array(valueBytes),
      }));
      expect(await callsOf(() => level.write(rows))).to.deep.equal(["write LevelDB"]);
      expect(await callsOf(() => level.writeSynced(rows))).to.deep.equal(["write LevelDB", "sync LevelDB"]);
    });
  }

  it("cover all of a new generation before it becomes the current one", async () => {
    useFakeClock();
    const source = await ValueState.open();
    await source.apply(put("a", large));
    const { meta } = source;
    const snapshots = await SnapshotDirectory.open(at("snapshots"));
    const rows = source.storage.snapshot();
    const path = snapshots.pathOf({ index: meta.appliedIndex, term: meta.appliedTerm });
    await writeSnapshot(path, { metadata: metadataOf(meta), meta }, rows, inlineJobs, () => false);
    await rows.close();
    const generations = new StateGenerations(
      { directory: at("state"), owner },
      snapshots,
      new TestLevelHandles(),
      inlineJobs,
    );
    const calls = await callsOf(async () => generations.close(await generations.open()));
    expect(calls).to.deep.equal([
      "sync .",
      "sync state",
      ...["write state/1/1.values", "sync state/1/1.values", "sync state/1"],
      ...["write state/1/LevelDB", "sync state/1/LevelDB"],
      ...["write state/1/LevelDB", "sync state/1/LevelDB"],
      ...durableWriteOf("state/1/CLUSTER", "state/1"),
      ...durableWriteOf("state/CURRENT", "state"),
    ]);
  });

  it("cover the removal of the current generation's name before that of its files", async () => {
    await writeCurrentGeneration(at(), (await makeGeneration(at())).generation);
    expect(await callsOf(() => makeGeneration(at(), { removesOthers: true }))).to.deep.equal([
      "remove CURRENT",
      "sync .",
      "remove 1",
      "sync .",
    ]);
  });

  it("cover a damaged generation that is set aside", async () => {
    await mkdir(at("state/1"), { recursive: true });
    const snapshots = await SnapshotDirectory.open(at("snapshots"));
    const generations = new StateGenerations(
      { directory: at("state"), owner },
      snapshots,
      new TestLevelHandles(),
      inlineJobs,
    );
    const calls = await callsOf(async () => generations.close(await generations.open()));
    const aside = relative(at(), damagedGenerationPath(at("state")));
    const synced = `sync ${dirname(aside)}`;
    expect(calls.slice(calls.indexOf(`remove ${aside}`))).to.include.ordered.members([
      `remove ${aside}`,
      synced,
      `rename state/1 ${aside}`,
      synced,
    ]);
  });

  it("cover the removal of a replaced generation", async () => {
    for (const name of ["1", "2"]) await mkdir(at(name));
    expect(await callsOf(() => removeOtherGenerations(at(), 2))).to.deep.equal(["remove 1", "sync ."]);
  });

  it("cover the removal of the redo file", async () => {
    expect(await callsOf(() => new RedoFile(at()).remove())).to.deep.equal(["remove redo", "sync ."]);
  });
});
