import { crc32 } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import type { Condition } from "../../../../src/kv/command.ts";
import {
  applyBatch,
  decodeConfigurationRow,
  isStateHashDue,
  type StateHashCheckpoint,
  stateHashPeriodMs,
} from "../../../../src/kv/machine/machine.ts";
import { planCompaction, planTrim } from "../../../../src/kv/machine/trim.ts";
import type { Result } from "../../../../src/kv/result.ts";
import { batchKey, configurationKey, currentKey, metaKey } from "../../../../src/kv/rows/keys.ts";
import { batchRowsKept, decodeMeta, emptyMeta } from "../../../../src/kv/rows/meta.ts";
import { ReadAhead } from "../../../../src/kv/rows/read-ahead.ts";
import { RecordFormatError } from "../../../../src/kv/rows/record.ts";
import { batchSizes, entries } from "../commands.ts";
import { bytes, command, compact, del, options, origin, put, putAll, Rows, runToCompletion, text } from "../support.ts";

function record(rows: Rows, key: string): unknown {
  const found = rows.current().get(key);
  if (found?.kind !== "value") return found;
  const { createRevision, modRevision, version, leaseId, value } = found;
  return { createRevision, modRevision, version, leaseId, value: text(value) };
}

function resultsOf(rows: Rows, ...entries: Parameters<Rows["apply"]>[0]): Result[] {
  return rows.apply(entries).results.map(({ result }) => result);
}

describe("the state machine", () => {
  it("counts revisions and versions as keys are put, deleted and put again", () => {
    const rows = new Rows();
    rows.apply([put("a", "1"), put("b", "2"), put("a", "3")]);
    expect(record(rows, "a")).to.deep.equal({
      createRevision: 1,
      modRevision: 3,
      version: 2,
      leaseId: 0,
      value: "3",
    });
    rows.apply([del("a")]);
    expect(record(rows, "a")).to.deep.equal({ kind: "deleted", modRevision: 4 });
    rows.apply([put("a", "")]);
    expect(record(rows, "a")).to.deep.equal({ createRevision: 5, modRevision: 5, version: 1, leaseId: 0, value: "" });
    expect(rows.meta.revision).to.equal(5);
  });

  it("puts many keys in one revision", () => {
    const rows = new Rows();
    expect(resultsOf(rows, put("a", "0"), putAll({ a: "1", b: "2", c: "3" }))).to.deep.equal([
      { kind: "put", modRevision: 1 },
      { kind: "putAll" },
    ]);
    expect([...rows.current().values()].map(({ modRevision }) => modRevision)).to.deep.equal([2, 2, 2]);
    expect(rows.meta.revision).to.equal(2);
    expect(rows.history().flatMap(({ changes }) => changes.map((change) => change.ordinal))).to.deep.equal([
      0, 0, 1, 2,
    ]);
  });

  it("uses no revision to delete a missing key", () => {
    const rows = new Rows();
    expect(resultsOf(rows, del("a"), put("a", "1"), del("a"), del("a"))).to.deep.equal([
      { kind: "deleted", deleted: 0 },
      { kind: "put", modRevision: 1 },
      { kind: "deleted", deleted: 1 },
      { kind: "deleted", deleted: 0 },
    ]);
    expect(rows.meta.revision).to.equal(2);
  });

  const conditions: readonly (readonly [Condition, "there" | "missing", boolean])[] = [
    [{ kind: "none" }, "there", true],
    [{ kind: "none" }, "missing", true],
    [{ kind: "present" }, "there", true],
    [{ kind: "present" }, "missing", false],
    [{ kind: "absent" }, "there", false],
    [{ kind: "absent" }, "missing", true],
    [{ kind: "modRevision", revision: 1 }, "there", true],
    [{ kind: "modRevision", revision: 2 }, "there", false],
    [{ kind: "modRevision", revision: 1 }, "missing", false],
    [{ kind: "modRevision", revision: 0 }, "missing", false],
  ];
  for (const [condition, key, holds] of conditions)
    for (const operation of ["put", "delete"] as const)
      it(`${operation}: ${JSON.stringify(condition)} ${holds ? "holds" : "fails"} when the key is ${key}`, () => {
        const rows = new Rows();
        rows.apply([put("there", "1"), put("gone", "2"), del("gone")]);
        const before = { ...rows.meta };
        const entry = operation === "put" ? put(key, "3", condition) : del(key, condition);
        const [result] = resultsOf(rows, entry);
        expect(result?.kind === "conditionFailed").to.equal(!holds);
        if (holds) return;
        expect(result).to.deep.equal({ kind: "conditionFailed", modRevision: key === "there" ? 1 : 0 });
        expect(rows.meta.revision).to.equal(before.revision);
        expect(rows.meta.stateHash).to.equal(before.stateHash);
        expect(rows.meta.historyBytes).to.equal(before.historyBytes);
      });

  it("treats a deleted key as absent", () => {
    const rows = new Rows();
    rows.apply([put("a", "1"), del("a")]);
    expect(resultsOf(rows, put("a", "2", { kind: "present" }), put("a", "2", { kind: "absent" }))).to.deep.equal([
      { kind: "conditionFailed", modRevision: 0 },
      { kind: "put", modRevision: 3 },
    ]);
  });

  it("lets each command of a batch see the earlier ones", () => {
    const rows = new Rows();
    const results = resultsOf(
      rows,
      put("a", "1", { kind: "absent" }),
      put("a", "2", { kind: "absent" }),
      put("a", "3", { kind: "modRevision", revision: 1 }),
      del("a", { kind: "modRevision", revision: 2 }),
    );
    expect(results.map(({ kind }) => kind)).to.deep.equal(["put", "conditionFailed", "put", "deleted"]);
  });

  it("returns results only for the commands of its own process, in order", () => {
    const rows = new Rows();
    const own = put("a", "1");
    const foreign = command({ kind: "delete", key: bytes("a"), condition: { kind: "none" } });
    if (foreign.kind !== "command" || own.kind !== "command") throw new Error("both are commands");
    const { results } = rows.apply([
      own,
      { ...foreign, command: { ...foreign.command, origin: origin + 1 } },
      put("b", "2"),
    ]);
    expect(results.map(({ revision }) => revision)).to.deep.equal([1, 3]);
    expect(results[0]?.sequence).to.equal(own.command.sequence);
  });

  it("moves only the applied index for an entry without a command, and keeps the configuration", () => {
    const rows = new Rows();
    const configuration = bytes("who counts");
    rows.apply([
      { kind: "noop", term: 2, time: 10 },
      { kind: "configuration", term: 3, time: 20, configuration },
    ]);
    const { appliedIndex, appliedTerm, time, revision, stateHash } = rows.meta;
    expect({ appliedIndex, appliedTerm, time, revision, stateHash }).to.deep.equal({
      appliedIndex: 2,
      appliedTerm: 3,
      time: 20,
      revision: 0,
      stateHash: 0,
    });
    expect(decodeConfigurationRow(rows.get(configurationKey) ?? bytes(""), crc32)).to.deep.equal(configuration);
    expect(() => decodeConfigurationRow(bytes("xx"), crc32)).to.throw(RecordFormatError);
  });

  it("writes its position and batch number with every batch, and deletes old batch numbers", () => {
    const rows = new Rows();
    const before = { ...emptyMeta, batch: batchRowsKept + 4 };
    const readAhead = new ReadAhead();
    const batch = runToCompletion(applyBatch(before, rows, [put("a", "1")], { ...options(), readAhead, trim: null }));
    rows.write(batch.rows);
    expect(decodeMeta(rows.get(metaKey) ?? bytes(""), crc32)).to.deep.equal(batch.meta);
    expect(rows.get(batchKey(batchRowsKept + 5))).to.not.equal(undefined);
    const deleted = [...batch.rows].filter(({ value }) => value === null).map(({ key }) => [...key]);
    expect(deleted).to.deep.equal([[...batchKey(5)]]);
  });

  it("fails on a damaged record", () => {
    const rows = new Rows();
    rows.apply([put("a", "1")]);
    const row = rows.get(currentKey(bytes("a")));
    if (row === undefined) throw new Error("the key is there");
    row[row.byteLength - 1] = 0xff;
    expect(() => rows.apply([put("a", "2")])).to.throw(RecordFormatError);
  });
});

