import { rm } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { expect } from "chai";
import { describe, it } from "mocha";
import { flipInPlace } from "../../../../../scripts/torture/running-damages.ts";
import { runRead } from "../../../../../src/actors/store/reads.ts";
import { DamageError } from "../../../../../src/base/errors/balsa-error.ts";
import { machineLimits } from "../../../../../src/kv/limits.ts";
import { applyBatch, type MachineEntry } from "../../../../../src/kv/machine/machine.ts";
import { afterRevision, currentKey } from "../../../../../src/kv/rows/keys.ts";
import { ReadAhead } from "../../../../../src/kv/rows/read-ahead.ts";
import type { Compare, CountCompare, Transaction } from "../../../../../src/kv/transaction.ts";
import { backupChunks } from "../../../../../src/storage/backup/chunks.ts";
import { LevelStateView } from "../../../../../src/storage/state/level-state-view.ts";
import { RowReadView } from "../../../../../src/storage/state/read/row-read-view.ts";
import { fitsRedo, redoBytesMax } from "../../../../../src/storage/state/redo-file.ts";
import { valueFilePath } from "../../../../../src/storage/state/values/value-files.ts";
import { flipped } from "../../../../support/kv/state-damage.ts";
import { failureOf } from "../../../../support/until.ts";
import { always, keys as keysOf, putKey } from "../../../kv/range-commands.ts";
import { command, options, runToCompletion } from "../../../kv/support.ts";
import { bytes, cleansUp, cleanUp, put } from "../support.ts";
import { drain, fileBytes, ValueState } from "./support.ts";

const whole = (letter: string): string => letter.repeat(fileBytes);

function putWith(fields: object): MachineEntry {
  const operation = { key: bytes("a"), value: bytes(whole("n")), leaseId: 0, condition: { kind: "none" } } as const;
  return command({ kind: "put", ...operation, ...fields });
}

const isFirstPut = { target: "modRevision", operator: "=", operand: 1 } as const;
const comparesOfA: readonly Compare[] = (["modRevision", "createRevision", "version"] as const).map((target) => ({
  ...isFirstPut,
  key: bytes("a"),
  target,
}));

const countOfA: CountCompare = { range: keysOf("a*"), count: 1, modRevisionMax: 1, expiredBy: 0 };

/** File 1 holds the value of `a`, with a flipped bit. */
async function damaged(): Promise<ValueState> {
  const state = await ValueState.open();
  await state.apply(put("a", whole("a")));
  flipInPlace({ path: valueFilePath(state.path, 1), offset: 100 }, 0);
  return state;
}

/** The kinds of results on a member that applies these batches. A lease holds one and a half large values. */
async function resultsOf(batches: readonly (readonly MachineEntry[])[]): Promise<string[]> {
  const state = await ValueState.open();
  const limited = { ...options({ ...machineLimits, leaseBytesMax: 1.5 * fileBytes }), trim: null };
  const kinds: string[] = [];
  for (const entries of batches) {
    const steps = applyBatch(state.meta, state.storage, entries, { ...limited, readAhead: new ReadAhead() });
    const { rows, meta, results } = runToCompletion(steps);
    await state.storage.write(rows);
    state.meta = meta;
    kinds.push(...results.map(({ result }) => result.kind));
  }
  return kinds;
}

describe("an overwrite of a large value", () => {
  cleansUp();

  const overwrites: Record<string, () => readonly MachineEntry[]> = {
    "a put": () => [putWith({})],
    "a put of a small value": () => [put("a", "small")],
    "a put with a condition": () => [putWith({ condition: { kind: "modRevision", revision: 1 } })],
    "a put after a failed condition": () => [putWith({ condition: { kind: "absent" } }), putWith({})],
    "a put that keeps the expiry": () => [putWith({ keepsExpiry: true })],
    "a put with a ttl": () => [putWith({ ttlMs: 1000 })],
    "a put under a lease": () => [command({ kind: "leaseGrant", ttlMs: 1000, leaseId: 7 }), putWith({ leaseId: 7 })],
    "a put of many keys": () => [command({ kind: "putAll", pairs: [{ key: bytes("a"), value: bytes("v") }] })],
    "a transaction that compares its metadata": () => {
      const success = [{ kind: "put", key: bytes("a"), value: bytes("v"), leaseId: 0, ttlMs: 0 }] as const;
      return [command({ kind: "txn", transaction: { compares: comparesOfA, success, failure: [] } })];
    },
    "a range transaction that compares its metadata": () => {
      const transaction = { ...always(putKey("a")), compares: [{ ...isFirstPut, range: keysOf("a") }] };
      return [command({ kind: "rangeTxn", transaction })];
    },
  };
  for (const [name, entries] of Object.entries(overwrites))
    it(`does not read it in ${name}`, async () => {
      const state = await damaged();
      await state.apply(...entries());
      expect(state.meta.revision).to.equal(2);
      flipInPlace({ path: valueFilePath(state.path, 1), offset: 100 }, 0);
      await state.expectSameRows();
    });

  it("has the same result near a lease's limit, however a member batches the entries", async () => {
    const entries = [
      command({ kind: "leaseGrant", ttlMs: 1000, leaseId: 7 }),
      putWith({ leaseId: 7 }),
      putWith({ leaseId: 7 }),
      putWith({ leaseId: 7, value: new Uint8Array(2 * fileBytes) }),
    ];
    const together = await resultsOf([entries]);
    expect(together.slice(1)).to.deep.equal(["put", "put", "leaseFull"]);
    expect(await resultsOf(entries.map((entry) => [entry])), "one entry per batch").to.deep.equal(together);
  });

  it("never returns a damaged old value to a watch, a read of its revision, or a snapshot", async () => {
    const state = await damaged();
    await state.apply(putWith({}));
    const view = new RowReadView(state.view());
    cleanUp(() => view.close());
    const snapshot = state.storage.snapshot();
    cleanUp(() => snapshot.close());
    for (const read of [
      () => view.changes({ after: afterRevision(0), ranges: null, bytesMax: 1e9 }),
      () => view.changes({ after: afterRevision(1), ranges: null, bytesMax: 1e9 }),
      () => view.getAt(bytes("a"), 1, () => true),
      () => drain(() => snapshot.next()),
    ])
      expect(String(await failureOf(read()))).to.contain(`${valueFilePath(state.path, 1)} is damaged`);
    const backup = await buffer(backupChunks(view, { clusterId: "c", withTokens: false, checksSum: true }));
    expect([backup.includes(whole("n")), backup.includes("aaaa")]).to.deep.equal([true, false]);
    expect(await failureOf(state.reopen())).to.be.instanceOf(DamageError);
  });

  for (const [size, keys] of [
    [8192, 1],
    [8192, 3],
    [8192, 12],
    [32_000, 1],
    [33_000, 1],
  ] as const)
    it(`fits the redo file exactly if its complete rows do: ${keys} × ${size} bytes`, async () => {
      const [state, complete] = [await ValueState.open(), await ValueState.open()];
      state.completeBytesMax = redoBytesMax;
      complete.completeBytesMax = Number.POSITIVE_INFINITY;
      const puts = Array.from({ length: keys }, (_, at) => put(`key${at}`, "v".repeat(size)));
      for (const each of [state, complete, state, complete]) await each.apply(...puts);
      const fits = 2 * size * keys < redoBytesMax;
      expect([state, complete].map(({ lastRows }) => fitsRedo(lastRows, redoBytesMax))).to.deep.equal([fits, fits]);
      expect([...state.lastRows].some(({ gaps }) => gaps !== undefined)).to.equal(!fits);
    });
});

