import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import type { StoreInput } from "../../../../src/actors/store/input.ts";
import { runRead } from "../../../../src/actors/store/reads.ts";
import { createStore } from "../../../../src/actors/store/state.ts";
import { stepStore } from "../../../../src/actors/store/step.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { historyAheadClusterVersion } from "../../../../src/kv/machine/history-ahead.ts";
import type { AppliedBatch } from "../../../../src/kv/machine/machine.ts";
import { afterRevision } from "../../../../src/kv/rows/keys.ts";
import { isSnapshotRow } from "../../../../src/storage/snapshot/format.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { restoreSnapshot } from "../../../../src/storage/snapshot/restore-snapshot.ts";
import { SnapshotDirectory } from "../../../../src/storage/snapshot/snapshot-directory.ts";
import { writeSnapshot } from "../../../../src/storage/snapshot/write-snapshot.ts";
import { LevelStateView } from "../../../../src/storage/state/level-state-view.ts";
import type { StateStorage } from "../../../../src/storage/state/state-storage.ts";
import { verifyState } from "../../../../src/storage/state/verify/verify.ts";
import { type OpenedState, StateGenerations } from "../../../../src/storage/state-generations.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { cleansUp, cleanUp, metadataOf, owner, TestLevelHandles } from "../../storage/state/support.ts";
import { described, rowsIn } from "../../storage/state/values/support.ts";
import { applyMessage, bytes, command, configuration, origin } from "./support.ts";

const leaseId = 5;
const range = { from: bytes("k"), to: bytes("l") };
const keys = Array.from({ length: 60 }, (_, at) => bytes(`k${100 + at}`));
const condition = { kind: "none" } as const;
/** Every second value lies in a value file. Together they fill four chunks. */
const filling: readonly Operation[] = [
  { kind: "leaseGrant", ttlMs: 1e6, leaseId },
  ...keys.map((key, at): Operation => {
    return { kind: "put", key, value: new Uint8Array(at % 2 === 0 ? 2000 : 6000).fill(at), leaseId, condition };
  }),
];
const deletion: Operation = { kind: "deleteRange", range };
const value = bytes("small");
const noBranch = { compares: [], failure: [] };
const largeCommands: readonly Operation[] = [
  deletion,
  { kind: "leaseRevoke", leaseId },
  { kind: "putAll", pairs: keys.map((key) => ({ key, value })) },
  {
    kind: "txn",
    transaction: { ...noBranch, success: keys.map((key) => ({ kind: "put", key, value, leaseId: 0, ttlMs: 0 })) },
  },
  { kind: "rangeTxn", transaction: { ...noBranch, success: [{ kind: "delete", range, previous: false }] } },
];

/** The store's step function on LevelDB and value files. */
class DiskStore {
  opened: OpenedState;
  heldBytesMax = 20_000;
  clusterVersion = historyAheadClusterVersion;
  readonly #generations: StateGenerations;

  constructor(generations: StateGenerations, opened: OpenedState) {
    this.#generations = generations;
    this.opened = opened;
    cleanUp(() => generations.close(this.opened));
  }

  static async filled(): Promise<DiskStore> {
    const home = temporaryDirectory();
    const snapshots = await SnapshotDirectory.open(join(home, "snapshots"));
    const generations = new StateGenerations(
      { directory: join(home, "state"), owner },
      snapshots,
      new TestLevelHandles(),
      inlineJobs,
    );
    const store = new DiskStore(generations, await generations.open());
    await store.apply(filling);
    return store;
  }

  /** Yields each write, which the caller may complete. */
  async *writesOf(operations: readonly Operation[]): AsyncGenerator<AppliedBatch> {
    const { storage, meta } = this.opened;
    const limits = { bytesMax: 1e9, ageMax: 1e9, revisionsMin: 10 };
    const options = { origin, limits, batchEntriesMax: 512, itemsPerStep: 1024, dueRowsMax: 8, redoBytesMax: 0 };
    const state = createStore(
      { ...options, heldBytesMax: this.heldBytesMax },
      { ...this.opened, reader: storage, configuration },
      0,
    );
    state.clusterVersion = this.clusterVersion;
    const entries = operations.map((operation, at) => command(operation, meta.appliedIndex + 1 + at));
    const inputs: StoreInput[] = [{ kind: "raft", message: applyMessage(entries) }];
    while (inputs.length > 0) {
      const { tasks, write } = stepStore(state, inputs.splice(0));
      for (const task of tasks)
        if (task.kind === "rest" || task.kind === "readRows") inputs.push(await runRead(storage, task));
      if (write === null) continue;
      yield write;
      inputs.push({ kind: "written" });
    }
  }