describe("the history limits", () => {
  const limits = { bytesMax: Number.MAX_SAFE_INTEGER, ageMax: 1000, revisionsMin: 2 };

  function plan(rows: Rows, over: Partial<typeof limits>): number | null {
    return planCompaction(rows.meta, rows.historyRows(), { ...limits, ...over }, crc32);
  }

  it("request a compaction up to the oldest chunk that fits", () => {
    const rows = new Rows();
    for (const entry of [put("a", "1"), put("b", "1"), del("a"), del("b"), put("b", "2")]) rows.apply([entry]);
    const sizes = rows.historyRows().map(({ value }) => value.byteLength);
    const kept = (sizes[3] ?? 0) + (sizes[4] ?? 0);
    expect(plan(rows, { bytesMax: Math.ceil((kept * 32) / 31) })).to.equal(3);
    expect(plan(rows, { bytesMax: 0 })).to.equal(5);
  });

  it("request a compaction of history above the maximum age, except the newest revisions", () => {
    const rows = new Rows();
    for (const time of [0, 500, 2000, 2100, 2200]) rows.apply([put("a", "1", { kind: "none" }, time)]);
    expect(plan(rows, {})).to.equal(2);
    expect(plan(rows, { revisionsMin: 4 })).to.equal(1);
    expect(plan(rows, { revisionsMin: 5 })).to.equal(null);
  });
});

