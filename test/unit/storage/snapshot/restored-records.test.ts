import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import { laterBackupChunks } from "../../../../src/cluster/offline/later-backup.ts";
import { fillFromBackup } from "../../../../src/cluster/offline/restore.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { machineLimits } from "../../../../src/kv/limits.ts";
import { measureRecord, rowsOfRecord } from "../../../../src/kv/machine/idempotency.ts";
import { type Result, resultFromWire, resultToWire } from "../../../../src/kv/result.ts";
import { readBackup } from "../../../../src/storage/backup/backup-file.ts";
import { BackupEncoder, encodeBlock } from "../../../../src/storage/backup/chunks.ts";
import { blockHeadBytes, blockKinds } from "../../../../src/storage/backup/format.ts";
import {
  decodeIdempotency,
  encodeIdempotency,
  savedRecordBytesMax,
} from "../../../../src/storage/backup/idempotency.ts";
import { resolveLayout } from "../../../../src/storage/directory/data-directory.ts";
import { scanBackup } from "../../../../src/storage/snapshot/backup-state.ts";
import { restoredResult } from "../../../../src/storage/snapshot/restored-result.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { type Applied, MemoryView } from "../../../support/server/memory-view.ts";
import { failureOf } from "../../../support/until.ts";
import { clusterId, Files } from "../backup/chains.ts";
import { bytes, cleansUp } from "../state/support.ts";

const minute = 60_000;
const requestHash = new Uint8Array(16);
const credit: Operation = {
  kind: "increment",
  key: bytes("balance"),
  by: 100,
  leaseId: 0,
  condition: { kind: "none" },
};
const header = { clusterId, revision: 1, time: "", appliedIndex: 1 };

function apply(state: MemoryView, operation: Operation, key?: string, hash = requestHash): Applied {
  const idempotency = key === undefined ? {} : { idempotency: { key: bytes(key), requestHash: hash } };
  return state.apply({ origin: 1, sequence: 1, operation, ...idempotency });
}

function setToken(state: MemoryView, name: string, document: string): void {
  apply(state, { kind: "metadata", space: "tokens", name: bytes(name), value: bytes(document), expected: "any" });
}

async function restore(path: string): Promise<MemoryView> {
  const directory = await resolveLayout(temporaryDirectory(), null);
  const identity = { nodeId: "a", clusterId: "d".repeat(32), incarnation: "a", begin: { kind: "bootstrap" } } as const;
  await fillFromBackup(directory, await scanBackup(path, true, () => undefined), identity);
  const [name = ""] = await readdir(directory.snapshotDirectory);
  const state = new MemoryView();
  await state.install(join(directory.snapshotDirectory, name));
  return state;
}

async function keysIn(path: string): Promise<string[] | undefined> {
  const { idempotency = [] } = await readBackup(path, () => undefined);
  return decodeIdempotency(idempotency)?.records.map(({ key }) => Buffer.from(key).toString());
}