  /** Returns the size of each write. */
  async apply(operations: readonly Operation[], writesMax = Number.POSITIVE_INFINITY): Promise<number[]> {
    const sizes: number[] = [];
    for await (const { rows, meta } of this.writesOf(operations)) {
      sizes.push([...rows].reduce((sum, row) => sum + (row.value?.length ?? 0), 0));
      await this.opened.storage.write(rows);
      this.opened = { ...this.opened, meta };
      if (sizes.length === writesMax) break;
    }
    return sizes;
  }

  async restart(): Promise<void> {
    await this.#generations.close(this.opened);
    this.opened = await this.#generations.open();
    expect(this.opened.warnings).to.deep.equal([]);
  }

  async contents(): Promise<unknown> {
    return { meta: { ...this.opened.meta, batch: 0 }, rows: await replicatedRows(this.opened.storage) };
  }
}

async function replicatedRows(storage: StateStorage): Promise<string[]> {
  return described((await rowsIn(storage)).filter(({ key }) => isSnapshotRow(key)));
}

async function contentsAfterOneWrite(operation: Operation): Promise<unknown> {
  const store = await DiskStore.filled();
  store.heldBytesMax = Number.POSITIVE_INFINITY;
  expect(await store.apply([operation])).to.have.length(1);
  return await store.contents();
}

describe("the history of a large command", () => {
  cleansUp();

  for (const operation of largeCommands) {
    it(`is written in small pieces, which give the rows of one write: ${operation.kind}`, async () => {
      const store = await DiskStore.filled();
      expect(Math.max(...(await store.apply([operation])))).to.be.below(80_000);
      await store.restart();
      expect(await store.contents()).to.deep.equal(await contentsAfterOneWrite(operation));
    });
  }

  it("stays in its batch while an earlier release may open the state", async () => {
    const store = await DiskStore.filled();
    store.clusterVersion = historyAheadClusterVersion - 1;
    expect(await store.apply([deletion])).to.have.length(1);
  });

  it("leaves no trace and needs no rebuild after a crash between any two writes", async () => {
    const store = await DiskStore.filled();
    const before = await store.contents();
    for (let writes = 1; writes <= 8; writes++) {
      await store.apply([deletion], writes);
      expect(await store.contents()).not.to.deep.equal(before);
      await store.restart();
      expect(await store.contents()).to.deep.equal(before);
    }
    expect(await store.apply([deletion])).to.have.length(9);
    await store.opened.storage.removeDeadFiles();
    await store.restart();
    expect(await store.contents()).to.deep.equal(await contentsAfterOneWrite(deletion));
  });

  it("counts as damaged if LevelDB has lost a piece", async () => {
    const store = await DiskStore.filled();
    const { storage } = store.opened;
    let writes = 0;
    for await (const { rows } of store.writesOf([deletion])) if (++writes !== 3) await storage.write(rows);
    expect(await verifyState(storage)).to.deep.equal({ kind: "damaged", reason: "batch 4 is missing" });
  });

  it("is hidden from watches, listings and snapshots until its batch is written", async () => {
    const store = await DiskStore.filled();
    const { storage, path, meta } = store.opened;
    const state = await LevelStateView.open(path, new SharedCounters(createCounterMemory()));
    cleanUp(() => state.close());
    const file = join(temporaryDirectory(), "snapshot");
    const before = await replicatedRows(storage);
    for await (const { rows } of store.writesOf([deletion])) {
      const view = state.readView();
      const { changes } = await view.changes({ after: afterRevision(0), ranges: null, bytesMax: 1e9 });
      expect(changes.map(({ record }) => record?.value[0])).to.deep.equal([...keys.keys()]);
      expect(await view.count(range, view.revision, async () => undefined)).to.equal(keys.length);
      await view.close();
      const snapshot = storage.snapshot();
      await writeSnapshot(file, { metadata: metadataOf(meta), meta }, snapshot, inlineJobs, () => false);
      await snapshot.close();
      const copy = new MemoryStateStorage();
      await restoreSnapshot(file, (restored) => copy.write(restored), inlineJobs);
      expect(await replicatedRows(copy)).to.deep.equal(before);
      await storage.write(rows);
    }
  });

  it("ends its batch at 16 MiB if many small commands have made it", async () => {
    const store = await DiskStore.filled();
    const some = keys.slice(0, 17);
    await store.apply(some.map((key) => ({ kind: "put", key, value: new Uint8Array(2 ** 20), leaseId: 0, condition })));
    expect(await store.apply(some.map((key) => ({ kind: "delete", key, condition })))).to.have.length(2);
  });
});
