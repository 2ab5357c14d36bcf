import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type BackupBlock, BackupFormatError, readBackup } from "../../../../src/storage/backup/backup-file.ts";
import { BackupEncoder } from "../../../../src/storage/backup/encoder.ts";
import type { BackupKey } from "../../../../src/storage/backup/format.ts";

const header = { clusterId: "c1", revision: 2 ** 40, time: "2026-01-02T03:04:05.678Z", appliedIndex: 2 ** 41 };

function keyOf(name: string, value: Uint8Array, leaseId = 0): BackupKey {
  return { key: Buffer.from(name), value, createRevision: 3, modRevision: 2 ** 40, version: 7, leaseId };
}

describe("a backup file", () => {
  const first = [keyOf("a", new Uint8Array(0)), keyOf("b", Uint8Array.of(0, 255, 10))];
  const second = [keyOf("c", Buffer.from("text"), 128)];
  const leases = [{ leaseId: 128, ttlMs: 30_000, implicit: true }];
  let directory = "";
  let path = "";
  let whole: Buffer = Buffer.alloc(0);

  before(() => {
    directory = mkdtempSync(join(tmpdir(), "balsa-backup-"));
    path = join(directory, "backup");
    const encoder = new BackupEncoder();
    const pieces = [encoder.head(header), encoder.keys(first), encoder.keys(second), encoder.leases(leases)];
    whole = Buffer.concat([...pieces, encoder.end()]);
  });

  after(() => rmSync(directory, { recursive: true, force: true }));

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

  it("reports what a file is when it is not a backup", async () => {
    const text = whole.toString("latin1");
    const newer = Buffer.from(text.replace("balsa backup 1\n", "balsa backup 12\n"), "latin1");
    expect(await errorOf(newer)).to.match(
      /^is a backup of format 12, and this version of Balsa reads formats up to 3:/,
    );
    expect(await errorOf(gzipSync(whole))).to.match(/^is not a backup, but compressed.* gunzip$/);
    expect(await errorOf(readFileSync(process.execPath).subarray(0, 100))).to.equal("is not a backup");
  });
});
