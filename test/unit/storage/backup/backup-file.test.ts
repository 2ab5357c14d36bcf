import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { itemToWire } from "../../../../src/kv/result-fields.ts";
import { type BackupBlock, BackupFormatError, readBackup } from "../../../../src/storage/backup/backup-file.ts";
import { BackupEncoder, encodeBlock } from "../../../../src/storage/backup/chunks.ts";
import { type BackupKey, blockKinds } from "../../../../src/storage/backup/format.ts";
import { withTrailer } from "../../../../src/storage/backup/trailer.ts";
import { withFormatVersion } from "../../../support/backup-bytes.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

const header = { clusterId: "c1", revision: 2 ** 40, time: "2026-01-02T03:04:05.678Z", appliedIndex: 2 ** 41 };

function keyOf(name: string, value: Uint8Array, leaseId = 0): BackupKey {
  return { key: Buffer.from(name), value, createRevision: 3, modRevision: 2 ** 40, version: 7, leaseId };
}

function backupOfValue(valueBytes: number): Buffer {
  const encoder = new BackupEncoder();
  return Buffer.concat([encoder.head(header), encoder.keys([keyOf("a", Buffer.alloc(valueBytes))]), encoder.end()]);
}

async function trailed(backup: Buffer): Promise<Buffer> {
  const chunks = await Array.fromAsync(withTrailer(Readable.from([backup])));
  return Buffer.concat(chunks);
}

describe("a block of keys", () => {
  const plain = keyOf("a", Buffer.alloc(70_000, 1));
  const keys = [plain, { ...plain, leaseId: 2 ** 50 }, { ...plain, leaseId: -5n }, { ...plain, expiresAt: 2 ** 41 }];

  it("has the bytes of the general encoder, even after later blocks are encoded", () => {
    const encoder = new BackupEncoder();
    const lists = [keys, [], Array.from({ length: 300 }, (_, at) => keyOf(`k${at}`, Buffer.alloc(at)))];
    const expected = lists.map((list) => encodeBlock(blockKinds.keys, list.map(itemToWire)));
    expect(lists.map((list) => encoder.keys(list))).to.deep.equal(expected);
  });

  it("is rejected if any field of a key is invalid", async () => {
    const valid = itemToWire({ ...plain, expiresAt: 1 });
    const invalid = valid.flatMap((_, at) => [-1, 0.5, null, "1"].map((field) => valid.with(at, field)));
    for (const item of [
      ...invalid,
      valid.with(0, Buffer.alloc(0)),
      valid.with(5, 7),
      valid.slice(0, 5),
      [...valid, 1],
      1,
    ]) {
      const bytes = Buffer.concat([new BackupEncoder().head(header), encodeBlock(blockKinds.keys, [valid, item])]);
      const reading = readBackup({ name: "it", read: () => Readable.from([bytes]) }, () => undefined);
      expect(await reading.catch(String)).to.match(/the block at byte \d+ holds an invalid key$/);
    }
  });
});

