import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import type { Row } from "../../../../src/kv/rows/row.ts";
import { blockBytesTarget } from "../../../../src/storage/snapshot/format.ts";
import { inspectSnapshot } from "../../../../src/storage/snapshot/job.ts";
import { blocksInFlightMax, inlineJobs, type SnapshotJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { restoreSnapshot } from "../../../../src/storage/snapshot/restore-snapshot.ts";
import { snapshotFitsIn, writeSnapshot } from "../../../../src/storage/snapshot/write-snapshot.ts";
import type { StateSnapshot } from "../../../../src/storage/state/state-storage.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { rejection } from "../log/fixtures.ts";
import { cleansUp, metadataOf } from "../state/support.ts";

const header = { metadata: metadataOf(emptyMeta), meta: emptyMeta };
const isStopped = (): boolean => false;

/** A state snapshot that yields `count` chunks of one row each. */
function pieces(count: number, valueBytes = 1): StateSnapshot {
  const left: Row[] = Array.from({ length: count }, (_, at) => ({
    key: Uint8Array.of(1, at),
    value: new Uint8Array(valueBytes).fill(at),
  }));
  return {
    get: () => undefined,
    next: async () => left.splice(0, 1),
    close: async () => undefined,
  };
}

describe("writing a snapshot file", () => {
  cleansUp();

  it("can be measured to the byte, without reading far beyond the limit", async () => {
    const bytes = await writeSnapshot(join(temporaryDirectory(), "a"), header, pieces(9), inlineJobs, isStopped);
    const fitsIn = (bytesMax: number, rows = pieces(9)) =>
      snapshotFitsIn(bytesMax, header, rows, inlineJobs, isStopped);
    const large = pieces(20, blockBytesTarget);
    expect([await fitsIn(bytes), await fitsIn(bytes - 1), await fitsIn(bytes, large)]).to.deep.equal([
      true,
      false,
      false,
    ]);
    expect(await large.next()).to.have.length(1);
  });

  it("deflates a few blocks at once, reusing earlier buffers, and writes them in order", async () => {
    const path = join(temporaryDirectory(), "making");
    let inPool = 0;
    let mostInPool = 0;
    const memory = new Set<ArrayBufferLike>();
    const jobs: SnapshotJobs = {
      ...inlineJobs,
      deflateBlock: async (rows) => {
        inPool += 1;
        memory.add(rows.buffer);
        mostInPool = Math.max(mostInPool, inPool);
        for (let step = 0; step < 5; step += 1) await new Promise<void>((resolve) => void setImmediate(resolve));
        inPool -= 1;
        return inlineJobs.deflateBlock(rows);
      },
    };
    await writeSnapshot(path, header, pieces(20, blockBytesTarget), jobs, isStopped);
    expect(mostInPool).to.equal(blocksInFlightMax);
    expect(memory.size).to.equal(blocksInFlightMax);
    expect(inspectSnapshot(path).reason).to.equal(null);
    const restored = new MemoryStateStorage();
    await restoreSnapshot(path, (rows) => restored.write(rows), inlineJobs);
    const carried = restored.rows(Uint8Array.of(1), Uint8Array.of(2));
    expect(carried.map(({ key, value }) => [key[1], value.byteLength, value[0], value.at(-1)])).to.deep.equal(
      Array.from({ length: 20 }, (_, at) => [at, blockBytesTarget, at, at]),
    );
  });

  it("verifies every byte of the file", async () => {
    const path = join(temporaryDirectory(), "whole");
    await writeSnapshot(path, header, pieces(2), inlineJobs, isStopped);
    const whole = await readFile(path);
    for (let position = 0; position < whole.byteLength; position += 1) {
      const damaged = Buffer.from(whole);
      damaged[position] = (damaged[position] ?? 0) ^ 16;
      await writeFile(path, damaged);
      expect(inspectSnapshot(path).reason, `byte ${position}`).not.to.equal(null);
    }
  });

  it("writes no block for rows that snapshots exclude", async () => {
    const directory = temporaryDirectory();
    const empty = await writeSnapshot(join(directory, "a"), header, pieces(0), inlineJobs, isStopped);
    const uncarried = new MemoryStateStorage();
    await uncarried.write([{ key: Uint8Array.of(rowPrefixes.batch), value: Uint8Array.of(1) }]);
    const path = join(directory, "b");
    expect(await writeSnapshot(path, header, uncarried.snapshot(), inlineJobs, isStopped)).to.equal(empty);
    expect(inspectSnapshot(path).reason).to.equal(null);
  });

  it("fails once when blocks fail, with the reason, and leaves nothing behind in the pool", async () => {
    const path = join(temporaryDirectory(), "making");
    let begun = 0;
    let ended = 0;
    const jobs: SnapshotJobs = {
      ...inlineJobs,
      deflateBlock: async () => {
        begun += 1;
        for (let step = 0; step < begun; step += 1) await new Promise<void>((resolve) => void setImmediate(resolve));
        ended += 1;
        throw new Error("the pool is gone");
      },
    };
    const error = await rejection(() => writeSnapshot(path, header, pieces(20, blockBytesTarget), jobs, isStopped));
    expect(error).to.be.instanceOf(StorageError);
    expect(error.message).to.contain(`cannot write the snapshot ${path}`);
    expect(begun).to.equal(blocksInFlightMax);
    expect(ended).to.equal(begun);
  });

  it("handles a block's failure at once while the next rows are read, or the thread would exit", async () => {
    const path = join(temporaryDirectory(), "making");
    const rows = pieces(2, blockBytesTarget);
    const slow: Pick<StateSnapshot, "next"> = {
      next: async () => {
        // By then, Node.js has reported each rejection that nothing handles.
        await new Promise<void>((resolve) => void setImmediate(resolve));
        return rows.next();
      },
    };
    const jobs: SnapshotJobs = { ...inlineJobs, deflateBlock: () => Promise.reject(new Error("no memory")) };
    const unhandled: unknown[] = [];
    const note = (reason: unknown): void => void unhandled.push(reason);
    process.on("unhandledRejection", note);
    try {
      const error = await rejection(() => writeSnapshot(path, header, slow, jobs, isStopped));
      expect(error).to.be.instanceOf(StorageError);
      expect(unhandled).to.deep.equal([]);
    } finally {
      process.off("unhandledRejection", note);
    }
  });

  it("fails with a readable error if the file cannot be written", async () => {
    const path = join(temporaryDirectory(), "missing", "making");
    const error = await rejection(() => writeSnapshot(path, header, pieces(1), inlineJobs, isStopped));
    expect(error).to.be.instanceOf(StorageError);
    expect(error.message).to.equal(`cannot write the snapshot ${path}: ENOENT`);
  });

  it("fails with the error of the state that it reads", async () => {
    const path = join(temporaryDirectory(), "making");
    const rows = { ...pieces(0), next: () => Promise.reject(new StorageError("cannot read the state")) };
    const error = await rejection(() => writeSnapshot(path, header, rows, inlineJobs, isStopped));
    expect(error.message).to.equal("cannot read the state");
  });
});
