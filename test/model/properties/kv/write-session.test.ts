import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import type { Operation, SessionPosition } from "../../../../src/kv/command.ts";
import { type MachineLimits, machineLimits, sessionNumberMax, sessionNumbersMax } from "../../../../src/kv/limits.ts";
import type { MachineEntry } from "../../../../src/kv/machine/machine.ts";
import { rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { RecordFormatError } from "../../../../src/kv/rows/record.ts";
import { Model } from "../../../unit/kv/model.ts";
import { plain } from "../../../unit/kv/plain.ts";
import { bytes, command, origin, put, Rows } from "../../../unit/kv/support.ts";

const tenMinutes = 600_000;
let sequence = 0;

function idOf(session: number): Uint8Array {
  return bytes(`session ${String(session).padStart(8, "0")}`);
}

function opening(session: number, time = 0): MachineEntry {
  return command({ kind: "sessionOpen", sessionId: idOf(session) }, time);
}

function putting(key: string, value = "1"): Operation {
  return { kind: "put", key: bytes(key), value: bytes(value), leaseId: 0, condition: { kind: "none" } };
}

interface Write {
  readonly session?: number;
  readonly time?: number;
  readonly hash?: number;
  readonly operation?: Operation;
}

function numbered({ number, awaited }: SessionPosition, write: Write = {}): MachineEntry {
  const { session = 1, time = 0, hash = 1, operation = putting("a", `${session}/${number}`) } = write;
  const requestHash = new Uint8Array(16).fill(hash);
  const idempotency = { key: idOf(session), requestHash, position: { number, awaited } };
  return { kind: "command", term: 1, time, command: { origin, sequence: ++sequence, idempotency, operation } };
}

function outcomes(rows: Rows, ...entries: MachineEntry[]): unknown[] {
  return rows.apply(entries).results.map(({ revision, result }) => [revision, plain(result)]);
}

function kinds(rows: Rows, ...entries: MachineEntry[]): string[] {
  return rows.apply(entries).results.map(({ result }) => result.kind);
}

function rowsOf(rows: Rows, prefix: number): { key: Uint8Array; value: Uint8Array }[] {
  return [...rows.rows.values()].filter(({ key }) => key[0] === prefix);
}

/** The bytes of all write session rows except the counter row, and the value of that counter. */
function counted(rows: Rows): { stored: number; counter: number } {
  const prefixes = [rowPrefixes.writeSession, rowPrefixes.writeOutcome, rowPrefixes.writeSessionQueue];
  const stored = prefixes
    .flatMap((prefix) => rowsOf(rows, prefix))
    .reduce((total, { key, value }) => total + key.byteLength + value.byteLength, 0);
  const [row] = rowsOf(rows, rowPrefixes.writeSessionCounters);
  return { stored, counter: Number(Buffer.from(row?.value ?? new Uint8Array(29)).readBigUInt64BE(21)) };
}

describe("a write in a session", () => {
  it("is executed once, and a retry gets the first result, whatever has happened since", () => {
    const rows = new Rows();
    const first = numbered({ number: 1, awaited: 1 });
    expect(outcomes(rows, opening(1), first, put("a", "other"), first)).to.deep.equal([
      [0, { kind: "sessionOpened", sessionId: "session 00000001" }],
      [1, { kind: "put", modRevision: 1 }],
      [2, { kind: "put", modRevision: 2 }],
      [1, { kind: "put", modRevision: 1 }],
    ]);
  });

  it("is executed in any order of arrival, even after higher numbers", () => {
    const rows = new Rows();
    const writes = [3, 1, 4, 2].map((number) => numbered({ number, awaited: 1 }));
    expect(kinds(rows, opening(1), ...writes)).to.deep.equal(["sessionOpened", "put", "put", "put", "put"]);
    const revisions = outcomes(rows, ...writes).map((outcome) => (outcome as [number])[0]);
    expect(revisions).to.deep.equal([1, 2, 3, 4]);
    expect(rows.meta.revision).to.equal(4);
  });

  it("is rejected below the lowest awaited number, even if it was never executed", () => {
    const rows = new Rows();
    rows.apply([opening(1), numbered({ number: 1, awaited: 1 }), numbered({ number: 5, awaited: 4 })]);
    for (const number of [1, 2, 3])
      expect(kinds(rows, numbered({ number, awaited: 1 }))).to.deep.equal(["sessionForgotten"]);
    expect(kinds(rows, numbered({ number: 4, awaited: 1 }))).to.deep.equal(["put"]);
    expect(rows.meta.revision).to.equal(3);
  });

  it("is rejected in a session that was never opened or has expired", () => {
    const rows = new Rows();
    expect(kinds(rows, numbered({ number: 1, awaited: 1 }))).to.deep.equal(["sessionForgotten"]);
    rows.apply([opening(1), numbered({ number: 1, awaited: 1 }), opening(2, tenMinutes)]);
    expect(kinds(rows, numbered({ number: 1, awaited: 1 }, { time: tenMinutes }))).to.deep.equal(["sessionForgotten"]);
    expect(rows.meta.revision).to.equal(1);
  });

  it("is rejected if its number was used for another request", () => {
    const rows = new Rows();
    rows.apply([opening(1), numbered({ number: 1, awaited: 1 })]);
    expect(kinds(rows, numbered({ number: 1, awaited: 1 }, { hash: 2 }))).to.deep.equal(["idempotencyMismatch"]);
  });

  it("keeps its session from expiring", () => {
    const rows = new Rows();
    rows.apply([opening(1), numbered({ number: 1, awaited: 1 }, { time: tenMinutes - 1 }), opening(2, tenMinutes)]);
    const next = numbered({ number: 2, awaited: 2 }, { time: 2 * tenMinutes - 2 });
    expect(kinds(rows, opening(3, 2 * tenMinutes - 2), next)).to.deep.equal(["sessionOpened", "put"]);
  });

  it("is remembered without its transaction's results if its session holds too much", () => {
    const rows = new Rows({ ...machineLimits, windowBytesMax: 3000 });
    const transaction = { compares: [], success: [{ kind: "get", key: bytes("large") }], failure: [] } as const;
    const reads = [1, 2].map((number) => numbered({ number, awaited: 1 }, { operation: { kind: "txn", transaction } }));
    rows.apply([opening(1), put("large", "x".repeat(2000)), ...reads]);
    const [one, other] = outcomes(rows, ...reads);
    expect(JSON.stringify(one)).to.contain("xxxx");
    expect(other).to.deep.equal([1, { kind: "txn", succeeded: true, results: null }]);
  });

  it("keeps the results of small transactions, however much its session holds", () => {
    const rows = new Rows({ ...machineLimits, windowBytesMax: 100 });
    const transaction = { compares: [], success: [putting("a")], failure: [] } as never;
    const writes = [1, 2, 3].map((number) =>
      numbered({ number, awaited: 1 }, { operation: { kind: "txn", transaction } }),
    );
    const first = outcomes(rows, opening(1), ...writes).slice(1);
    expect(JSON.stringify(first)).to.contain('"modRevision":3');
    expect(outcomes(rows, ...writes)).to.deep.equal(first);
  });

  it("can have the highest possible number, and its session still works", () => {
    const rows = new Rows();
    const highest = numbered({ number: sessionNumberMax, awaited: sessionNumberMax });
    expect(kinds(rows, opening(1), highest)).to.deep.equal(["sessionOpened", "put"]);
    expect(outcomes(rows, highest)).to.deep.equal([[1, { kind: "put", modRevision: 1 }]]);
    expect(kinds(rows, opening(2, tenMinutes))).to.deep.equal(["sessionOpened"]);
  });

  it("never gets its result from a damaged row", () => {
    const rows = new Rows();
    const write = numbered({ number: 1, awaited: 1 });
    rows.apply([opening(1), write]);
    for (const { value } of rowsOf(rows, rowPrefixes.writeOutcome)) value[value.byteLength - 1] = 0xff;
    expect(() => rows.apply([write])).to.throw(RecordFormatError);
  });
});

describe("the storage that write sessions use", () => {
  it("does not grow with the number of writes", () => {
    const rows = new Rows();
    rows.apply([opening(1)]);
    for (let number = 1; number <= 2000; number++)
      rows.apply([numbered({ number, awaited: Math.max(1, number - 9) }, { time: number })]);
    expect(rowsOf(rows, rowPrefixes.writeOutcome)).to.have.length(10);
    expect(counted(rows).counter).to.equal(counted(rows).stored);
    expect(rows.meta.idempotencyBytes).to.equal(0);
  });

  it("is freed when a session expires, however large its window was", () => {
    const rows = new Rows();
    rows.apply([opening(1), numbered({ number: sessionNumbersMax, awaited: 1 }), numbered({ number: 7, awaited: 1 })]);
    expect(counted(rows).stored).to.be.above(2 * (sessionNumbersMax - 2));
    rows.apply([opening(2, tenMinutes)]);
    expect(rowsOf(rows, rowPrefixes.writeSession)).to.have.length(1);
    expect(rowsOf(rows, rowPrefixes.writeOutcome)).to.have.length(0);
    expect(counted(rows).counter).to.equal(counted(rows).stored);
  });

  it("is limited: new sessions are rejected at half the limit and writes at the limit, until others expire", () => {
    const rows = new Rows({ ...machineLimits, writeSessionsBytesMax: 1000 });
    let opened = 0;
    while (kinds(rows, opening(opened + 1))[0] === "sessionOpened") opened++;
    expect(opened).to.be.within(4, 8);
    let written = 0;
    while (kinds(rows, numbered({ number: written + 1, awaited: 1 }))[0] === "put") written++;
    expect(written).to.be.within(4, 10);
    expect(counted(rows).stored).to.be.within(1000, 1100);
    expect(rows.meta.revision).to.equal(written);
    const moved = numbered({ number: written + 1, awaited: written + 1 });
    expect(kinds(rows, moved)).to.deep.equal(["put"]);
    expect(kinds(rows, opening(100, tenMinutes))).to.deep.equal(["sessionOpened"]);
    expect(counted(rows).counter).to.equal(counted(rows).stored);
  });
});

/** Writes of a few sessions: repeated, late, in any order, and with long idle periods. */
const histories = fc.array(
  fc.record({
    session: fc.integer({ min: 1, max: 7 }),
    opens: fc.integer({ min: 0, max: 5 }).map((drawn) => drawn === 0),
    ahead: fc.integer({ min: 0, max: 8 }),
    behind: fc.integer({ min: 0, max: 6 }),
    hash: fc.constantFrom(1, 1, 1, 1, 2),
    elapsed: fc.constantFrom(0, 1, 1000, 1000, 100_000, 300_000),
  }),
  { minLength: 20, maxLength: 200, size: "max" },
);

function replay(rows: Rows, model: Model, log: readonly MachineEntry[], batch: number): void {
  for (let at = 0; at < log.length; at += batch) {
    const entries = log.slice(at, at + batch);
    const expected = entries.map((entry) => model.apply(entry));
    const found = rows.apply(entries).results.map(({ result, revision }) => ({ result: plain(result), revision }));
    expect(found).to.deep.equal(expected);
  }
}

describe("write sessions against a naive model", () => {
  it("give every write the model's result, and store what the model stores", async () => {
    const limits: MachineLimits = machineLimits;
    await fc.assert(
      fc.property(histories, fc.integer({ min: 1, max: 9 }), (steps, batch) => {
        const [rows, model, tops] = [new Rows(limits), new Model(limits), new Map<number, number>()];
        let time = 0;
        const log = steps.map(({ session, opens, ahead, behind, hash, elapsed }) => {
          time += elapsed;
          if (opens) return opening(session, time);
          const top = tops.get(session) ?? 1;
          const awaited = Math.max(1, top - behind);
          tops.set(session, Math.max(top, awaited + Math.floor(ahead / 2)));
          return numbered({ number: awaited + ahead, awaited }, { session, time, hash });
        });
        replay(rows, model, log, batch);
        const { sessions } = model.writeSessions;
        const kept = [...sessions.values()].reduce((total, { outcomes: each }) => total + each.size, 0);
        expect(rowsOf(rows, rowPrefixes.writeSession)).to.have.length(sessions.size);
        expect(rowsOf(rows, rowPrefixes.writeSessionQueue)).to.have.length(sessions.size);
        expect(rowsOf(rows, rowPrefixes.writeOutcome)).to.have.length(kept);
        expect(counted(rows).counter).to.equal(counted(rows).stored);
      }),
      { numRuns: 300 },
    );
  });
});
