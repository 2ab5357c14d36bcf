import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { restoreSnapshot } from "../../../../src/storage/snapshot/restore-snapshot.ts";
import { writeSnapshot } from "../../../../src/storage/snapshot/write-snapshot.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { rejection } from "../log/fixtures.ts";
import { apply, cleansUp, metadataOf, put } from "../state/support.ts";

async function createSnapshot(): Promise<string> {
  const path = join(temporaryDirectory(), "2-1.snap");
  const storage = new MemoryStateStorage();
  const { meta } = await apply(storage, emptyMeta, [put("a", "1"), put("b", "2")]);
  await writeSnapshot(path, { metadata: metadataOf(meta), meta }, storage.snapshot(), inlineJobs, () => false);
  return path;
}

const ignored = async (): Promise<void> => undefined;

describe("restoring a snapshot", () => {
  cleansUp();

  it("fails with the file's name if it is missing", async () => {
    const path = join(temporaryDirectory(), "1-1.snap");
    const error = await rejection(() => restoreSnapshot(path, ignored, inlineJobs));
    expect(error).to.be.instanceOf(StorageError);
    expect(error.message).to.equal(`cannot read the snapshot ${path}: ENOENT`);
  });

  it("fails if the file is truncated anywhere", async () => {
    const path = await createSnapshot();
    const file = await readFile(path);
    // The digest at its end was checked when the file was inspected.
    for (let length = 0; length < file.byteLength - 44; length += 7) {
      await writeFile(path, file.subarray(0, length));
      const written: number[] = [];
      const write = async (rows: readonly unknown[]): Promise<void> => void written.push(rows.length);
      const error = await rejection(() => restoreSnapshot(path, write, inlineJobs));
      expect(error).to.be.instanceOf(StorageError);
      expect(error.message, `${length} bytes`).to.equal(`the snapshot ${path} is cut off`);
    }
  });

  it("fails when a block does not verify", async () => {
    const path = await createSnapshot();
    const file = await readFile(path);
    // Before the trailer, in the only block.
    const at = file.byteLength - 48 - 5;
    file.writeUInt8(file.readUInt8(at) ^ 1, at);
    await writeFile(path, file);
    const error = await rejection(() => restoreSnapshot(path, ignored, inlineJobs));
    expect(error).to.be.instanceOf(StorageError);
    expect(error.message).to.equal(`cannot restore the snapshot ${path}`);
    expect(String(error.cause)).to.contain("the checksum of a block is wrong");
  });

  it("fails with the error of the target storage", async () => {
    const path = await createSnapshot();
    const failing = (): Promise<void> => Promise.reject(new StorageError("disk full"));
    expect((await rejection(() => restoreSnapshot(path, failing, inlineJobs))).message).to.equal("disk full");
  });
});