describe("a read of the metadata of a large value", () => {
  cleansUp();

  const comparing: Transaction = { compares: [...comparesOfA, countOfA], success: [], failure: [] };

  it("does not read the value", async () => {
    const state = await damaged();
    const stateView = await LevelStateView.open(state.path, state.counters);
    cleanUp(() => stateView.close());
    const view = stateView.readView();
    cleanUp(() => view.close());
    for (const each of [stateView, view])
      expect(each.headOf(bytes("a"))).to.include({ modRevision: 1, version: 1, valueBytes: fileBytes });
    expect(await view.transact(comparing)).to.include({ succeeded: true });
    expect(await view.getAt(bytes("a"), 1, () => true, false)).to.include({ modRevision: 1 });
  });

  it("does not read it in a command that compares its range, first from the storage and then from the cache", async () => {
    const { meta, storage } = await damaged();
    const readAhead = new ReadAhead();
    const entry = command({ kind: "txn", transaction: { ...comparing, compares: [countOfA, countOfA] } });
    const steps = applyBatch(meta, storage, [entry], { ...options(machineLimits), trim: null, readAhead });
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) {
      const read = await runRead(storage, { kind: "readRows", wanted: step.value === null ? [] : [step.value] });
      for (const { wanted, rows, complete } of read.kind === "rowsRead" ? read.pieces : [])
        readAhead.add(wanted.scan, rows, complete);
    }
    expect(step.value.results[0]?.result).to.include({ succeeded: true });
  });

  it("does not read it either once the view has fallen behind", async () => {
    const state = await damaged();
    const view = new RowReadView(state.view());
    cleanUp(() => view.close());
    await state.apply(putWith({}));
    expect(await view.transact(comparing)).to.include({ succeeded: true });
  });

  it("leaves a get of the same key its whole value", async () => {
    const state = await ValueState.open();
    await state.apply(put("a", whole("a")));
    const view = new RowReadView(state.view());
    cleanUp(() => view.close());
    await state.apply(putWith({}));
    const success = [
      { kind: "get", key: bytes("a") },
      { kind: "txn", transaction: comparing },
    ] as const;
    const result = await view.transact({ ...comparing, success });
    expect(result).to.nested.include({ "results[0].item.value.length": fileBytes, "results[1].succeeded": true });
  });
});

describe("the one checksum of a large value", () => {
  cleansUp();

  async function readOf(state: ValueState): Promise<unknown> {
    const view = await LevelStateView.open(state.path, state.counters);
    cleanUp(() => view.close());
    return await failureOf((async () => view.read(bytes("a")))());
  }

  it("names the damaged file in the error of a get", async () => {
    const state = await damaged();
    expect(String(await readOf(state))).to.contain(`${valueFilePath(state.path, 1)} is damaged`);
    await state.storage.writeSynced([]);
    await rm(valueFilePath(state.path, 1));
    expect(String(await readOf(state))).to.contain(`${valueFilePath(state.path, 1)} is missing`);
  });

  it("is not derived from a snapshot's record, so a damaged one can be copied, but not read", async () => {
    const [source, state] = [await ValueState.open(), await ValueState.open()];
    await source.apply(put("a", whole("a")));
    const key = currentKey(bytes("a"));
    const value = flipped(source.storage.get(key) ?? expect.fail("no row"));
    await state.storage.writeSynced([{ key, value }]);
    await state.model.write([{ key, value }]);
    await state.reopen();
    await state.expectSameRows();
    expect(await readOf(state)).to.be.instanceOf(DamageError);
  });
});
