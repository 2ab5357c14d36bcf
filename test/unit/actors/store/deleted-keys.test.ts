import { expect } from "chai";
import { describe, it } from "mocha";
import type { StoreInput } from "../../../../src/actors/store/input.ts";
import { runRead } from "../../../../src/actors/store/reads.ts";
import { createStore, type StoreState } from "../../../../src/actors/store/state.ts";
import { stepStore } from "../../../../src/actors/store/step.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import type { Order } from "../../../../src/kv/rows/row.ts";
import type { ReadView } from "../../../../src/kv/state-view.ts";
import type { TransactionOperation } from "../../../../src/kv/transaction.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { DeletedRuns } from "../../../../src/storage/state/read/deleted-runs.ts";
import { RowReadView } from "../../../../src/storage/state/read/row-read-view.ts";
import type { RowView } from "../../../../src/storage/state/state-storage.ts";
import { MemoryRows } from "../../../../src/testing/memory-rows.ts";
import { always, keys, putKey, readKeys } from "../../kv/range-commands.ts";
import { applyMessage, bytes, command, metadata, origin } from "./support.ts";

const tombstones = 5000;
const orders = ["asc", "desc"] as const;

/** A store and its readers, with the default limits. Counts what their scans read. */
class CountedStore {
  rowsRead = 0;
  reads = 0;
  #rows = new MemoryRows();
  readonly #runs = new DeletedRuns();
  readonly #state: StoreState;

  constructor() {
    const limits = { bytesMax: 1e9, ageMax: 1e9, revisionsMin: 10 };
    this.#state = createStore(
      { origin, limits, batchEntriesMax: 512, itemsPerStep: 1024, dueRowsMax: 8, redoBytesMax: 0 },
      { generation: 1, path: "/state/1", reader: this.#rows, meta: emptyMeta, configuration: emptyConfiguration },
      0,
    );
  }

  get revision(): number {
    return this.#state.meta.revision;
  }

