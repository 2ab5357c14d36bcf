import { expect } from "chai";
import { describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import { machineLimits } from "../../../../src/kv/limits.ts";
import type { MachineEntry, OwnResult } from "../../../../src/kv/machine/machine.ts";
import { rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { RecordFormatError } from "../../../../src/kv/rows/record.ts";
import { plain } from "../plain.ts";
import { bytes, origin, put, Rows } from "../support.ts";

const tenMinutes = 600_000;
let sequence = 0;

function keyed(key: string, operation: Operation, { time = 0, hash = 1 } = {}): MachineEntry {
  const idempotency = { key: bytes(key), requestHash: new Uint8Array(16).fill(hash) };
  return { kind: "command", term: 1, time, command: { origin, sequence: ++sequence, idempotency, operation } };
}

function putting(key: string, value = "1"): Operation {
  return { kind: "put", key: bytes(key), value: bytes(value), leaseId: 0, condition: { kind: "none" } };
}

function outcomes(rows: Rows, ...entries: MachineEntry[]): unknown[] {
  return rows.apply(entries).results.map(({ revision, result }: OwnResult) => [revision, plain(result)]);
}

function recordCount(rows: Rows): number {
  return [...rows.rows.values()].filter(({ key }) => key[0] === rowPrefixes.idempotency).length;
}

describe("a command with an idempotency key", () => {
  it("is executed once, and a retry gets the first result, whatever has happened since", () => {
    const rows = new Rows();
    expect(outcomes(rows, keyed("k", putting("a")), put("a", "2"), keyed("k", putting("a")))).to.deep.equal([
      [1, { kind: "put", modRevision: 1 }],
      [2, { kind: "put", modRevision: 2 }],
      [1, { kind: "put", modRevision: 1 }],
    ]);
    expect(rows.meta.revision).to.equal(2);
  });

  it("is rejected if the key belongs to another request, and leaves no record", () => {
    const rows = new Rows();
    const results = outcomes(rows, keyed("k", putting("a")), keyed("k", putting("b"), { hash: 2 }));
    expect(results[1]).to.deep.equal([1, { kind: "idempotencyMismatch" }]);
    expect(recordCount(rows)).to.equal(1);
  });

  it("gets the failed condition again on a retry, even if the condition holds by now", () => {
    const rows = new Rows();
    const ifAbsent: Operation = { ...putting("a", "x"), condition: { kind: "absent" } } as Operation;
    const gone: Operation = { kind: "delete", key: bytes("a"), condition: { kind: "none" } };
    const results = outcomes(rows, put("a", "1"), keyed("k", ifAbsent), keyed("d", gone), keyed("k", ifAbsent));
    expect(results[3]).to.deep.equal([1, { kind: "conditionFailed", modRevision: 1 }]);
    expect(results[1]).to.deep.equal(results[3]);
  });

  it("is remembered for at least ten minutes of cluster time, and then removed by later ones", () => {
    const rows = new Rows();
    rows.apply([keyed("old", putting("a"))]);
    rows.apply([keyed("new", putting("a"), { time: tenMinutes - 1 })]);
    expect(outcomes(rows, keyed("old", putting("a"), { time: tenMinutes - 1 }))).to.deep.equal([
      [1, { kind: "put", modRevision: 1 }],
    ]);
    rows.apply([keyed("newer", putting("a"), { time: tenMinutes })]);
    expect(recordCount(rows)).to.equal(2);
    expect(outcomes(rows, keyed("old", putting("a"), { time: tenMinutes }))).to.deep.equal([
      [4, { kind: "put", modRevision: 4 }],
    ]);
  });

  it("is rejected when the table is full, and evicts no other record early", () => {
    const rows = new Rows({ ...machineLimits, idempotencyBytesMax: 300 });
    let accepted = 0;
    for (let number = 0; number < 10; number++) {
      const [outcome] = outcomes(rows, keyed(`k${number}`, putting("a")));
      if (JSON.stringify(outcome).includes("sessionsFull")) break;
      accepted++;
    }
    expect(accepted).to.be.within(2, 6);
    expect(rows.meta.revision).to.equal(accepted);
    expect(recordCount(rows)).to.equal(accepted);
    expect(outcomes(rows, keyed("k0", putting("a")))).to.deep.equal([[1, { kind: "put", modRevision: 1 }]]);
    expect(outcomes(rows, put("a", "unkeyed"))).to.deep.equal([
      [accepted + 1, { kind: "put", modRevision: accepted + 1 }],
    ]);
    const later = outcomes(rows, keyed("later", putting("a"), { time: tenMinutes }));
    expect(later).to.deep.equal([[accepted + 2, { kind: "put", modRevision: accepted + 2 }]]);
  });

  it("counts the bytes of its rows exactly", () => {
    const rows = new Rows();
    for (let number = 0; number < 30; number++)
      rows.apply([keyed(`key ${number}`, putting("a"), { time: number * 100_000 })]);
    const stored = [...rows.rows.values()]
      .filter(({ key }) => key[0] === rowPrefixes.idempotency || key[0] === rowPrefixes.idempotencyQueue)
      .reduce((total, { key, value }) => total + key.byteLength + value.byteLength, 0);
    expect(rows.meta.idempotencyBytes).to.equal(stored);
    expect(recordCount(rows)).to.be.within(6, 8);
  });

  it("is remembered without its transaction's results if these are large", () => {
    const rows = new Rows();
    const transaction = { compares: [], success: [{ kind: "get", key: bytes("large") }], failure: [] } as const;
    const read = keyed("k", { kind: "txn", transaction });
    const [, first, second] = outcomes(rows, put("large", "x".repeat(5000)), read, read);
    expect(JSON.stringify(first)).to.contain("xxxx");
    expect(second).to.deep.equal([1, { kind: "txn", succeeded: true, results: null }]);
  });

  it("never gets its result from a damaged row", () => {
    const rows = new Rows();
    rows.apply([keyed("k", putting("a"))]);
    for (const { key, value } of rows.rows.values())
      if (key[0] === rowPrefixes.idempotency) value[value.byteLength - 1] = 0xff;
    expect(() => rows.apply([keyed("k", putting("a"))])).to.throw(RecordFormatError);
  });
});
