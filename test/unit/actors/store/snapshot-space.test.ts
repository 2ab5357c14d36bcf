import { expect } from "chai";
import { describe, it } from "mocha";
import { SnapshotSpace } from "../../../../src/actors/store/snapshot-space.ts";

const mebibyte = 1024 * 1024;

/** Sizes are in MiB. A measurement takes a second. */
function diskWith(free: number | null) {
  const disk = { free, nowMs: 0, measurements: 0, warnings: 0 };
  const space = new SnapshotSpace({
    spaceOf: async () => (disk.free === null ? null : { availableBytes: disk.free * mebibyte, totalBytes: 1e9 }),
    nowMs: () => disk.nowMs,
    warn: () => disk.warnings++,
  });
  const admits = (estimated: number, real: number): Promise<boolean> =>
    space.admits(estimated * mebibyte, async (bytesMax) => {
      disk.measurements++;
      disk.nowMs += 1_000;
      return real * mebibyte <= bytesMax;
    });
  return Object.assign(disk, { admits });
}

describe("the space for a snapshot", () => {
  it("needs no measurement if the estimate fits, or the free space is unknown", async () => {
    for (const disk of [diskWith(36), diskWith(null)])
      expect([await disk.admits(28, 28), disk.measurements]).to.deep.equal([true, 0]);
  });

  it("depends on the real size, and leaves some for other writes", async () => {
    expect([await diskWith(36).admits(500, 28), await diskWith(36).admits(500, 29)]).to.deep.equal([true, false]);
  });

  it("is measured again only after a pause, with one warning", async () => {
    const disk = diskWith(36);
    for (const nowMs of [0, 20_999, 21_000]) {
      disk.nowMs = nowMs;
      expect(await disk.admits(60, 60)).to.equal(false);
    }
    expect(disk).to.include({ measurements: 2, warnings: 1 });
    disk.free = 100;
    expect(await disk.admits(60, 60)).to.equal(true);
    await disk.admits(200, 200);
    expect(disk).to.include({ measurements: 3, warnings: 2 });
  });
});
