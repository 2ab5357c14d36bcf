import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect } from "chai";
import { describe, it } from "mocha";
import { StorageError } from "../../../src/base/errors/balsa-error.ts";
import type { FreeSpace } from "../../../src/raft/types.ts";
import { classifyFreeSpace, isDiskFull, measureDiskSpace, reserveOf } from "../../../src/storage/disk/disk-space.ts";

describe("disk space", () => {
  it("is what the file system reports, or null if it reports nothing", async () => {
    const { blocks, bsize } = statfsSync(tmpdir());
    const space = await measureDiskSpace(tmpdir());
    expect(space?.totalBytes).to.equal(blocks * bsize);
    expect(space?.availableBytes).to.be.within(0, blocks * bsize);
    expect(await measureDiskSpace("/nowhere/at/all")).to.equal(null);
  });

  it("is recognised as exhausted by the system's error code at any depth, and by LevelDB's message", () => {
    const full = Object.assign(new Error("write failed"), { code: "ENOSPC" });
    expect(isDiskFull(full)).to.equal(true);
    expect(isDiskFull(new StorageError("cannot write", { cause: full }))).to.equal(true);
    expect(isDiskFull(new Error("IO error: /data/log/000013.ldb: No space left on device"))).to.equal(true);
    expect(isDiskFull(new Error("cannot write /data/log: EDQUOT"))).to.equal(true);
    expect(isDiskFull(new StorageError("cannot write /data/log: EIO"))).to.equal(false);
    expect(isDiskFull(undefined)).to.equal(false);
  });
});

const mebibyte = 1024 * 1024;
const gibibyte = 1024 * mebibyte;

describe("the reserve of a disk", () => {
  it("is small for a small state, also on a small disk", () => {
    const empty = { stateBytes: 0, snapshotBytes: 0 };
    expect(reserveOf(500 * gibibyte, empty)).to.deep.equal({ reserveBytes: 64 * mebibyte, floorBytes: 32 * mebibyte });
    expect(reserveOf(64 * mebibyte, empty)).to.deep.equal({ reserveBytes: 32 * mebibyte, floorBytes: 8 * mebibyte });
  });

  it("grows with the state: by a snapshot, and by what the largest deletion writes", () => {
    const reserve = (stateBytes: number, snapshotBytes: number): number =>
      reserveOf(500 * gibibyte, { stateBytes, snapshotBytes }).reserveBytes / mebibyte;
    expect(reserve(10 * mebibyte, 0), "as large as the state before there is one").to.equal(64 + 10 + 30);
    expect(reserve(10 * gibibyte, 2 * gibibyte), "half as much again as the last one").to.equal(64 + 3072 + 192);
    expect(reserve(10 * gibibyte, 9 * gibibyte), "no larger than the state").to.equal(64 + 10_240 + 192);
  });

  it("must be exceeded by some megabytes before the disk stops counting as full", () => {
    const reserve = { reserveBytes: 100, floorBytes: 40 };
    const capacity = (availableBytes: number, before: FreeSpace): FreeSpace =>
      classifyFreeSpace({ availableBytes, totalBytes: 1000 }, reserve, before);
    expect([100, 99, 40, 39].map((bytes) => capacity(bytes, "ample"))).to.deep.equal([
      "ample",
      "scarce",
      "scarce",
      "none",
    ]);
    expect([109, 110].map((bytes) => capacity(bytes, "scarce"))).to.deep.equal(["scarce", "ample"]);
    expect([49, 50, 109, 110].map((bytes) => capacity(bytes, "none"))).to.deep.equal([
      "none",
      "scarce",
      "scarce",
      "ample",
    ]);
  });
});
