import { crc32 } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import { machineLimits } from "../../../../src/kv/limits.ts";
import { decodeLease } from "../../../../src/kv/machine/lease.ts";
import type { MachineEntry } from "../../../../src/kv/machine/machine.ts";
import { planTrim } from "../../../../src/kv/machine/trim.ts";
import { readMetadata } from "../../../../src/kv/metadata.ts";
import { resultFromWire, resultToWire } from "../../../../src/kv/result.ts";
import { summarizeChunk } from "../../../../src/kv/rows/history.ts";
import { dueOfKey, keyOfAttachment, numberOfKey, rangeOf, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { decodeCommand, encodeCommand } from "../../../../src/storage/format/command.ts";
import { authorizeNaively, batchSizes, entries } from "../../../unit/kv/commands.ts";
import { latin1Of, Model } from "../../../unit/kv/model.ts";
import { modelRecord, plain } from "../../../unit/kv/plain.ts";
import { Rows } from "../../../unit/kv/support.ts";

interface Outcome {
  readonly sequence: number;
  readonly result: unknown;
  readonly revision: number;
}

function applyInBatches(rows: Rows, log: readonly MachineEntry[], sizes: readonly number[]): Outcome[] {
  const outcomes: Outcome[] = [];
  for (let at = 0, step = 0; at < log.length; step++) {
    const size = sizes[step % sizes.length] ?? 1;
    const { results } = rows.apply(log.slice(at, at + size));
    for (const { sequence, revision, result } of results) outcomes.push({ sequence, revision, result: plain(result) });
    at += size;
  }
  return outcomes;
}

function applyToModel(model: Model, log: readonly MachineEntry[]): Outcome[] {
  return log.flatMap((entry): Outcome[] => {
    const outcome = model.apply(entry);
    if (outcome === null || entry.kind !== "command") return [];
    return [{ sequence: entry.command.sequence, ...outcome }];
  });
}

/** The rows that are identical on every node, by key name: all except history and its index, numbered rows and meta. */
function replicatedRows(rows: Rows): unknown {
  const local: readonly (number | undefined)[] = [
    rowPrefixes.history,
    rowPrefixes.historyIndex,
    rowPrefixes.batch,
    rowPrefixes.meta,
  ];
  return [...rows.rows.entries()]
    .filter(([, { key }]) => !local.includes(key[0]))
    .map(([name, { value }]) => [name, latin1Of(value)])
    .sort(([one], [other]) => ((one ?? "") < (other ?? "") ? -1 : 1));
}

describe("the state machine against a naive model", () => {
  it("gives every command the model's result, and holds the same keys, leases and limits", async () => {
    await fc.assert(
      fc.property(entries, batchSizes, (log, sizes) => {
        const rows = new Rows();
        const model = new Model();
        model.authorize = authorizeNaively;
        expect(applyInBatches(rows, log, sizes)).to.deep.equal(applyToModel(model, log));
        const { revision, compactedRevision, termStartTime, appliedIndex, leases } = rows.meta;
        expect({ revision, compactedRevision, appliedIndex }).to.deep.equal({
          revision: model.revision,
          compactedRevision: model.compactedRevision,
          appliedIndex: log.length,
        });
        if (log.length > 0) expect(termStartTime).to.equal(model.termStartTime);
        const current = [...rows.scan({ from: Uint8Array.of(0x6b), to: Uint8Array.of(0x6c), order: "asc" })];
        expect(current.length).to.be.at.least(model.records.size);
        for (const [key, record] of rows.currentByLatin1())
          expect(modelRecord(record)).to.deep.equal(model.records.get(key) ?? null);
        expect(leases).to.equal(model.leases.size);
        expectLeases(rows, model);
        const settings = readMetadata(rows, crc32).map(({ space, name, value, index }) => {
          return [`${space} ${latin1Of(name)}`, { value: latin1Of(value), index }] as const;
        });
        expect(new Map(settings)).to.deep.equal(model.metadata);
        expect(rows.meta.idempotencyEnd - rows.meta.idempotencyFrom).to.equal(model.sessions.size);
      }),
      { numRuns: 400 },
    );
  });

  it("has a history whose changes turn each state into the next", async () => {
    await fc.assert(
      fc.property(entries, batchSizes, (log, sizes) => {
        const rows = new Rows();
        const model = new Model();
        model.authorize = authorizeNaively;
        applyInBatches(rows, log, sizes);
        applyToModel(model, log);
        const changes = rows
          .history()
          .flatMap((chunk) => chunk.changes)
          .map(({ revision, ordinal, key, after, before }) => {
            const [record, previous] = [modelRecord(after), modelRecord(before)];
            return { revision, ordinal, key: latin1Of(key), record, previous };
          });
        expect(changes).to.deep.equal(model.changes);
      }),
      { numRuns: 200 },
    );
  });
});

/** Checks each lease with its keys, and the row with its due time. */
function expectLeases(rows: Rows, model: Model): void {
  const found = new Map<number, unknown>();
  const due: unknown[] = [];
  const attached: string[] = [];
  for (const { key, value } of rows.rows.values()) {
    if (key[0] === rowPrefixes.lease) {
      const { ttlMs, implicit, renewedTime, renewal, keys } = decodeLease(key, value, crc32);
      found.set(numberOfKey(key), { ttlMs, implicit, renewedTime, renewal, keys });
    }
    if (key[0] === rowPrefixes.due) due.push(dueOfKey(key));
    if (key[0] === rowPrefixes.attachment) attached.push(`${numberOfKey(key)} ${latin1Of(keyOfAttachment(key))}`);
  }
  const held = [...model.records].filter(([, { leaseId }]) => leaseId !== 0);
  expect(attached.sort()).to.deep.equal(held.map(([key, { leaseId }]) => `${leaseId} ${key}`).sort());
  const expected = [...model.leases].map(([id, lease]): [number, unknown] => [
    id,
    { ...lease, keys: held.filter(([, { leaseId }]) => leaseId === id).length },
  ]);
  expect(found).to.deep.equal(new Map(expected));
  const times = [...model.leases].map(([leaseId, { renewedTime, ttlMs }]) => ({ time: renewedTime + ttlMs, leaseId }));
  expect(due).to.have.deep.members(times);
}

describe("determinism", () => {
  it("gives the same rows, results and hash however the log is split into batches", async () => {
    await fc.assert(
      fc.property(entries, batchSizes, (log, sizes) => {
        const [one, other] = [new Rows(), new Rows(machineLimits, 2)];
        expect(applyInBatches(one, log, [1])).to.deep.equal(applyInBatches(other, log, sizes));
        expect(replicatedRows(one)).to.deep.equal(replicatedRows(other));
        const { batch, historyBytes, historyFrom, ...replicated } = one.meta;
        expect(other.meta).to.include(replicated);
        expect([batch, historyBytes, historyFrom]).to.have.length(3);
      }),
      { numRuns: 200 },
    );
  });

  it("does not depend on batch limits or on trimmed history", async () => {
    const limits = { bytesMax: 500, ageMax: Number.MAX_SAFE_INTEGER, revisionsMin: 0 };
    await fc.assert(
      fc.property(entries, batchSizes, (log, sizes) => {
        const [one, other] = [new Rows(), new Rows()];
        const outcomes = applyInBatches(one, log, sizes);
        const trimmed = log.flatMap((entry) => {
          const { trim } = planTrim(other.meta, other.historyRows(), limits, crc32);
          return other.apply([entry], trim).results.map((each) => ({ ...each, result: plain(each.result) }));
        });
        expect(trimmed).to.deep.equal(outcomes);
        expect(other.meta.stateHash).to.equal(one.meta.stateHash);
        const chunks = other.historyRows().map(({ key, value }) => summarizeChunk(key, value, crc32));
        expect(other.meta.historyBytes).to.equal(chunks.reduce((total, { bytes }) => total + bytes, 0));
        const index = other.scan({ ...rangeOf(rowPrefixes.historyIndex), order: "asc" }).map(({ key }) => key);
        expect(index.map(latin1Of)).to.have.members(chunks.flatMap(({ indexKeys }) => indexKeys.map(latin1Of)));
        const remaining = other.history().flatMap(({ changes }) => changes);
        const all = one.history().flatMap(({ changes }) => changes);
        expect(remaining).to.deep.equal(all.slice(all.length - remaining.length));
      }),
      { numRuns: 200 },
    );
  });

  it("has a hash that is the sum over the current records", async () => {
    await fc.assert(
      fc.property(entries, (log) => {
        const rows = new Rows();
        rows.apply(log);
        let sum = 0;
        for (const [, record] of rows.currentByLatin1())
          if (record.kind === "value") sum = (sum + record.hash) % 2 ** 48;
        expect(rows.meta.stateHash).to.equal(sum);
      }),
      { numRuns: 100 },
    );
  });
});

describe("commands and results", () => {
  it("survive a round trip through the wire format", async () => {
    await fc.assert(
      fc.property(entries, (log) => {
        const rows = new Rows();
        for (const entry of log) {
          if (entry.kind !== "command") continue;
          const back = decodeCommand(encodeCommand(entry.command));
          expect(plain(back)).to.deep.equal(plain(entry.command));
        }
        for (const { result } of rows.apply(log).results) {
          const wire = decode(encode(resultToWire(result))) as unknown[];
          expect(plain(resultFromWire(wire))).to.deep.equal(plain(result));
        }
      }),
      { numRuns: 200 },
    );
  });
});