describe("the idempotency records of a backup", () => {
  cleansUp();
  let old: MemoryView;
  let files: Files;
  const save = async (state = old): Promise<string> => (await files.backup(state.readView())).path;

  beforeEach(async () => {
    old = new MemoryView();
    files = new Files(temporaryDirectory());
  });

  it("give a repeat its outcome at the raised revision, also after a second restore", async () => {
    apply(old, credit, "first");
    apply(old, credit, "second");
    const once = await restore(await save());
    for (const state of [once, await restore(await save(once))]) {
      const revision = state.revision();
      const result = { kind: "incremented", value: 100 };
      expect(apply(state, credit, "first")).to.deep.include({ revision: revision - 1, result });
      expect(apply(state, credit, "second", new Uint8Array(16).fill(1)).result.kind).to.equal("idempotencyMismatch");
      expect(state.revision()).to.equal(revision);
    }
  });

  it("keep their age, and free their capacity when they expire", async () => {
    for (const key of ["expired", "old", "young"]) {
      old.timeMs += 6 * minute;
      apply(old, credit, key);
    }
    const path = await save();
    expect(await keysIn(path)).to.eql(["young", "old"]);
    const state = await restore(path);
    const bytesOfBoth = (await scanBackup(path, true, () => undefined)).meta.idempotencyBytes;
    state.limits = { ...machineLimits, idempotencyBytesMax: bytesOfBoth };
    state.timeMs += 4 * minute - 1;
    expect(apply(state, credit, "new").result.kind).to.equal("sessionsFull");
    state.timeMs += 1;
    expect(apply(state, credit, "new").result).to.eql({ kind: "incremented", value: 400 });
    expect(await keysIn(await save(state))).to.eql(["new", "young"]);
  });

  it("are the newest 4 MiB, and no older ones are read", async () => {
    const recordAt = (at: number) => {
      return { key: bytes(String(at).padStart(36)), requestHash, revision: 1, result: encode([3]), time: 0 };
    };
    let steps = 0;
    async function* endless() {
      for (; ; steps++) yield Array.from({ length: 256 }, (_, at) => recordAt(256 * steps + at));
    }
    const encoder = new BackupEncoder();
    const path = await files.write([encoder.head(header), encoder.end(await encodeIdempotency(endless(), [], 0))]);
    const size = rowsOfRecord(1, recordAt(0), crc32).reduce((sum, row) => sum + row.key.length + row.value.length, 0);
    expect(measureRecord(recordAt(0))).to.equal(size);
    const count = Math.floor(savedRecordBytesMax / size);
    expect((await keysIn(path))?.map(Number)).to.eql(Array.from({ length: count }, (_, at) => at));
    expect(steps).to.equal(Math.floor(count / 256));
    expect(apply(await restore(path), credit, "0".padStart(36)).result).to.eql({ kind: "putAll" });
  });

  it("survive a fold and a recovery, with the index of each token that has not been replaced", async () => {
    for (const name of ["kept", "replaced"]) setToken(old, name, "first secret");
    apply(old, credit, "in the base");
    const base = await files.backup(old.readView(), false);
    setToken(old, "replaced", "second secret");
    apply(old, credit, "in a change file");
    expect(await files.fold(base, [await files.changes(old.readView(), base)])).to.include({ kind: "folded" });
    const path = await files.write(
      laterBackupChunks({ path: files.output, term: 1, index: 5, includesTokens: true }, []),
    );
    expect(await keysIn(path)).to.eql(["in the base"]);
    const view = (await restore(path)).readView();
    expect(view.metadata().map(({ index }) => index)).to.eql([1, view.appliedIndex]);
  });

  it("are accompanied by the revoked ids in a fold", async () => {
    const encoder = new BackupEncoder();
    const head = encoder.head({ ...header, revision: 0, appliedIndex: 0 });
    const base = {
      path: await files.write([head, ...encoder.tail({ revoked: ["n4"] })]),
      clusterId,
      index: 0,
      revision: 0,
    };
    apply(old, credit);
    await files.fold(base, [await files.changes(old.readView(), base)]);
    expect((await readBackup(files.output, () => undefined)).revoked).to.eql(["n4"]);
  });

  it("make the backup invalid if they do not match their SHA-256, or name a key twice", async () => {
    const record = [bytes("key"), requestHash, 1, encode([3]), 0];
    const encoder = new BackupEncoder();
    const head = encoder.head(header);
    const twice = await files.write([head, encoder.end([encode([]), encode([record, record])])]);
    expect(String(await failureOf(restore(twice)))).to.include("its idempotency records are invalid");
    const end = decode((await readFile(twice)).subarray(head.length + blockHeadBytes)) as unknown[][];
    const altered = await files.write([head, encodeBlock(blockKinds.end, end.with(3, end[3]?.slice(0, -1) ?? []))]);
    expect(String(await failureOf(keysIn(altered)))).to.include("holds damaged idempotency records");
  });
});

describe("a restored result", () => {
  const restored = (wire: unknown[]): Result =>
    resultFromWire(decode(restoredResult(encode(wire), (revision) => revision + 100)) as unknown[]);
  const itemAt = (revision: number, leaseId = 0) => {
    const key = Uint8Array.of(1);
    return { key, value: key, createRevision: revision, modRevision: revision + 1, version: 2, leaseId };
  };
  const transactionAt = (revision: number, [put, get, range]: readonly number[] = []): Result => ({
    kind: "txn",
    succeeded: true,
    results: [
      { kind: "put", modRevision: revision, leaseId: put ?? 0 },
      { kind: "get", item: itemAt(revision, get) },
      { kind: "txn", succeeded: false, results: [{ kind: "range", items: [itemAt(revision, range)] }] },
    ],
  });

  it("has raised revisions, but 0 still means a missing key", () => {
    const resultsAt = (revision: number): Result[] => [
      { kind: "put", modRevision: revision },
      { kind: "conditionFailed", modRevision: revision },
      { kind: "conditionFailed", modRevision: 0 },
      { kind: "compacted", compactedRevision: revision },
      { kind: "wrongRevision", revision },
      { kind: "txn", succeeded: true, results: null },
      transactionAt(revision),
    ];
    expect(resultsAt(5).map(resultToWire).map(restored)).to.eql(resultsAt(105));
  });

  it("is forgotten if it names a lease or a write session, or is of an unknown kind", () => {
    const results: Result[] = [
      { kind: "put", modRevision: 5, leaseId: 128 },
      { kind: "leaseGranted", leaseId: 128, ttlMs: 1_000 },
      { kind: "leasesRenewed", leases: [{ leaseId: 128, ttlMs: 1_000 }] },
      { kind: "sessionOpened", sessionId: requestHash },
      ...[[128], [0, 128], [0, 0, 128]].map((leases) => transactionAt(5, leases)),
    ];
    for (const wire of [...results.map(resultToWire), [999]])
      expect(restored(wire)).to.eql({ kind: "sessionForgotten" });
  });
});
