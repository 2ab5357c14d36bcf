import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { afterRevision, metaKey, rangeOf, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import { ReadViewClosedError } from "../../../../src/kv/state-view.ts";
import { isInRange, isReadOnly } from "../../../../src/kv/transaction.ts";
import { LevelRowView } from "../../../../src/storage/state/level-row-view.ts";
import { LevelStateStorage, openStateDatabase } from "../../../../src/storage/state/level-state-storage.ts";
import { RowReadView } from "../../../../src/storage/state/read/row-read-view.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { batchSizes, entries, range, readOnlyTransaction } from "../../../unit/kv/commands.ts";
import { latin1Of, within } from "../../../unit/kv/model.ts";
import { plain } from "../../../unit/kv/plain.ts";
import {
  allChanges,
  CountingRowView,
  changeOf,
  fill,
  itemsOf,
  listed,
  modelOf,
  openLevel,
  openMemory,
  recordOf,
  wanted,
} from "../../../unit/storage/state/read-views.ts";
import { apply, bytes, cleansUp, cleanUp, put } from "../../../unit/storage/state/support.ts";

for (const [name, open] of [
  ["memory", openMemory],
  ["LevelDB", openLevel],
] as const)
  describe(`a read view of the state in ${name}`, () => {
    cleansUp();
    const numRuns = name === "memory" ? 150 : 40;

    it("returns every key at every readable revision", async () => {
      const fresh = await open();
      await fc.assert(
        fc.asyncProperty(entries, batchSizes, range, fc.boolean(), async (log, sizes, requested, values) => {
          const { storage, view: openView } = await fresh();
          await fill(storage, log, sizes);
          const model = modelOf(log);
          const view = new RowReadView(openView());
          expect(view.revision).to.equal(model.revision);
          for (const [revision, state] of model.states.entries()) {
            const isReadable = revision >= model.compactedRevision;
            expect(view.availabilityOf(revision)).to.equal(isReadable ? "readable" : "compacted");
            if (!isReadable) continue;
            const found = within(state, requested);
            const items = values
              ? itemsOf(found)
              : itemsOf(found.map(([key, each]) => [key, { ...each, value: null as never }]));
            expect(await listed(view, { range: requested, order: "asc", revision, values })).to.deep.equal(items);
            expect(await listed(view, { range: requested, order: "desc", revision, values })).to.deep.equal(
              [...(items as unknown[])].reverse(),
            );
            expect(await view.count(requested, revision, () => Promise.resolve())).to.equal(found.length);
            const after = Math.floor((model.compactedRevision + revision) / 2);
            let count = within(model.states[after] ?? expect.fail("the model has it"), requested).length;
            await view.visitChanges({ after, through: revision, rowsMax: 1e9 }, (key, growth) => {
              if (isInRange(key, requested)) count += growth;
            });
            expect(count).to.equal(found.length);
            for (const key of ["a", "ab", "b", "c"]) {
              const record = (await view.getAt(bytes(key), revision, wanted)) ?? null;
              expect(recordOf(record)).to.deep.equal(state.get(key) ?? null);
            }
          }
          expect(view.availabilityOf(model.revision + 1)).to.equal("future");
          await view.close();
        }),
        { numRuns },
      );
    });

    it("returns every change after a position, once and in order", async () => {
      const fresh = await open();
      await fc.assert(
        fc.asyncProperty(
          entries,
          batchSizes,
          fc.option(fc.array(range, { maxLength: 2 })),
          async (log, sizes, ranges) => {
            const { storage, view: openView } = await fresh();
            await fill(storage, log, sizes);
            const model = modelOf(log);
            const view = new RowReadView(openView());
            const positions = [
              ...model.states.map((_, revision) => afterRevision(revision)),
              ...model.changes.map(({ revision, ordinal }) => ({ revision, ordinal })),
            ].filter(({ revision }) => revision >= model.compactedRevision);
            for (const after of positions) {
              const expected = model.changes.filter(
                ({ revision, ordinal, key }) =>
                  (revision > after.revision || (revision === after.revision && ordinal > after.ordinal)) &&
                  (ranges === null || ranges.some((each) => within(new Map([[key, {} as never]]), each).length > 0)),
              );
              expect((await allChanges(view, after, ranges)).map(changeOf)).to.deep.equal(expected);
            }
            await view.close();
          },
        ),
        { numRuns },
      );
    });

    it("returns the changes of one key, newest first", async () => {
      const fresh = await open();
      await fc.assert(
        fc.asyncProperty(entries, batchSizes, async (log, sizes) => {
          const { storage, view: openView } = await fresh();
          await fill(storage, log, sizes);
          const { changes, compactedRevision: after } = modelOf(log);
          const view = new RowReadView(openView());
          for (const key of new Set(changes.map((change) => change.key))) {
            const found: unknown[] = [];
            for await (const change of view.historyOf(Buffer.from(key, "latin1"), { from: undefined, after }))
              found.unshift(changeOf(change));
            expect(found).to.deep.equal(changes.filter((change) => change.key === key && change.revision > after));
          }
          await view.close();
        }),
        { numRuns },
      );
    });

    it("runs read-only transactions, and returns leases with their keys", async () => {
      const fresh = await open();
      await fc.assert(
        fc.asyncProperty(entries, batchSizes, readOnlyTransaction, async (log, sizes, transaction) => {
          const { storage, view: openView } = await fresh();
          await fill(storage, log, sizes);
          const model = modelOf(log);
          const view = new RowReadView(openView());
          expect(isReadOnly(transaction)).to.equal(true);
          const command = { origin: 1, sequence: 1, operation: { kind: "txn", transaction } } as const;
          const responded = model.apply({ kind: "command", term: model.term, time: model.time, command });
          expect(plain(await view.transact(transaction))).to.deep.equal(responded?.result);
          const overtaken = new RowReadView(openView());
          const meta = storage.get(metaKey) ?? null;
          await storage.write([{ key: metaKey, value: null }]);
          expect(plain(await overtaken.transact(transaction))).to.deep.equal(responded?.result);
          await overtaken.close();
          await storage.write([{ key: metaKey, value: meta }]);
          const leases = [...model.leases].sort(([one], [other]) => one - other);
          const shown = await view.leases({ after: 0, limit: 100 });
          expect(shown.map(({ leaseId, dueTime }) => [leaseId, dueTime])).to.deep.equal(
            leases.map(([id, lease]) => [id, model.dueTimeOf(lease)]),
          );
          const paged: number[] = [];
          for (let after = 0; ; after = paged.at(-1) ?? 0) {
            const [next, ...others] = await view.leases({ after, limit: 1 });
            expect(others).to.deep.equal([]);
            if (next === undefined) break;
            paged.push(Number(next.leaseId));
          }
          expect(paged).to.deep.equal(leases.map(([id]) => id));
          for (const [id] of leases) {
            const keys = [...model.records].filter(([, { leaseId }]) => leaseId === id).map(([key]) => key);
            const attached = await view.leaseKeys({ leaseId: id, after: null, limit: 100 });
            expect(attached.map(latin1Of)).to.deep.equal(keys.sort());
            const first = attached[0];
            if (first !== undefined) {
              const behind = await view.leaseKeys({ leaseId: id, after: first, limit: 1 });
              expect(behind.map(latin1Of)).to.deep.equal(keys.slice(1, 2));
            }
            expect((await view.lease(id))?.keys).to.equal(keys.length);
          }
          expect(await view.lease(77)).to.equal(undefined);
          await view.close();
        }),
        { numRuns },
      );
    });

    it("stays as it is whatever is written, compacted and trimmed meanwhile", async () => {
      const { storage, view: openView } = await (await open())();
      const { meta } = await apply(storage, emptyMeta, [put("a", "1"), put("a", "2"), put("b", "1")]);
      const view = new RowReadView(openView());
      const rows = await storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 10, bytesMax: 1e9 });
      await storage.write(rows.map(({ key }) => ({ key, value: null })));
      await apply(storage, meta, [put("a", "3"), put("c", "1")]);
      expect(view.revision).to.equal(3);
      expect(latin1Of((await view.getAt(bytes("a"), 3, wanted))?.value ?? bytes(""))).to.equal("2");
      expect(latin1Of((await view.getAt(bytes("a"), 1, wanted))?.value ?? bytes(""))).to.equal("1");
      expect(await view.getAt(bytes("c"), 3, wanted)).to.equal(undefined);
      expect(await view.changes({ after: afterRevision(0), ranges: null, bytesMax: 1e6 })).to.have.deep.property(
        "through",
        afterRevision(3),
      );
      await view.close();
    });

    it("returns the large records of its changes after they were overwritten and the history was dropped", async () => {
      const { storage, view: openView } = await (await open())();
      const values = ["1", "2"].map((digit) => digit.repeat(1000));
      const { meta } = await apply(
        storage,
        emptyMeta,
        values.map((value) => put("a", value)),
      );
      const view = new RowReadView(openView());
      await apply(storage, meta, [put("a", "3")]);
      const rows = await storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 10, bytesMax: 1e9 });
      await storage.write(rows.map(({ key }) => ({ key, value: null })));
      const changes = await allChanges(view, afterRevision(0), null);
      expect(changes.map(({ record }) => latin1Of(record?.value ?? bytes("")))).to.deep.equal(values);
      await view.close();
    });

    it("finds the oldest and newest of a key's ten thousand versions, in bounded reads", async () => {
      const { storage, view: openView } = await (await open())();
      let meta = emptyMeta;
      for (let batch = 0; batch < 40; batch++) {
        const puts = Array.from({ length: 250 }, (_, place) => put("hot", `${batch * 250 + place + 1}`));
        meta = (await apply(storage, meta, puts)).meta;
      }
      const view = new RowReadView(openView());
      for (const revision of [1, 2, 5_000, 9_999, 10_000])
        expect(latin1Of((await view.getAt(bytes("hot"), revision, wanted))?.value ?? bytes(""))).to.equal(
          String(revision),
        );
      await view.close();
    });

    it("lists all keys as they were, however many have changed since", async () => {
      const { storage, view: openView } = await (await open())();
      const names = Array.from({ length: 600 }, (_, at) => `k${String(at).padStart(3, "0")}`);
      let { meta } = await apply(
        storage,
        emptyMeta,
        names.map((key) => put(key, "old")),
      );
      const { revision } = meta;
      ({ meta } = await apply(
        storage,
        meta,
        names.map((key) => put(key, "new")),
      ));
      const counted = new CountingRowView(openView());
      const view = new RowReadView(counted);
      const range = { from: bytes("k"), to: null };
      const cursor = view.range({ range, order: "asc", revision, values: true });
      const found: string[] = [];
      let steps = 0;
      for (let isDone = false; !isDone; steps += 1) {
        const step = await cursor.next({ rowsMax: 1000, bytesMax: 1e9 });
        for (const { key, value } of step.items)
          found.push(`${latin1Of(key)} ${value === null ? "" : latin1Of(value)}`);
        isDone = step.done;
      }
      expect(found).to.deep.equal(names.map((key) => `${key} old`));
      expect(steps, "64 of them look into the past in one step").to.equal(10);
      expect(counted.cursorReads, "keys that changed together stand in the same chunks").to.be.below(30);
      await cursor.close();
      await view.close();
    });

    it("returns no change twice when a command continues in the next chunk", async () => {
      const { storage, view: openView } = await (await open())();
      const pairs = Array.from({ length: 40 }, (_, at) => ({ key: bytes(`many${at}`), value: new Uint8Array(4000) }));
      const command = { origin: 7, sequence: 1, operation: { kind: "putAll", pairs } } as const;
      const { meta } = await apply(storage, emptyMeta, [
        put("before", "1"),
        { kind: "command", term: 1, time: 5, command },
        put("after", "1"),
      ]);
      expect(
        await storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 100, bytesMax: 1e9 }),
      ).to.have.lengthOf.above(2);
      const view = new RowReadView(openView());
      const first = await view.changes({ after: afterRevision(0), ranges: null, bytesMax: 1 });
      expect(first).to.deep.include({ through: afterRevision(1), more: true });
      expect(first.changes.map(({ key }) => latin1Of(key))).to.deep.equal(["before"]);
      const places = (await allChanges(view, afterRevision(0), null)).map(
        ({ revision, ordinal }) => revision * 1000 + ordinal,
      );
      expect(places).to.deep.equal([1000, ...pairs.map((_, at) => 2000 + at), 3000]);
      expect(meta.revision).to.equal(3);
      await view.close();
    });

    it("reports a change that is missing from its history", async () => {
      for (const kept of [0, 1]) {
        const { storage, view: openView } = await (await open())();
        let { meta } = await apply(storage, emptyMeta, [put("b", "1"), put("a", "1")]);
        ({ meta } = await apply(storage, meta, [put("a", "2")]));
        const rows = await storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 10, bytesMax: 1e9 });
        await storage.write(rows.slice(kept).map(({ key }) => ({ key, value: null })));
        const view = new RowReadView(openView());
        const error = await view.getAt(bytes("a"), 2, wanted).catch((reason: unknown) => reason);
        expect(error, `${kept} chunks kept`).to.be.instanceOf(StorageError);
        expect(String((error as StorageError).cause)).to.contain("has lost what was changed at revision 3");
        expect(meta.revision).to.equal(3);
        await view.close();
      }
    });

    it("never returns a history chunk that does not verify", async () => {
      const { storage, view: openView } = await (await open())();
      await apply(storage, emptyMeta, [put("a", "1"), put("a", "2")]);
      const [row] = await storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 1, bytesMax: 1e9 });
      if (row === undefined) throw new Error("there is a chunk");
      const damaged = Uint8Array.from(row.value);
      damaged[40] = (damaged[40] ?? 0) ^ 1;
      await storage.write([{ key: row.key, value: damaged }]);
      const view = new RowReadView(openView());
      const reads = [
        view.getAt(bytes("a"), 1, wanted),
        view.changes({ after: afterRevision(0), ranges: null, bytesMax: 1e6 }),
      ];
      const outcomes = await Promise.all(reads.map((read) => read.catch((error: unknown) => error)));
      for (const outcome of outcomes) expect(outcome).to.be.instanceOf(StorageError);
      await view.close();
    });
  });

describe("a read view whose database is closed during use", () => {
  cleansUp();

  it("reports that it is closed", async () => {
    const path = temporaryDirectory();
    const handle = await openStateDatabase(path);
    cleanUp(() => handle.close());
    const storage = await LevelStateStorage.open(path);
    cleanUp(() => storage.close());
    await apply(storage, emptyMeta, [put("a", "1"), put("a", "2")]);
    const reader = await openStateDatabase(path);
    const view = new RowReadView(new LevelRowView(reader));
    const everything = { range: { from: bytes("a"), to: null }, order: "asc", revision: 2, values: true } as const;
    const cursor = view.range(everything);
    await reader.close();
    expect(() => view.get(bytes("a"))).to.throw(ReadViewClosedError);
    expect(() => view.range(everything)).to.throw(ReadViewClosedError);
    const reads = [cursor.next({ rowsMax: 9, bytesMax: 9 }), view.getAt(bytes("a"), 1, wanted)];
    for (const read of reads) expect(await read.catch((error: unknown) => error)).to.be.instanceOf(ReadViewClosedError);
    await cursor.close();
    await view.close();
  });
});