describe("compaction", () => {
  const limits = { bytesMax: Number.MAX_SAFE_INTEGER, ageMax: Number.MAX_SAFE_INTEGER, revisionsMin: 0 };

  it("drops the chunks below it, and the tombstones of keys deleted in them", () => {
    const rows = new Rows();
    for (const entry of [put("a", "1"), put("b", "1"), del("a"), del("b"), put("b", "2")]) rows.apply([entry]);
    const kept = rows
      .historyRows()
      .slice(3)
      .reduce((total, { value }) => total + value.byteLength, 0);
    rows.apply([compact(4)]);
    const { trim, oldest } = planTrim(rows.meta, rows.historyRows(), limits, crc32);
    expect(trim?.historyFrom).to.equal(3);
    expect(trim?.deletions.map(({ revision }) => revision)).to.deep.equal([3]);
    expect(oldest?.lastRevision).to.equal(4);
    const { stateHash } = rows.meta;
    rows.apply([], trim);
    expect(rows.meta.historyBytes).to.equal(kept);
    expect(rows.meta).to.include({ historyFrom: 3, compactedRevision: 4, stateHash });
    expect([...rows.current().keys()]).to.deep.equal(["b"]);
    expect(rows.history().flatMap(({ changes }) => changes.map(({ revision }) => revision))).to.deep.equal([4, 5]);
    expect(planTrim(rows.meta, rows.historyRows(), limits, crc32).trim).to.equal(null);
  });

  it("keeps a deleted key that was put again, even in the batch that trims", () => {
    const rows = new Rows();
    for (const entry of [put("a", "1"), del("a"), put("b", "1"), compact(3)]) rows.apply([entry]);
    const { trim } = planTrim(rows.meta, rows.historyRows(), limits, crc32);
    expect(trim?.deletions).to.have.length(1);
    rows.apply([put("a", "2")], trim);
    expect(record(rows, "a")).to.include({ createRevision: 4, value: "2" });
  });

  it("uses no revision, and rejects a revision that is compacted, 0, or in the future", () => {
    const rows = new Rows();
    const results = resultsOf(
      rows,
      put("a", "1"),
      put("a", "2"),
      compact(2),
      compact(2),
      compact(1),
      compact(0),
      compact(3),
    );
    expect(results.slice(2)).to.deep.equal([
      { kind: "compacted", compactedRevision: 2 },
      { kind: "alreadyCompacted", compactedRevision: 2 },
      { kind: "alreadyCompacted", compactedRevision: 2 },
      { kind: "wrongRevision", revision: 2 },
      { kind: "wrongRevision", revision: 2 },
    ]);
    expect(rows.meta).to.include({ revision: 2, compactedRevision: 2 });
  });
});

const unconditional = { kind: "none" } as const;

describe("state hash checkpoints", () => {
  it("are taken after the first entry in each period of cluster time", () => {
    const stamps = [
      0,
      5,
      stateHashPeriodMs - 1,
      stateHashPeriodMs,
      stateHashPeriodMs,
      3.5 * stateHashPeriodMs,
      3.9 * stateHashPeriodMs,
    ];
    const marked = stamps.map((time, at) => isStateHashDue(stamps[at - 1] ?? 0, time));
    expect(marked).to.deep.equal([false, false, false, true, false, true, false]);
  });

  it("describe the state right after their entry, whatever follows it in the batch", () => {
    const log = [
      put("a", "1"),
      put("b", "2", unconditional, stateHashPeriodMs),
      put("a", "3", unconditional, stateHashPeriodMs),
    ];
    const upTo = new Rows();
    upTo.apply(log.slice(0, 2));
    const { checkpoints } = new Rows().apply(log);
    expect(checkpoints).to.deep.equal([{ index: 2, revision: 2, stateHash: upTo.meta.stateHash }]);
  });

  it("are the same however the log is split into batches", async () => {
    await fc.assert(
      fc.property(entries, batchSizes, fc.integer({ min: 1, max: stateHashPeriodMs }), (log, sizes, stepMs) => {
        // Time advances by one step per entry, so that periods end at every position.
        const stamped = log.map((entry, at) => ({ ...entry, time: at * stepMs }));
        const marksOf = (cut: readonly number[]): StateHashCheckpoint[] => {
          const [rows, marks]: [Rows, StateHashCheckpoint[]] = [new Rows(), []];
          for (let at = 0, step = 0; at < stamped.length; step++) {
            const size = cut[step % cut.length] ?? 1;
            marks.push(...rows.apply(stamped.slice(at, at + size)).checkpoints);
            at += size;
          }
          return marks;
        };
        const marks = marksOf([1]);
        expect(marksOf(sizes)).to.deep.equal(marks);
        const periods = new Set(stamped.map(({ time }) => Math.floor(time / stateHashPeriodMs)));
        expect(marks.length).to.equal(Math.max(0, periods.size - 1));
      }),
      { numRuns: 100 },
    );
  });

  it("continue after a restart, because the state stores the time of its last entry", () => {
    const rows = new Rows();
    expect(rows.apply([put("a", "1", unconditional, stateHashPeriodMs)]).checkpoints).to.have.length(1);
    expect(rows.meta.time).to.equal(stateHashPeriodMs);
    expect(rows.apply([put("a", "2", unconditional, 2 * stateHashPeriodMs - 1)]).checkpoints).to.deep.equal([]);
    expect(emptyMeta.time).to.equal(0);
  });
});
