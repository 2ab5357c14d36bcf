import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { applyBatch } from "../../../../src/kv/machine/machine.ts";
import { currentKey } from "../../../../src/kv/rows/keys.ts";
import { ReadAhead } from "../../../../src/kv/rows/read-ahead.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../../../src/storage/snapshot/snapshot-directory.ts";
import { hashOfKey } from "../../../../src/storage/state/cache/key-hash.ts";
import { LevelStateView } from "../../../../src/storage/state/level-state-view.ts";
import { type RedoBatch, RedoFile } from "../../../../src/storage/state/redo-file.ts";
import { StateGenerations } from "../../../../src/storage/state-generations.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { runToCompletion } from "../../kv/support.ts";
import { apply, batchOptions, bytes, cleansUp, cleanUp, del, owner, put, TestLevelHandles } from "./support.ts";

/** A state with `a` and `b`. A batch that changes one and deletes the other exists only in its redo file. */
async function withPendingBatch(changes: Partial<RedoBatch> = {}, entries = [put("a", "2"), del("b")]) {
  const home = temporaryDirectory();
  const snapshots = await SnapshotDirectory.open(join(home, "snapshots"));
  const generations = new StateGenerations(
    { directory: join(home, "state"), owner },
    snapshots,
    new TestLevelHandles(),
    inlineJobs,
  );
  const opened = await generations.open();
  const { meta: written } = await apply(opened.storage, opened.meta, [put("a", "1"), put("b", "1")]);
  const options = { ...batchOptions, readAhead: new ReadAhead() };
  const pending = runToCompletion(applyBatch(written, opened.storage, entries, options));
  const file = new RedoFile(opened.path);
  file.save({ number: pending.meta.batch, afterIndex: written.appliedIndex, rows: pending.rows, ...changes });
  file.close();
  const reopened = async () => {
    await generations.close(opened);
    const again = await generations.open();
    cleanUp(() => generations.close(again));
    return again;
  };
  return { generations, opened, written, pending, reopened };
}

describe("a batch that LevelDB does not have yet", () => {
  cleansUp();

  it("is read by key and through a read view", async () => {
    const { generations, opened, pending } = await withPendingBatch();
    cleanUp(() => generations.close(opened));
    const counters = new SharedCounters(createCounterMemory());
    const view = await LevelStateView.open(opened.path, counters);
    cleanUp(() => view.close());
    expect(view.read(bytes("b")).record).to.include({ modRevision: 2 });
    counters.set("pendingBatch", pending.meta.batch);
    expect(view.read(bytes("a")).record).to.include({ modRevision: 3 });
    expect(view.read(bytes("b"))).to.deep.equal({ revision: 4, record: undefined });
    const moment = view.readView();
    cleanUp(() => moment.close());
    expect(moment.revision).to.equal(4);
    expect(moment.get(bytes("b"))).to.equal(undefined);
  });

  it("is written at the next start, and its file is removed", async () => {
    const { pending, reopened } = await withPendingBatch();
    const { meta, warnings, storage, path } = await reopened();
    expect({ meta, warnings }).to.deep.equal({ meta: pending.meta, warnings: [] });
    for (const { key, value } of pending.rows) expect(storage.get(key)).to.deep.equal(Buffer.from(value ?? []));
    expect(await readdir(path)).not.to.include("redo");
  });

  it("has its new keys in the filter of the next start, beside deleted ones", async () => {
    const { reopened } = await withPendingBatch({}, [put("c", "1"), del("b")]);
    const filter = (await reopened()).checkedKeys?.take();
    const found = ["a", "b", "c", "d"].map((key) => filter?.mayContain(hashOfKey(currentKey(bytes(key)))));
    expect(found).to.deep.equal([true, true, true, false]);
  });

  for (const [what, changes] of [
    ["is in the state already", { number: 1 }],
    ["follows one that was lost", { number: 3 }],
    ["follows other entries", { afterIndex: 1 }],
  ] as const) {
    it(`is dropped at the next start if it ${what}`, async () => {
      const { written, reopened } = await withPendingBatch(changes);
      const { meta, warnings, path } = await reopened();
      expect({ meta, warnings }).to.deep.equal({ meta: written, warnings: [] });
      expect(await readdir(path)).not.to.include("redo");
    });
  }
});