  async apply(...operations: readonly Operation[]): Promise<void> {
    const entries = operations.map((each, at) => command(each, this.#state.receivedIndex + 1 + at));
    const inputs: StoreInput[] = [{ kind: "raft", message: applyMessage(entries) }];
    while (inputs.length > 0) {
      const { tasks, write } = stepStore(this.#state, inputs.splice(0));
      if (write !== null) this.#rows.write(write.rows);
      if (write !== null) inputs.push({ kind: "written" });
      for (const task of tasks) {
        if (task.kind !== "readRows" && task.kind !== "rest") continue;
        const input = await runRead(this.#rows, task);
        if (input.kind === "rowsRead") this.#count(input.pieces.flatMap(({ rows }) => rows));
        inputs.push(input);
      }
    }
  }

  /** Continues on the rows of a store that is ahead. */
  install(other: CountedStore): void {
    const { meta } = other.#state;
    this.#rows = other.#rows;
    const generation = { ...this.#state.generation, generation: 2, reader: this.#rows, meta };
    stepStore(this.#state, [
      { kind: "raft", message: { kind: "installSnapshot", snapshot: metadata(meta.appliedIndex) } },
    ]);
    stepStore(this.#state, [{ kind: "built", generation }]);
    stepStore(this.#state, [{ kind: "ingress", message: { kind: "generationEntered", generation: 2 } }]);
  }

  async putMany(prefix: string, count: number): Promise<void> {
    const pairs = Array.from({ length: count }, (_, at) => ({
      key: bytes(nameAt(prefix, at)),
      value: new Uint8Array(99),
    }));
    await this.apply({ kind: "putAll", pairs });
  }

  async age(prefix: string, count: number = tombstones): Promise<void> {
    await this.putMany(prefix, count);
    await this.apply({ kind: "deleteRange", range: keys(`${prefix}*`) });
  }

  view(): ReadView {
    const rows = this.#rows.view();
    const scan: RowView["scan"] = (requested) => {
      const cursor = rows.scan(requested);
      return { next: async (rowsMax) => this.#count(await cursor.next(rowsMax)), close: () => cursor.close() };
    };
    return new RowReadView({ ...rows, scan }, this.#runs);
  }

  async costOf(work: () => Promise<unknown>): Promise<{ rows: number; reads: number; batches: number }> {
    const { batch } = this.#state.meta;
    [this.rowsRead, this.reads] = [0, 0];
    await work();
    return { rows: this.rowsRead, reads: this.reads, batches: this.#state.meta.batch - batch };
  }

  #count<Row>(rows: readonly Row[]): readonly Row[] {
    this.rowsRead += rows.length;
    this.reads++;
    return rows;
  }
}

function nameAt(prefix: string, at: number): string {
  return prefix + String(at).padStart(5, "0");
}

function txn(...success: readonly TransactionOperation[]): Operation {
  return { kind: "txn", transaction: { compares: [], success, failure: [] } };
}

function put(key: string): TransactionOperation {
  return { kind: "put", key: bytes(key), value: bytes("v"), leaseId: 0, ttlMs: 0 };
}

function remove(key: string): TransactionOperation {
  return { kind: "delete", key: bytes(key) };
}

function list(prefix: string, order: Order = "asc", limit = 100): TransactionOperation {
  return { kind: "range", range: keys(`${prefix}*`), order, limit, values: false };
}

/** Asks for one row at a time, as a full page does. */
async function expectKeys(view: ReadView, count: number, order: Order, revision = view.revision): Promise<void> {
  const cursor = view.range({ range: keys("a/*"), order, revision, values: true });
  let found = 0;
  for (let done = false; !done;) {
    const step = await cursor.next({ rowsMax: 1, bytesMax: 1e6 });
    found += step.items.length;
    done = step.done;
  }
  await cursor.close();
  expect(found).to.equal(count);
}

async function expectCount(view: ReadView, prefix: string, count: number): Promise<void> {
  expect(await view.count(keys(`${prefix}*`), view.revision, async () => undefined)).to.equal(count);
}

describe("the rows that readers scan among deleted keys", () => {
  for (const order of orders) {
    it(`are few from the second read on, ${order}`, async () => {
      const store = new CountedStore();
      await store.age("a/");
      await store.apply(txn(put("a/02000x"), put("a/03000x")));
      const first = await store.costOf(() => expectKeys(store.view(), 2, order));
      expect(first.rows).to.be.at.least(tombstones);
      expect(first.reads, "although the caller wants one row at a time").to.be.below(60);
      const [older, earlier] = [store.view(), store.revision];
      await store.apply(txn(put("a/01000"), put("a/04000x"), remove("a/02000x")));
      const transaction = { compares: [], success: [list("a/", order, 1)], failure: [] };
      for (const [title, read] of Object.entries({
        listing: () => expectKeys(store.view(), 3, order),
        "other order": () => expectKeys(store.view(), 3, order === "asc" ? "desc" : "asc"),
        count: () => expectCount(store.view(), "a/", 3),
        transaction: () => store.view().transact(transaction),
        "earlier revision": () => expectKeys(store.view(), 2, order, earlier),
        "revision before the first read": () => expectKeys(store.view(), 0, order, earlier - 1),
        "older view": () => expectKeys(older, 2, order),
      }))
        expect((await store.costOf(read)).rows, title).to.be.below(200);
    });

    it(`stay few while thousands of keys come and go between reads, ${order}`, async () => {
      const store = new CountedStore();
      await store.age("a/");
      await expectKeys(store.view(), 0, order);
      for (let round = 0; round < 10; round++) {
        await store.age(`a/0${round}000-`, 300);
        expect((await store.costOf(() => expectKeys(store.view(), 0, order))).rows).to.be.below(10);
      }
    });
  }

  it("include unrelated history only once, however many ranges are read", async () => {
    const store = new CountedStore();
    const prefixes = ["a/", "b/", "c/"];
    for (const prefix of prefixes) await store.age(prefix);
    for (const prefix of prefixes) await expectCount(store.view(), prefix, 0);
    for (let at = 0; at < 300; at++) await store.apply(txn(put(`other/${at}`)));
    const rows: number[] = [];
    for (const prefix of prefixes) rows.push((await store.costOf(() => expectCount(store.view(), prefix, 0))).rows);
    expect(rows).to.deep.equal([300, 0, 0]);
  });

  it("include no history that is far longer than the run", async () => {
    const store = new CountedStore();
    await store.age("a/", 200);
    await expectCount(store.view(), "a/", 0);
    for (let at = 0; at < 1000; at++) await store.apply(txn(put("other")));
    expect((await store.costOf(() => expectCount(store.view(), "a/", 0))).rows).to.equal(200);
  });

  it("include few chunks of a large deletion, for a key before it", async () => {
    const store = new CountedStore();
    await store.age("a/", 20_000);
    for (const at of [0, 7000, 19_999]) {
      const get = () => store.view().getAt(bytes(nameAt("a/", at)), 1, () => true);
      expect((await get())?.modRevision).to.equal(1);
      expect((await store.costOf(get)).rows).to.be.at.most(8);
    }
  });
});

describe("the rows that commands scan among deleted keys", () => {
  const writes: Readonly<Record<string, (key: string) => Operation>> = {
    "an ascending range": (key) => txn(put(key), list("a/")),
    "a descending range with a limit": (key) => txn(put(key), list("a/", "desc", 2)),
    "a range transaction": (key) => ({ kind: "rangeTxn", transaction: always(putKey(key), readKeys("a/*")) }),
    deleteRange: () => ({ kind: "deleteRange", range: keys("a/*") }),
  };
  for (const [title, write] of Object.entries(writes))
    it(`are none from the second time on, for ${title}`, async () => {
      const store = new CountedStore();
      await store.age("a/");
      await store.apply(write("a/x"), txn(remove("a/x")));
      const operations = Array.from({ length: 100 }, (_, at) => `a/0${at}x`).flatMap((key) => [
        write(key),
        txn(remove(key)),
      ]);
      expect(await store.costOf(() => store.apply(...operations))).to.deep.equal({ rows: 0, reads: 0, batches: 1 });
    });

  it("are read again after a snapshot is installed", async () => {
    const [store, ahead] = [new CountedStore(), new CountedStore()];
    const deletion = { kind: "deleteRange", range: keys("a/*") } as const;
    await store.apply(deletion);
    await ahead.apply(deletion, txn(put("a/x")));
    store.install(ahead);
    await store.apply(deletion);
    await expectCount(store.view(), "a/", 0);
  });

  it("are read together for concurrent transactions on new ranges", async () => {
    const store = new CountedStore();
    const operations = Array.from({ length: 100 }, (_, at) => txn(put(`${at}/x`), list(`${at}/`)));
    expect(await store.costOf(() => store.apply(...operations))).to.deep.equal({ rows: 0, reads: 1, batches: 1 });
  });

  it("stay none for an aged range while many other ranges fill the cache", async () => {
    const store = new CountedStore();
    await store.age("a/");
    await store.apply(txn(put("a/x"), list("a/")));
    const long = "x".repeat(1000);
    await store.apply(...Array.from({ length: 2000 }, (_, at) => txn(put("b"), list(`${long}${at}/`))));
    expect((await store.costOf(() => store.apply(txn(put("a/y"), list("a/"))))).reads).to.equal(0);
    expect((await store.costOf(() => store.apply(txn(put("b"), list(`${long}0/`))))).reads).to.equal(1);
  });
});
