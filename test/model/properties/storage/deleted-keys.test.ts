import { crc32 } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import { planTrim } from "../../../../src/kv/machine/trim.ts";
import type { KeyRange } from "../../../../src/kv/rows/keys.ts";
import { KnownSpans, type SpanLimits } from "../../../../src/kv/rows/known-spans.ts";
import type { TransactionOperation } from "../../../../src/kv/transaction.ts";
import { PendingRows } from "../../../../src/storage/state/level-state-view.ts";
import { DeletedRuns, type RunLimits } from "../../../../src/storage/state/read/deleted-runs.ts";
import { RowReadView } from "../../../../src/storage/state/read/row-read-view.ts";
import type { RowView } from "../../../../src/storage/state/state-storage.ts";
import { MemoryRows } from "../../../../src/testing/memory-rows.ts";
import { Model, within } from "../../../unit/kv/model.ts";
import { plain } from "../../../unit/kv/plain.ts";
import { always, deleteKeys, putKey, readKeys } from "../../../unit/kv/range-commands.ts";
import { bytes, command, compact, Rows } from "../../../unit/kv/support.ts";
import { itemsOf, listed } from "../../../unit/storage/state/read-views.ts";

/** Some keys follow another directly, as the bounds of runs do. */
const names = Array.from("abcdefghijklmnopqrst").flatMap((name, at) => (at % 4 === 0 ? [name, `${name}\0`] : [name]));
const name = fc.constantFrom(...names);
const key = name.map(bytes);
const range: fc.Arbitrary<KeyRange> = fc.oneof(
  fc.constant({ from: bytes(""), to: null }),
  fc.record({ from: key, to: fc.option(key) }),
  fc.tuple(name, name).map((ends) => ({ from: bytes(ends.toSorted()[0] ?? ""), to: bytes(ends.toSorted()[1] ?? "") })),
);
const order = fc.constantFrom("asc", "desc");
const listing = fc.record({
  kind: fc.constant("range"),
  range,
  order,
  limit: fc.constantFrom(1, 2, 5, 100),
  values: fc.constant(true),
});

function putOf(put: Uint8Array): TransactionOperation {
  return { kind: "put", key: put, value: bytes("v"), leaseId: 0, ttlMs: 0 };
}

function txn(...success: readonly TransactionOperation[]): Operation {
  return { kind: "txn", transaction: { compares: [], success, failure: [] } };
}

const someNames = fc.subarray(names);
const operation: fc.Arbitrary<Operation> = fc.oneof(
  someNames.map((some) => txn(...some.map(bytes).map(putOf))),
  someNames.map((some) => txn(...some.map((each) => ({ kind: "delete", key: bytes(each) }) as const))),
  key.map((each) => txn({ kind: "delete", key: each })),
  range.map((each): Operation => ({ kind: "deleteRange", range: each })),
  fc.tuple(key, listing, listing).map(([put, ...lists]) => txn(putOf(put), ...lists)),
  fc.tuple(name, range, range).map(([put, deleted, read]): Operation => {
    const operations = [{ ...deleteKeys("a"), range: deleted }, putKey(put), readKeys("a", { range: read })];
    return { kind: "rangeTxn", transaction: always(...operations) };
  }),
);

/** Both ages count back from the newest. */
const age = fc.oneof(fc.constant(0), fc.nat(6));
const read = fc.record({ viewAge: age, revisionAge: age, listing, by: fc.constantFrom("list", "count", "txn") });
type Read = typeof read extends fc.Arbitrary<infer Value> ? Value : never;

const step = fc.record({
  operations: fc.array(operation, { minLength: 1, maxLength: 3 }),
  event: fc.constantFrom("none", "none", "none", "none", "none", "pending", "pending", "compact", "trim", "restart"),
  reads: fc.array(read, { maxLength: 5 }),
});

const runLimits: fc.Arbitrary<RunLimits> = fc.record({
  rowsMin: fc.integer({ min: 1, max: 3 }),
  jumpRows: fc.integer({ min: 1, max: 3 }),
  keysMax: fc.constantFrom(1, 3, 100),
  runsMax: fc.constantFrom(2, 100),
  bytesMax: fc.constantFrom(500, 1e6),
});
const spanLimits: fc.Arbitrary<SpanLimits> = fc.record({
  namesMax: fc.constantFrom(1, 3, 100),
  cheapNamesMax: fc.constantFrom(0, 2, 100),
  bytesMax: fc.constantFrom(1000, 1e6),
});

class ObservedRuns extends DeletedRuns {
  static uses = 0;

  override markUsed(...run: Parameters<DeletedRuns["markUsed"]>): void {
    ObservedRuns.uses++;
    super.markUsed(...run);
  }
}

async function check(model: Model, view: RowReadView, { revisionAge, listing: query, by }: Read): Promise<void> {
  const revision = Math.max(view.historyFrom, view.revision - revisionAge);
  const found = within(model.states[revision] ?? new Map(), query.range);
  if (by === "txn") {
    const transaction = { compares: [], success: [query], failure: [] };
    expect(plain(await view.transact(transaction))).to.deep.equal(model.readOnlyResult(transaction, view.revision));
  } else if (by === "count") {
    expect(await view.count(query.range, revision, async () => undefined)).to.equal(found.length);
  } else {
    const expected = itemsOf(query.order === "asc" ? found : found.toReversed());
    expect(await listed(view, { ...query, revision })).to.deep.equal(expected);
  }
}

describe("scans that jump over deleted keys, against a naive model", function () {
  this.timeout(120_000);
  it("give the model's results to commands, and to concurrent readers of old and new views", async () => {
    const steps = fc.array(step, { minLength: 5, maxLength: 30, size: "max" });
    const property = fc.asyncProperty(steps, runLimits, spanLimits, async (log, ofRuns, ofSpans) => {
      const [rows, memory, model] = [new Rows(), new MemoryRows(), new Model()];
      const views: RowView[] = [];
      let runs = new ObservedRuns(ofRuns);
      rows.spans = new KnownSpans(ofSpans);
      for (const { operations, event, reads } of log) {
        if (event === "restart") [runs, rows.spans] = [new ObservedRuns(ofRuns), new KnownSpans(ofSpans)];
        const entries = operations.map((each) => command(each));
        if (event === "compact") entries.push(compact(Math.max(1, model.revision - reads.length)));
        const unlimited = { bytesMax: 1e9, ageMax: 1e9, revisionsMin: 0 };
        const trim = event === "trim" ? planTrim(rows.meta, rows.historyRows(), unlimited, crc32).trim : null;
        const applied = rows.apply(entries, trim);
        const results = applied.results.map(({ result, revision }) => ({ result: plain(result), revision }));
        expect(results).to.deep.equal(entries.map((entry) => model.apply(entry)));
        const pending = { number: rows.meta.batch, afterIndex: 0, rows: [...applied.rows] };
        const overlaid = new PendingRows(memory, { number: () => pending.number, load: () => pending }).view();
        memory.write(applied.rows);
        views.unshift(event === "pending" ? overlaid : memory.view());
        const viewOf = ({ viewAge }: Read) => new RowReadView(views[viewAge] ?? memory.view(), runs);
        await Promise.all(reads.map((each) => check(model, viewOf(each), each)));
        expect(runs.bytes).to.be.within(0, ofRuns.bytesMax);
        expect(rows.spans.bytes).to.be.within(0, ofSpans.bytesMax);
      }
    });
    await fc.assert(property, { numRuns: 300 });
    expect(ObservedRuns.uses, "runs that scans have used").to.be.above(1000);
  });
});
