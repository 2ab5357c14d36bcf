import { expect } from "chai";
import { describe, it } from "mocha";
import type { DueLease, Operation } from "../../../../src/kv/command.ts";
import { machineLimits } from "../../../../src/kv/limits.ts";
import { RecordFormatError } from "../../../../src/kv/rows/record.ts";
import type { Transaction, TransactionOperation } from "../../../../src/kv/transaction.ts";
import { plain } from "../plain.ts";
import { always, putKey } from "../range-commands.ts";
import { bytes, command, put, putAll, Rows } from "../support.ts";

const everything = { from: bytes(""), to: null };

function txn(...success: TransactionOperation[]): Operation {
  const transaction: Transaction = { compares: [], success, failure: [] };
  return { kind: "txn", transaction };
}

function putting(key: string, leaseId: number, value = "1"): TransactionOperation {
  return { kind: "put", key: bytes(key), value: bytes(value), leaseId, ttlMs: 0 };
}

function results(rows: Rows, ...operations: Operation[]): unknown[] {
  return rows.apply(operations.map((each) => command(each))).results.map(({ result }) => plain(result));
}

/** Everything except the counts of entries and batches. */
function contentsOf(rows: Rows): unknown {
  const { appliedIndex, batch, ...rest } = rows.meta;
  expect(appliedIndex).to.be.at.least(batch);
  return rest;
}

describe("a command that exceeds its limits changes nothing", () => {
  const cases: readonly (readonly [string, Partial<typeof machineLimits>, Operation, unknown])[] = [
    [
      "deleting a range of too many keys",
      { deletedKeysMax: 2 },
      { kind: "deleteRange", range: everything },
      { kind: "tooLarge", what: "deletion" },
    ],
    [
      "deleting a range of too many bytes",
      { deletedBytesMax: 10 },
      { kind: "deleteRange", range: everything },
      { kind: "tooLarge", what: "deletion" },
    ],
    [
      "a transaction that deletes too much after a put",
      { deletedKeysMax: 2 },
      txn(putting("d", 0), { kind: "deleteRange", range: { from: bytes("a"), to: bytes("d") } }),
      { kind: "tooLarge", what: "deletion" },
    ],
    [
      "a transaction that answers too much after a put",
      { resultBytesMax: 100 },
      txn(putting("d", 0), { kind: "range", range: everything, order: "asc", limit: 9, values: true }),
      { kind: "tooLarge", what: "answer" },
    ],
    [
      "a transaction that answers too many keys after a put, over all its operations",
      { resultKeysMax: 4 },
      txn(
        putting("d", 0),
        { kind: "get", key: bytes("a") },
        { kind: "range", range: everything, order: "asc", limit: 9, values: false },
      ),
      { kind: "tooLarge", what: "answer" },
    ],
    ["a put with a lease that is not there", {}, { ...leasedPut("d", 77) }, { kind: "leaseNotFound", leaseId: 77 }],
    [
      "a transaction with a lease that is not there",
      {},
      txn(putting("d", 0), putting("e", 77)),
      { kind: "leaseNotFound", leaseId: 77 },
    ],
    ["a transaction that changes a key twice", {}, txn(putting("a", 0), putting("a", 0)), { kind: "keyChangedTwice" }],
  ];
  for (const [what, limits, operation, rejection] of cases)
    it(what, () => {
      const rows = new Rows({ ...machineLimits, ...limits });
      rows.apply([putAll({ a: "aaaa", b: "bbbb", c: "cccc" })]);
      const before = contentsOf(rows);
      const [current, history] = [rows.currentByLatin1(), rows.historyRows().length];
      expect(results(rows, operation)).to.deep.equal([rejection]);
      expect(contentsOf(rows)).to.deep.equal(before);
      expect(rows.currentByLatin1()).to.deep.equal(current);
      expect(rows.historyRows().length).to.equal(history);
    });
});

describe("the limit on the values that a command replaces", () => {
  const commands: Readonly<Record<string, (keys: readonly string[]) => Operation>> = {
    putAll: (keys) => ({ kind: "putAll", pairs: keys.map((key) => ({ key: bytes(key), value: bytes("1") })) }),
    txn: (keys) => txn(...keys.map((key) => putting(key, 0))),
    rangeTxn: (keys) => ({ kind: "rangeTxn", transaction: always(...keys.map((key) => putKey(key))) }),
  };

  function replace(operation: Operation, clusterVersion: number): { result: unknown; revision: number } {
    const rows = new Rows({ ...machineLimits, replacedBytesMax: 8 });
    rows.apply([putAll({ a: "aaaa", b: "bbbb", c: "c" })]);
    const entry = command(operation);
    const [own] = rows.apply([entry.kind === "command" ? { ...entry, clusterVersion } : entry]).results;
    return { result: own?.result, revision: rows.meta.revision };
  }

  for (const [kind, putsOf] of Object.entries(commands)) {
    it(`rejects a ${kind} only beyond it`, () => {
      expect(replace(putsOf(["a", "b", "new"]), 17)).to.nested.include({ "result.kind": kind, revision: 2 });
      const rejected = { result: { kind: "tooLarge", what: "replacement" }, revision: 1 };
      expect(replace(putsOf(["a", "b", "c"]), 17)).to.deep.equal(rejected);
    });

    it(`does not apply to a ${kind} of an earlier cluster version`, () => {
      expect(replace(putsOf(["a", "b", "c"]), 16)).to.nested.include({ "result.kind": kind, revision: 2 });
    });
  }
});