describe("a backup file", () => {
  const first = [keyOf("a", new Uint8Array(0)), keyOf("b", Uint8Array.of(0, 255, 10))];
  const second = [keyOf("c", Buffer.from("text"), 128)];
  const leases = [{ leaseId: 128, ttlMs: 30_000, implicit: true }];
  let directory = "";
  let path = "";
  let whole: Buffer = Buffer.alloc(0);

  before(() => {
    directory = temporaryDirectory();
    path = join(directory, "backup");
    const encoder = new BackupEncoder();
    const pieces = [encoder.head(header), encoder.keys(first), encoder.keys(second), encoder.leases(leases)];
    whole = Buffer.concat([...pieces, encoder.end()]);
  });

  async function errorOf(bytes: Uint8Array): Promise<string> {
    writeFileSync(path, bytes);
    try {
      await readBackup(path, () => undefined);
    } catch (cause) {
      if (cause instanceof BackupFormatError) return cause.message.slice(path.length + 1);
      throw cause;
    }
    return "none";
  }

  it("holds the ids of revoked nodes, and no other text", async () => {
    const withRevoked = (ids: readonly string[]): Buffer => {
      const encoder = new BackupEncoder();
      return Buffer.concat([encoder.head(header), encoder.revoked(ids), encoder.end()]);
    };
    writeFileSync(path, withRevoked(["n1", "n2"]));
    expect((await readBackup(path, () => undefined)).revoked).to.deep.equal(["n1", "n2"]);
    expect(await errorOf(withRevoked(["../n1"]))).to.include("holds an invalid node id");
  });

  it("is written in format 6, and read in every earlier one", async () => {
    expect(whole.toString("latin1")).to.match(/^balsa backup 6\n/);
    for (const version of [1, 2, 3, 4, 5]) expect(await errorOf(withFormatVersion(whole, version))).to.equal("none");
  });

  it("round-trips its contents", async () => {
    writeFileSync(path, whole);
    const blocks: BackupBlock[] = [];
    const read = await readBackup(path, (block) => void blocks.push(block));
    expect(read).to.deep.equal({ ...header, keys: 3, leases: 1, bytes: whole.length });
    const asBytes = (keys: readonly BackupKey[]): unknown =>
      keys.map((key) => ({ ...key, key: Uint8Array.from(key.key), value: Uint8Array.from(key.value) }));
    expect(blocks).to.deep.equal([
      { kind: "keys", keys: asBytes(first) },
      { kind: "keys", keys: asBytes(second) },
      { kind: "leases", leases },
    ]);
  });

  it("is rejected wherever it is truncated", async () => {
    expect(await errorOf(new Uint8Array(0))).to.equal("is empty");
    for (let bytes = 1; bytes < whole.length; bytes++)
      expect(await errorOf(whole.subarray(0, bytes)), `${bytes} bytes`).to.match(
        new RegExp(`^is incomplete: it ends at byte ${bytes}\\b.* cut off`),
      );
  });

  it("is rejected whichever byte is changed", async () => {
    for (let at = 0; at < whole.length; at++) {
      const flipped = Buffer.from(whole);
      flipped.writeUInt8(whole.readUInt8(at) ^ 0x10, at);
      expect(await errorOf(flipped), `byte ${at}`).not.to.equal("none");
    }
  });

  it("is rejected for an impossible length before the block is read", async () => {
    const at = new BackupEncoder().head(header).length;
    const flipped = Buffer.from(whole);
    flipped.writeUInt32BE(2 ** 31, at + 1);
    expect(await errorOf(flipped)).to.equal(
      `is damaged: the block at byte ${at} has an impossible length, ${2 ** 31} bytes`,
    );
  });

  it("is rejected when a whole block is missing, and when something follows its end", async () => {
    const encoder = new BackupEncoder();
    const [head, lost] = [encoder.head(header), encoder.keys(first)];
    const rest = whole.subarray(head.length + lost.length);
    expect(await errorOf(Buffer.concat([head, rest]))).to.match(/counts 3 keys .* and 1 and 1 are there/);
    expect(await errorOf(Buffer.concat([whole, whole]))).to.equal(
      `is damaged: bytes follow its end at byte ${whole.length}`,
    );
  });

  it("is read with a trailer, whatever padding that needs", async () => {
    const unpadded = backupOfValue(256).length;
    const exact = 256 + 512 - (unpadded % 512);
    for (const valueBytes of [exact - 1, exact, exact + 1]) {
      const saved = await trailed(backupOfValue(valueBytes));
      expect(saved.length % 512).to.equal(32);
      expect(createHash("sha256").update(saved.subarray(0, -32)).digest()).to.deep.equal(saved.subarray(-32));
      writeFileSync(path, saved);
      expect(await readBackup(path, () => undefined)).to.include({ keys: 1, bytes: saved.length });
    }
  });

  it("is rejected if its trailer is changed, cut off or followed by more", async () => {
    const saved = await trailed(whole);
    const flippedAt = (at: number): Uint8Array => saved.map((byte, index) => (index === at ? byte ^ 1 : byte));
    for (const bytes of [flippedAt(whole.length), saved.subarray(0, -1), Buffer.concat([saved, Buffer.alloc(1)])])
      expect(await errorOf(bytes)).to.equal(`is damaged: bytes follow its end at byte ${whole.length}`);
    expect(await errorOf(flippedAt(saved.length - 1))).to.match(/^is damaged: the checksum in its last 32 bytes/);
  });

  it("names a snapshot that etcd made, and how to move its keys", async () => {
    const metaPage = Buffer.from("00000000000000000400000000000000edda0ced0200000000100000", "hex");
    expect(await errorOf(metaPage)).to.match(/^is not a backup, but a snapshot of etcd \(a bbolt.* \| balsa import$/);
  });

  it("reports what a file is when it is not a backup", async () => {
    const text = whole.toString("latin1");
    const newer = Buffer.from(text.replace("balsa backup 6\n", "balsa backup 12\n"), "latin1");
    expect(await errorOf(newer)).to.match(
      /^is a backup of format 12, and this version of Balsa reads formats up to 6:/,
    );
    expect(await errorOf(gzipSync(whole))).to.match(/^is not a backup, but compressed.* gunzip$/);
    expect(await errorOf(readFileSync(process.execPath).subarray(0, 100))).to.equal("is not a backup");
  });
});