function leasedPut(key: string, leaseId: number, value = "1"): Operation {
  return { kind: "put", key: bytes(key), value: bytes(value), leaseId, condition: { kind: "none" } };
}

describe("a lease", () => {
  it("accepts as many keys as one command may delete, and its existing keys may be put again", () => {
    const rows = new Rows({ ...machineLimits, leaseKeysMax: 2 });
    const outcome = results(
      rows,
      { kind: "leaseGrant", ttlMs: 1000 },
      leasedPut("a", 128),
      leasedPut("b", 128),
      leasedPut("c", 128),
      leasedPut("a", 128, "again"),
      txn(putting("b", 0), putting("c", 128)),
      leasedPut("c", 128),
    );
    expect(outcome.map((each) => (each as { kind: string }).kind)).to.deep.equal([
      "leaseGranted",
      "put",
      "put",
      "leaseFull",
      "put",
      "leaseFull",
      "leaseFull",
    ]);
  });

  it("counts the bytes of its keys", () => {
    const rows = new Rows({ ...machineLimits, leaseBytesMax: 200 });
    const grant: Operation = { kind: "leaseGrant", ttlMs: 1000 };
    const [, small, large, grown] = results(
      rows,
      grant,
      leasedPut("a", 128),
      leasedPut("b", 128, "x".repeat(200)),
      leasedPut("a", 128, "x".repeat(200)),
    );
    expect(small).to.have.property("kind", "put");
    for (const rejected of [large, grown]) expect(rejected).to.deep.equal({ kind: "leaseFull", leaseId: 128 });
  });

  it("that was granted with a put stays when its transaction attaches another key", () => {
    const rows = new Rows();
    const withTtl: Operation = { ...leasedPut("a", 0), ttlMs: 1000 } as Operation;
    results(rows, withTtl, txn({ kind: "delete", key: bytes("a") }, putting("b", 128)));
    expect(rows.meta.leases).to.equal(1);
    expect(results(rows, { kind: "leaseRevoke", leaseId: 128 })).to.deep.equal([{ kind: "leaseEnded", deleted: 1 }]);
    expect(rows.meta.leases).to.equal(0);
  });

  it("is not ended if one of its keys is missing or belongs to another lease", () => {
    for (const isForeign of [true, false]) {
      const rows = new Rows();
      rows.apply([command({ kind: "leaseGrant", ttlMs: 1000 }), command(leasedPut("a", 128)), put("b", "1")]);
      for (const [name, { key, value }] of [...rows.rows])
        if (key[0] === 0x61) {
          rows.rows.delete(name);
          const foreign = Uint8Array.from(key);
          foreign[foreign.byteLength - 1] = 0x62;
          if (isForeign) rows.write([{ key: foreign, value }]);
        }
      expect(() => rows.apply([command({ kind: "leaseRevoke", leaseId: 128 })])).to.throw(RecordFormatError);
    }
  });
});

describe("leases that are due together", () => {
  const grant: Operation = { kind: "leaseGrant", ttlMs: 1000 };
  const ids = [128, 256, 384];

  /** Three leases, with 1, 2 and 3 keys. */
  function withLeases(limits: Partial<typeof machineLimits> = {}): Rows {
    const rows = new Rows({ ...machineLimits, ...limits });
    const puts = ["1", "21", "22", "31", "32", "33"].map((key) => leasedPut(key, 128 * Number(key[0])));
    results(rows, grant, grant, grant, ...puts);
    return rows;
  }

  function expire(rows: Rows, leases: readonly DueLease[], time = 1000): unknown {
    const [outcome] = rows.apply([command({ kind: "leasesExpire", leases }, time)]).results;
    return outcome?.result;
  }

  it("expire in one revision, each once", () => {
    const rows = withLeases();
    const due = [...ids, 128, 512].map((leaseId) => ({ leaseId, renewal: 0 }));
    expect(expire(rows, due)).to.deep.equal({ kind: "leaseEnded", deleted: 6 });
    expect(rows.meta).to.include({ leases: 0, revision: 7 });
  });

  it("stay if they were renewed or are not yet due", () => {
    const rows = withLeases();
    const due = ids.map((leaseId) => ({ leaseId, renewal: 0 }));
    expect(expire(rows, due, 999)).to.deep.equal({ kind: "leaseEnded", deleted: 0 });
    rows.apply([command({ kind: "leaseKeepAlive", leaseIds: [256] }, 999)]);
    expect(expire(rows, due, 5000)).to.deep.equal({ kind: "leaseEnded", deleted: 4 });
    expect(rows.meta.leases).to.equal(1);
  });

  it("expire up to the limit of one command, and at least one does", () => {
    for (const [limits, deleted] of [
      [{ expiredKeysMax: 5 }, 3],
      [{ expiredKeysMax: 0 }, 1],
      [{ expiredBytesMax: 200 }, 3],
    ] as const) {
      const rows = withLeases(limits);
      const due = ids.map((leaseId) => ({ leaseId, renewal: 0 }));
      expect(expire(rows, due)).to.deep.equal({ kind: "leaseEnded", deleted });
    }
  });
});
